package compare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// developmentJobs follow the real tasks in the README's table. They include those in which the cluster is behind.
var developmentJobs = []job{
	{size: meter.Small, callers: 1}, {get: true, size: meter.Small, callers: 1},
	{size: meter.Small, callers: 32}, {list: true, size: meter.Small, callers: 4},
	{size: meter.Large, callers: 4}, {get: true, size: meter.Large, callers: 4},
}

// runForDevelopment compares the stores that a developer would start, and prints the README's table.
func runForDevelopment(ctx context.Context, arguments []string, only string, rounds int, length time.Duration) error {
	congestionControl, err := hostCongestionControl()
	if err != nil {
		return err
	}
	docker, err := exec.CommandContext(ctx, "docker", "version", "--format", "{{.Server.Version}}").Output()
	if err != nil {
		return fmt.Errorf("docker version: %w", err)
	}
	dir, err := os.MkdirTemp("", "compare-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	files := taskFiles(dir)
	jobs, err := selectJobs(append(files.jobs(), developmentJobs...), only)
	if err != nil {
		return err
	}
	if err := files.create(); err != nil {
		return err
	}
	// Otherwise the first store would share the disk with the writing of these files.
	if err := harness.RunProgram(ctx, "sync"); err != nil {
		return err
	}
	stores, results, err := measureInTurns(ctx, arguments, startForDevelopment, rounds, length, jobs)
	if err != nil {
		return err
	}
	if only != "" { // whoever studies single jobs also needs their processor time
		for i, j := range jobs {
			if err := report(j, stores, results[i]); err != nil {
				return err
			}
		}
	}
	fmt.Println(markdownTable(jobs, stores, results))
	fmt.Printf("Medians of %d rounds of %g s, and a single start. %d cores, Docker %s, "+
		"TCP congestion control %s for all stores.\n",
		rounds, length.Seconds(), runtime.NumCPU(), strings.TrimSpace(string(docker)), congestionControl)
	return nil
}

// startForDevelopment starts a store in one of the ways that the package comment lists.
func startForDevelopment(ctx context.Context, argument string) (s *store, err error) {
	began := time.Now()
	var title string
	switch kind, path, _ := strings.Cut(argument, ":"); kind {
	case "run":
		title = "`make run`"
		s, err = startLikeMakeRun(ctx, path)
	case "process":
		title = programTitle(path) + " process"
		s, err = startStore(ctx, path, 1)
	default:
		return startInCompose(ctx, argument)
	}
	if err != nil {
		return nil, err
	}
	s.title = title
	if err := s.finishStart(ctx, began); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

// startLikeMakeRun differs from `make run` in its free ports, its temporary folder and a shorter list of origins.
func startLikeMakeRun(ctx context.Context, bin string) (*store, error) {
	local, err := harness.New(harness.Options{Kind: harness.LocalRun, Bin: bin,
		Conf: map[string]string{"mini.s3g.cors.origins": "http://localhost:*"}})
	if err != nil {
		return nil, err
	}
	local.Server.Args = append(local.Server.Args, "--log-level", "info")
	if err := local.Start(ctx); err != nil {
		return nil, errors.Join(err, local.Close())
	}
	return newStore(ctx, "run:"+bin, local.Endpoint, local.All(), local.Close)
}

// finishStart uploads a first object, and records the time of the start.
func (s *store) finishStart(ctx context.Context, began time.Time) error {
	load := s.load(1)
	defer load.HTTP.CloseIdleConnections()
	err := load.Put(ctx, "first", []byte("upload"))
	s.startTime = time.Since(began)
	return err
}

func programTitle(path string) string {
	if filepath.Base(path) == "minio" {
		return "MinIO"
	}
	return "`" + path + " server`"
}

func hostCongestionControl() (string, error) {
	name, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	return strings.TrimSpace(string(name)), err
}
