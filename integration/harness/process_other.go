//go:build !linux

package harness

import "syscall"

func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// waitStopped does not wait: only Linux reports a stop without taking the exit status.
func waitStopped(int) error { return nil }
