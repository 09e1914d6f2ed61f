package smoke

import (
	"context"
	"crypto/rand"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// containers is a cluster with a container of our image for each server.
type containers struct {
	name     string            // of the image and the network, and the prefix of the containers' names
	programs map[string]string // by the name of the host
}

func startContainers(t *testing.T, bin string) containers {
	testenv.Need(t, "docker")
	harness.ChangesInterfaces(t)
	c := containers{
		name: "mini-ozone-smoke-" + strings.ToLower(rand.Text()[:8]),
		programs: map[string]string{
			"om": "om", "datanode1": "datanode", "datanode2": "datanode", "datanode3": "datanode", "s3g": "s3g",
		},
	}
	check(t, harness.BuildImage(t.Context(), c.name, bin))
	// The builds of other tests may be using the image's parents.
	t.Cleanup(func() { run(t, "docker", "image", "rm", "--no-prune", c.name) })
	run(t, "docker", "network", "create", c.name)
	t.Cleanup(func() { run(t, "docker", "network", "rm", c.name) })
	for host := range c.programs {
		c.create(t, host)
	}
	c.start(t)
	return c
}

func (c containers) container(host string) string { return c.name + "-" + host }

func (c containers) create(t *testing.T, host string) {
	args := []string{
		"create", "--name", c.container(host), "--user", "1000:1000", "--no-healthcheck",
		"--network", c.name, "--network-alias", host, "--hostname", host,
		"--env", "OZONE-SITE.XML_ozone.security.enabled=false",
		"--env", "OZONE-SITE.XML_ozone.om.address=om",
		"--env", "OZONE-SITE.XML_ozone.metadata.dirs=/data/metadata",
		"--env", "OZONE-SITE.XML_hdds.datanode.dir=/data/hdds",
	}
	if host == "s3g" {
		args = append(args, "--publish", "127.0.0.1::9878")
	}
	run(t, "docker", append(args, c.name, c.programs[host])...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: end of the log:\n%s", host, run(t, "docker", "logs", "--tail", "20", c.container(host)))
		}
		run(t, "docker", "rm", "--force", "--volumes", c.container(host))
	})
}

// start starts the containers in any order, and waits until all of them are healthy.
func (c containers) start(t *testing.T) {
	for host := range c.programs {
		run(t, "docker", "start", c.container(host))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for host, program := range c.programs {
		testenv.EventuallyWithin(t, 2*time.Minute, host+" is healthy", func() (any, bool) {
			err := exec.CommandContext(ctx, "docker", "exec", c.container(host), program, "healthcheck").Run()
			return err, err == nil
		})
	}
}

func (c containers) gateway(t *testing.T) string {
	return run(t, "docker", "port", c.container("s3g"), "9878")
}

func (c containers) ozone(t *testing.T, args ...string) string {
	return run(t, "docker", append([]string{"exec", c.container("om"), "ozone"}, args...)...)
}

func (c containers) killAndRestart(t *testing.T) {
	for host := range c.programs {
		run(t, "docker", "kill", c.container(host))
		run(t, "docker", "wait", c.container(host))
	}
	c.start(t)
}
