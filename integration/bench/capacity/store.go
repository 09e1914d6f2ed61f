package capacity

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// store is `ozone server` with default settings in a control group.
type store struct {
	*harness.Store
	group   meter.Cgroup
	load    *meter.Load
	objects int
	results []result
}

// open starts the store in dir, which may have the objects of an earlier run.
func open(ctx context.Context, bin, dir string, group meter.Cgroup) (*store, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	server, err := harness.New(harness.Options{Bin: bin, Dir: dir, Folders: filepath.Join(dir, meter.Folders(4))})
	if err != nil {
		return nil, err
	}
	server.Server.Wrapper = group.Prefix()
	s := &store{Store: server, group: group, load: meter.NewLoad(server.Endpoint+"/capacity/", clients)}
	if err = s.Start(ctx); err == nil {
		err = s.resume(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// resume reads how many objects the store has, or creates the bucket of a new store.
func (s *store) resume(ctx context.Context) error {
	text, err := os.ReadFile(s.countFile())
	if errors.Is(err, fs.ErrNotExist) {
		return s.load.Put(ctx, "", nil)
	}
	if err == nil {
		_, err = fmt.Sscan(string(text), &s.objects)
	}
	return err
}

func (s *store) countFile() string { return filepath.Join(s.Dir, "objects") }

// start returns when the server has answered its first GET.
func (s *store) start(ctx context.Context) error {
	if err := s.Start(ctx); err != nil {
		return err
	}
	return s.read(ctx, 0)
}

// command runs the command line in the control group of the server, as `docker exec` would.
func (s *store) command(ctx context.Context, args ...string) error {
	_, err := s.output(ctx, args...)
	return err
}

// output is like command, and returns the standard output.
func (s *store) output(ctx context.Context, args ...string) ([]byte, error) {
	words := append(append(s.group.Prefix(), s.Server.Program, "--om", s.OMAddress), args...)
	command := exec.CommandContext(ctx, words[0], words[1:]...)
	command.Env = append(os.Environ(), "OZONE_BACKUP_PASSWORD=the-password-of-a-benchmark")
	var complaints bytes.Buffer
	command.Stderr = &complaints
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("ozone %v: %w: %s%s", args, err, output, &complaints)
	}
	return output, nil
}

// checkRebuilt returns an error while the status has a problem. A warning about memory does not end with a rebuild,
// and is printed as a result of the measurement.
func (s *store) checkRebuilt(ctx context.Context) error {
	var status struct {
		Problems []struct {
			Kind  string
			Items []string
		}
	}
	output, err := s.output(ctx, "admin", "status", "--json")
	if err := cmp.Or(err, json.Unmarshal(output, &status)); err != nil {
		return err
	}
	for _, problem := range status.Problems {
		if problem.Kind != "memory-too-small" {
			return fmt.Errorf("the status has the problem %s", problem.Kind)
		}
	}
	for _, problem := range status.Problems {
		fmt.Println("The status warns:", problem.Items)
	}
	return nil
}

func (s *store) check(ctx context.Context) error { return s.command(ctx, "admin", "check") }

func (s *store) backUp(ctx context.Context) error {
	repository := filepath.Join(s.Dir, "backup")
	return errors.Join(s.command(ctx, "backup", "run", "--new", repository), os.RemoveAll(repository))
}

// rebuildDisk swaps the first disk for an empty one, and waits until the store is healthy again.
func (s *store) rebuildDisk(ctx context.Context) error {
	disk := filepath.Join(s.Dir, "disk1")
	if err := errors.Join(s.Stop(), os.RemoveAll(disk), os.Mkdir(disk, 0o755), s.start(ctx)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()
	var err error
	for range ticks.Every(ctx, 5*time.Second) {
		if err = s.checkRebuilt(ctx); err == nil {
			return s.readSample(ctx)
		}
	}
	return errors.Join(ctx.Err(), err)
}
