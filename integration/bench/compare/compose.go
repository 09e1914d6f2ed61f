package compare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// oneContainer is the compose file for a program with MinIO's command line, which is mounted into our image.
const oneContainer = `services:
  server:
    image: mini-ozone:${MINI_OZONE_TAG}
    entrypoint: ["/program/${NAME}", server, /data]
    environment: [MINIO_ROOT_USER, MINIO_ROOT_PASSWORD, MINIO_UPDATE, MINIO_CI_CD]
    healthcheck: {disable: true}
    ports: ["127.0.0.1:${MINI_OZONE_S3_PORT}:9000"]
    volumes: ["${PROGRAM}:/program/${NAME}:ro", "data:/data"]
volumes:
  data:
`

// startInCompose starts a store behind a published port. argument is a static program,
// or a folder with the programs of compose/ozones3. Lines for .env may follow: DIR,NAME=VALUE,…
func startInCompose(ctx context.Context, argument string) (_ *store, err error) {
	path, variables := splitSettings(argument)
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	ports, releasePorts, err := harness.TakePorts(1)
	if err != nil {
		return nil, err
	}
	project := fmt.Sprint("bench", ports[0])
	env := append(os.Environ(), meter.ServerEnv()...)
	env = append(env, "MINI_OZONE_TAG="+project, "PROGRAM="+path, "NAME="+info.Name(),
		fmt.Sprint("MINI_OZONE_S3_PORT=", ports[0]),
		"MINI_OZONE_S3_PAGES_PORT=0", "MINI_OZONE_OM_PORT=0", "MINI_OZONE_OM_PAGES_PORT=0")
	for name, value := range variables {
		env = append(env, name+"="+value)
	}
	file := "compose/ozones3/docker-compose.yaml"
	programs := path
	if !info.IsDir() {
		file = "-"
		programs = "bin"
	}
	compose := func(args ...string) (string, error) {
		// Without ctx, so that the containers are also removed after an interrupt.
		cmd := exec.Command("docker-compose", append([]string{"-f", file, "-p", project}, args...)...)
		cmd.Env = env
		cmd.Stdin = strings.NewReader(oneContainer)
		out, err := cmd.CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%v: %w: %s", cmd, err, out)
		}
		return string(out), nil
	}
	stop := func() error {
		defer releasePorts()
		_, err := compose("down", "--volumes", "--rmi", "all", "--timeout", "1")
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, stop())
		}
	}()
	if err := harness.BuildImage(ctx, "mini-ozone:"+project, programs); err != nil {
		return nil, err
	}

	began := time.Now()
	if _, err := compose("up", "-d", "--no-build"); err != nil {
		return nil, err
	}
	s, err := newStore(ctx, argument, fmt.Sprint("http://127.0.0.1:", ports[0]), nil, stop)
	if err != nil {
		return nil, err
	}
	if err := s.finishStart(ctx, began); err != nil {
		return nil, err
	}
	s.inContainers = true
	s.title = programTitle(argument) + " container"
	if info.IsDir() {
		s.title = "Compose cluster"
		if argument != "bin" {
			s.title += " `" + argument + "`"
		}
	}

	containers, err := compose("ps", "-q")
	if err != nil {
		return nil, err
	}
	if err := checkCongestionControl(ctx, containers); err != nil {
		return nil, err
	}
	pids, err := inspect(ctx, containers, "{{.State.Pid}}")
	if err != nil {
		return nil, err
	}
	for _, word := range pids {
		pid, err := strconv.Atoi(word)
		if err != nil {
			return nil, err
		}
		s.pids = append(s.pids, pid)
	}
	return s, nil
}

// inspect returns the words that a template prints for the containers.
func inspect(ctx context.Context, containers, template string) ([]string, error) {
	args := append([]string{"inspect", "--format", template}, strings.Fields(containers)...)
	out, err := exec.CommandContext(ctx, "docker", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("docker inspect: %w", err)
	}
	return strings.Fields(string(out)), nil
}

// checkCongestionControl refuses a container that sets another algorithm than the one that it inherits from the host.
// That alone can change the rate of large downloads by half.
func checkCongestionControl(ctx context.Context, containers string) error {
	host, err := hostCongestionControl()
	if err != nil {
		return err
	}
	sysctls, err := inspect(ctx, containers, "{{range $k, $v := .HostConfig.Sysctls}}{{$k}}={{$v}} {{end}}")
	if err != nil {
		return err
	}
	for _, sysctl := range sysctls {
		if name, isSet := strings.CutPrefix(sysctl, "net.ipv4.tcp_congestion_control="); isSet && name != host {
			return fmt.Errorf("a container has the congestion control %s, but all stores must have %s", name, host)
		}
	}
	return nil
}
