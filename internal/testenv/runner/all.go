package main

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/sizes"
)

// finishedLog has the output of the last run that was not interrupted.
const finishedLog = "bin/test-all.json"

// fullRun is a run of every test. Its only state is its log, so it can continue from there.
type fullRun struct {
	results
	tests []sizes.Test
	flags []string // of "go test"
	log   *os.File
	out   io.Writer
	began time.Time
}

// runAll runs every test once, and prints the progress and a summary to out. If an earlier run on the same files was
// interrupted, runAll continues that run. The error is nil if each test has passed or skipped.
func runAll(ctx context.Context, out io.Writer, flags []string) error {
	tests, err := sizes.List(ctx, ".")
	if err != nil {
		return err
	}
	sum, err := sumOfFiles(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll("bin", 0o755); err != nil {
		return err
	}
	log, err := os.OpenFile(fmt.Sprintf("bin/test-all-%.6x.json", sum), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	earlier, err := readResults(log.Name())
	if err != nil {
		return err
	}
	r := fullRun{results: earlier, tests: tests, flags: flags, log: log, out: out, began: time.Now()}
	if len(r.ended) > 0 {
		fmt.Fprintf(out, "Continuing an interrupted run. To start again instead, delete %s.\n", log.Name())
	}

	// A panic or a timeout ends its package, so the tests that had not begun get a further process.
	for before := -1; len(r.openFolders()) > 0 && len(r.ended) != before; {
		before = len(r.ended)
		err := r.goTest(ctx)
		if ctx.Err() != nil {
			return errors.New("interrupted; the same command continues this run")
		}
		if err != nil {
			return err
		}
	}
	if err := os.Rename(log.Name(), finishedLog); err != nil {
		return err
	}
	return r.summarize()
}

// sumOfFiles returns a checksum of all files that git does not ignore.
func sumOfFiles(ctx context.Context) ([]byte, error) {
	list := exec.CommandContext(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	names, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	sum := sha256.New()
	for _, name := range distinct(strings.Split(string(names), "\x00")) {
		content, err := os.ReadFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EISDIR) {
			return nil, err
		}
		fmt.Fprintf(sum, "%s %d %s", name, len(content), content)
	}
	return sum.Sum(nil), nil
}

// open returns the tests without a result.
func (r *fullRun) open() []sizes.Test {
	hasEnded := func(test sizes.Test) bool { return r.ended[id{test.Folder, test.Name}] != "" }
	return slices.DeleteFunc(slices.Clone(r.tests), hasEnded)
}

// openFolders returns the folders with open tests. Those with the most long tests come first, because at the end they
// would leave processors idle.
func (r *fullRun) openFolders() []string {
	var folders []string
	long := map[string]int{}
	for _, test := range r.open() {
		folders = append(folders, test.Folder)
		if test.Size == sizes.Long {
			long[test.Folder]++
		}
	}
	folders = distinct(folders)
	slices.SortStableFunc(folders, func(a, b string) int { return long[b] - long[a] })
	return folders
}

// goTest runs the open tests, and records their results. A failed test is no error.
func (r *fullRun) goTest(ctx context.Context) error {
	folders := r.openFolders()
	open := r.open()
	var done []string
	for _, test := range r.tests {
		// -skip applies to all packages, so a test runs twice if it has an open namesake.
		hasSameName := func(other sizes.Test) bool { return other.Name == test.Name }
		if slices.Contains(folders, test.Folder) && !slices.ContainsFunc(open, hasSameName) {
			done = append(done, test.Name)
		}
	}
	args := slices.Concat([]string{"test", "-json", "-count=1", "-vet=off", "-skip", exactly(done)}, r.flags, folders)
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), testenv.SizeVariable+"=long")
	cmd.Stderr = os.Stderr
	// In our process group, Ctrl-C would reach the servers first, and their tests would fail instead of staying open.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	_, logErr := fmt.Fprintln(r.log) // ends a line that an interruption has cut
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() && ctx.Err() == nil {
		if _, err := fmt.Fprintln(r.log, lines.Text()); err != nil {
			logErr = err
		}
		r.printProgress(r.add(lines.Bytes()))
	}
	if err := cmd.Wait(); err != nil && len(r.with("fail")) == 0 {
		return fmt.Errorf("go test: %w", err)
	}
	return errors.Join(logErr, lines.Err())
}

// printProgress prints a line at the end of each package, and of each test that has failed or taken long.
func (r *fullRun) printProgress(e event) {
	if e.Action == "build-output" {
		fmt.Fprint(r.out, e.Output)
	}
	if e.Action != "pass" && e.Action != "fail" {
		return
	}
	test := e.id()
	isNotable := e.Action == "fail" || e.Elapsed >= 30
	if test.name == "" || (test.isTopLevel() && isNotable) {
		fmt.Fprintf(r.out, "%7v %4d/%d %s %s (%.0f s)\n", time.Since(r.began).Round(time.Second),
			len(r.tests)-len(r.open()), len(r.tests), e.Action, test, e.Elapsed)
	}
}

// summarize prints what has not passed, with the most important last.
func (r *fullRun) summarize() error {
	fmt.Fprintln(r.out)
	r.printSkipped(r.out)
	r.printInterrupted(r.out)
	r.printReasons(r.out)
	failures := r.with("fail")
	for _, test := range failures {
		if test.name == "" || test.isTopLevel() {
			fmt.Fprintln(r.out, "Failed:", test)
		}
	}
	open := r.open()
	for _, test := range open {
		fmt.Fprintln(r.out, "Never finished:", test.Folder, test.Name)
	}
	count := map[string]int{}
	for _, test := range r.tests {
		count[r.ended[id{test.Folder, test.Name}]]++
	}
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", count["pass"], count["fail"]+len(open), count["skip"])
	if len(failures) > 0 || len(open) > 0 {
		return errors.New("tests have failed; their whole output is in " + finishedLog)
	}
	return nil
}
