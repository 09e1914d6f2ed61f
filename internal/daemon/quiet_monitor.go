package daemon

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// RestartWithQuietMonitor executes this program again with the setting that the Makefile links into om, datanode and
// s3g as QUIET_MONITOR. It is for a program that is only sometimes a server, because Go's runtime reads the setting
// only at the start, and with it may print a line. It returns if the setting is there already or cannot be made.
//
// The caller must be locked to the first thread. On Linux, only that one has the signal that a supervisor may have
// asked for at its own death, and the new program inherits it from the thread that executes it.
func RestartWithQuietMonitor() {
	debug := os.Getenv("GODEBUG")
	if strings.Contains(debug, "schedtrace=") {
		return
	}
	if thread, err := os.Readlink("/proc/thread-self"); err == nil {
		if process, id, _ := strings.Cut(thread, "/task/"); id != process {
			return
		}
	}
	// Through the path by which it was called, the process keeps its name.
	path, _ := exec.LookPath(os.Args[0])
	self, _ := os.Executable()
	called, errCalled := os.Stat(path)
	running, errRunning := os.Stat(self)
	if errCalled == nil && errRunning == nil && os.SameFile(called, running) &&
		os.Setenv("GODEBUG", strings.TrimPrefix(debug+",schedtrace=2147483647", ",")) == nil {
		_ = syscall.Exec(path, os.Args, os.Environ()) // without it, the server is only a little slower
	}
}
