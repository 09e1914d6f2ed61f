package harness

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttributes returns attributes with which a process ends together with the test that started it.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// waitStopped returns when every thread of the process has stopped after SIGSTOP.
func waitStopped(pid int) error {
	for {
		err := unix.Waitid(unix.P_PID, pid, nil, unix.WSTOPPED, nil)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
