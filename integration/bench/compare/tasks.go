package compare

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// With these amounts, a task takes about as long as a measurement of the other jobs.
const (
	smallFiles   = 300
	largeFileMiB = 256
)

// task is a fixed amount of work for a real client. It runs once in a round.
type task struct {
	title   string
	program string
	// do returns how long the work took. name is a prefix that the bucket does not have yet.
	do func(ctx context.Context, s *store, name string) (time.Duration, error)
}

// taskFiles is a temporary folder with the files that the tasks upload.
type taskFiles string

func (f taskFiles) path(name string) string { return filepath.Join(string(f), name) }

func (f taskFiles) create() error {
	content := make([]byte, largeFileMiB<<20)
	_, _ = rand.Read(content) // never fails
	if err := errors.Join(os.Mkdir(f.path("small"), 0o700), os.Mkdir(f.path("mount"), 0o700)); err != nil {
		return err
	}
	for n := range smallFiles {
		err := os.WriteFile(f.path(fmt.Sprint("small/", n)), content[n*meter.Small:][:meter.Small], 0o600)
		if err != nil {
			return err
		}
	}
	return os.WriteFile(f.path("large"), content, 0o600)
}

// jobs returns the tasks whose clients are installed.
func (f taskFiles) jobs() (jobs []job) {
	for _, t := range []task{
		{fmt.Sprintf("`aws s3 sync` of %d small files", smallFiles), "aws", f.syncFolder},
		{fmt.Sprintf("`aws s3 cp` of %d MiB", largeFileMiB), "aws", f.copyLargeFile},
		{fmt.Sprintf("`cp -r` of %d small files through goofys", smallFiles), "goofys", f.copyWithGoofys},
	} {
		if _, err := exec.LookPath(t.program); err != nil {
			fmt.Fprintf(os.Stderr, "%s is not in PATH, so this row is left out: %s\n", t.program, t.title)
			continue
		}
		jobs = append(jobs, job{task: &t})
	}
	return jobs
}

func (f taskFiles) syncFolder(ctx context.Context, s *store, name string) (time.Duration, error) {
	return runClient(ctx, "aws", "--endpoint-url", s.endpoint, "s3", "sync", f.path("small"), "s3://"+bucket+"/"+name)
}

func (f taskFiles) copyLargeFile(ctx context.Context, s *store, name string) (time.Duration, error) {
	return runClient(ctx, "aws", "--endpoint-url", s.endpoint, "s3", "cp", f.path("large"), "s3://"+bucket+"/"+name)
}

// copyWithGoofys counts only the time of cp: goofys has uploaded a file when close returns.
func (f taskFiles) copyWithGoofys(ctx context.Context, s *store, name string) (time.Duration, error) {
	mountPoint := f.path("mount")
	if _, err := runClient(ctx, "goofys", "--endpoint", s.endpoint, bucket, mountPoint); err != nil {
		return 0, err
	}
	took, err := runClient(ctx, "cp", "-r", f.path("small"), filepath.Join(mountPoint, name))
	return took, errors.Join(err, harness.RunProgram(context.WithoutCancel(ctx), "fusermount3", "-u", mountPoint))
}

// runClient runs a command with the keys of the stores and without the user's AWS settings, and returns its time.
func runClient(ctx context.Context, command ...string) (time.Duration, error) {
	env := []string{"-u", "AWS_PROFILE", "-u", "AWS_SESSION_TOKEN",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + harness.RootUser, "AWS_SECRET_ACCESS_KEY=" + harness.RootPassword}
	began := time.Now()
	err := harness.RunProgram(ctx, "env", append(env, command...)...)
	return time.Since(began), err
}

// measure does the task once, and adds the result to r.
func (t *task) measure(ctx context.Context, s *store, r *result) error {
	peak := meter.WatchMemory(s.pids...)
	took, err := t.do(ctx, s, "task-"+rand.Text())
	r.peak = max(r.peak, peak())
	r.rate = append(r.rate, 1/took.Seconds())
	return err
}
