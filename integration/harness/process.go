package harness

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
)

// Process is a server that can be started many times. Changes of its fields take effect at the next start. Its methods
// must not be called concurrently.
type Process struct {
	Name    string   // "ozone", "om" or "om1", "datanode0", "s3g" or "s3g1"
	Wrapper []string // a command that gets the program and its arguments as further arguments
	Program string
	Args    []string
	// Env is added to the environment, such as "MINI_OZONE_FAILPOINTS=om/before-apply=kill".
	Env []string
	// Home makes the process run in this folder, and inherit no variable except PATH.
	Home string

	// HTTP is the address of /readyz and /metrics. A process without one is ready when it has printed ReadyText.
	HTTP, ReadyText string

	log        string
	earlierLog int64 // the size of the log at the last start
	ownGroup   bool  // the process and its children can be killed at the same moment

	cmd  *exec.Cmd
	done chan error // gets the result when the process has ended

	// The process and its children inherit the writing end of this pipe, so reading ends with the last of them.
	lifeline, inherited *os.File
}

// NewProcess returns a process that has not started. Its output goes to a file in logDir.
func NewProcess(name, logDir, program string, args ...string) *Process {
	return &Process{Name: name, Program: program, Args: args, log: filepath.Join(logDir, name+".log")}
}

// ProcessFor is NewProcess for a test. It closes the process at the end, and shows the log if the test has failed.
func ProcessFor(t *testing.T, program string, args ...string) *Process {
	p := NewProcess(filepath.Base(program), t.TempDir(), program, args...)
	t.Cleanup(func() {
		p.showLogAfterFailure(t)
		check(t, p.Close())
	})
	return p
}

// Command returns the program with other arguments, in the surroundings of the process.
func (p *Process) Command(args ...string) *exec.Cmd {
	words := slices.Concat(p.Wrapper, []string{p.Program}, args)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = p.Home, os.Environ()
	if p.Home != "" {
		cmd.Env = []string{"HOME=" + p.Home, "PATH=" + os.Getenv("PATH")}
	}
	cmd.Env = append(cmd.Env, p.Env...)
	return cmd
}

// Start runs the program, and appends its output to the log.
func (p *Process) Start() error {
	if p.cmd != nil {
		return errors.New(p.Name + " is running")
	}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	defer log.Close()
	p.earlierLog = p.logSize()
	if p.lifeline == nil {
		if p.lifeline, p.inherited, err = os.Pipe(); err != nil {
			return err
		}
	}
	cmd := p.Command(p.Args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{nil, nil, nil, p.inherited} // a child om gets its journal as the first three
	cmd.SysProcAttr = childAttributes()
	cmd.SysProcAttr.Setpgid = p.ownGroup
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd, p.done = cmd, make(chan error, 1)
	go func() { p.done <- cmd.Wait() }()
	return nil
}

// Kill kills the process (SIGKILL), as in a crash, and waits until it has ended.
func (p *Process) Kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended by itself
		<-p.done
		p.cmd = nil
	}
}

// Stop stops the process (SIGTERM), like an operator. It returns an error if the process fails or takes
// longer than a minute.
func (p *Process) Stop() error {
	if p.cmd == nil {
		return nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return p.Wait()
}

// Signal sends a signal to the running process.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// Wait waits until the running process ends, and returns its result. It kills the process after a minute.
func (p *Process) Wait() error {
	select {
	case err := <-p.done:
		p.cmd = nil
		return err
	case <-time.After(time.Minute):
		p.Kill()
		return fmt.Errorf("%s did not stop", p.Name)
	}
}

// Close kills the process, and waits for its children. On several disks, om is a child of `ozone server`, and must end
// by itself a moment later.
func (p *Process) Close() error {
	p.Kill()
	if p.lifeline == nil {
		return nil
	}
	lifeline := p.lifeline
	p.lifeline = nil
	defer lifeline.Close()
	if err := errors.Join(p.inherited.Close(), lifeline.SetReadDeadline(time.Now().Add(ReadyTimeout))); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, lifeline); err != nil {
		return fmt.Errorf("a child of %s outlives it: %w", p.Name, err)
	}
	return nil
}

// Ended reports whether a process that was started has ended by itself, and with which error.
func (p *Process) Ended() (how error, ended bool) {
	if p.cmd == nil {
		return nil, false
	}
	select {
	case how = <-p.done:
		p.done <- how
		return how, true
	default:
		return nil, false
	}
}

// Running reports whether the process was started and neither killed nor stopped.
func (p *Process) Running() bool { return p.cmd != nil }

// PID returns the process id. The process must be running.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Freeze stops the process (SIGSTOP) until Thaw, like a machine that hangs. It returns when every
// thread has stopped, which takes some time on a busy machine.
func (p *Process) Freeze() error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return waitStopped(p.cmd.Process.Pid)
}

// Thaw continues a frozen process.
func (p *Process) Thaw() error { return p.Signal(syscall.SIGCONT) }
