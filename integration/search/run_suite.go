package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// result counts the top-level tests of a suite.
type result struct {
	passed, skipped int
	failures        []failure
	packageFailed   bool // also if the package did not compile, or crashed
}

func (r result) String() string {
	return fmt.Sprintf("%d tests passed, %d failed, %d skipped", r.passed, len(r.failures), r.skipped)
}

// goTest returns a "go test" command that runs long tests too, and takes all its seeds from the given one.
func goTest(ctx context.Context, seed uint64, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"test", "-count=1", "-vet=off"}, args)...)
	cmd.Env = append(os.Environ(), "MINI_OZONE_TESTS=long",
		fmt.Sprint("MINI_OZONE_SEED=", seed), fmt.Sprint("RAPID_SEED=", seed))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that the time limit ends the tests and their servers too
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// runSuite runs a suite, and writes its output to a log file. Reaching the time limit is no error.
func (s search) runSuite(ctx context.Context, next suite, seed uint64) (result, error) {
	cmd := goTest(ctx, seed, slices.Concat([]string{"-json", "-timeout=0"}, next.args)...)
	cmd.Env = append(cmd.Env, next.env...)
	if s.run != "" {
		cmd.Args = append(cmd.Args, "-run", s.run)
	}
	if next.late {
		overlay, err := writeLateStartOverlay(filepath.Join(s.logs, "_late-start"))
		if err != nil {
			return result{}, err
		}
		// In this variable, the flag also reaches the programs that tests build.
		cmd.Env = append(cmd.Env, "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay)
	}
	log, err := os.Create(filepath.Join(s.logs, fmt.Sprintf("%s-%d.log", next.name, seed)))
	if err != nil {
		return result{}, err
	}
	defer log.Close()
	cmd.Stderr = log
	events, err := cmd.StdoutPipe()
	if err != nil {
		return result{}, err
	}
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	r, readErr := readEvents(events, log, next.say, seed)
	_, _ = io.Copy(log, events) // what follows a line that is no event
	err = errors.Join(readErr, cmd.Wait())
	switch {
	case len(r.failures) > 0 || r.packageFailed:
		return r, fmt.Errorf("tests have failed; see %s", log.Name())
	case ctx.Err() != nil:
		return r, nil
	case err != nil:
		return r, fmt.Errorf("%w; see %s", err, log.Name())
	case r.passed == 0:
		return r, fmt.Errorf("no test has run; see %s", log.Name())
	}
	return r, nil
}

// readEvents reads the output of "go test -json". It copies the text to log, and prints the lines that match say.
func readEvents(events io.Reader, log io.Writer, say string, seed uint64) (r result, err error) {
	figures := regexp.MustCompile(say)
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e struct{ Action, Package, Test, Output string }
		if err := decoder.Decode(&e); err != nil {
			return r, err
		}
		if _, err := io.WriteString(log, e.Output); err != nil {
			return r, err
		}
		if say != "" && figures.MatchString(e.Output) {
			fmt.Println(" ", strings.TrimSpace(e.Output))
		}
		isTest := e.Test != "" && !strings.Contains(e.Test, "/")
		switch {
		case e.Action == "pass" && isTest:
			r.passed++
		case e.Action == "skip" && isTest:
			r.skipped++
		case e.Action == "fail" && e.Test == "":
			r.packageFailed = true
		case e.Action == "fail":
			f := failureOf(e.Package, e.Test, seed)
			if !slices.ContainsFunc(r.failures, f.isSameTest) {
				r.failures = append(r.failures, f)
			}
		}
	}
	return r, nil
}
