package main

import (
	"bufio"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// The server executes itself again. That must not lose the signal that a supervisor has asked for at its own death.
func TestServerEndsWithItsParent(t *testing.T) {
	testenv.NeedPatch(t, table.Patched())
	testenv.Long(t)
	cmd := exec.CommandContext(t.Context(), binary(t), "server", "--address", closedPort(t), t.TempDir())
	cmd.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=secret-password"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	ready := false
	onThreadThatEnds(func() {
		if err = cmd.Start(); err == nil {
			for lines := bufio.NewScanner(out); !ready && lines.Scan(); {
				ready = strings.HasPrefix(lines.Text(), "Administrator:")
			}
		}
	})
	if !ready {
		t.Fatalf("the server has not started: %v", err)
	}
	late := time.AfterFunc(20*time.Second, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait()
	if !late.Stop() {
		t.Error("the server has outlived its parent")
	}
}

// onThreadThatEnds runs f on a thread that ends afterwards. For the signal, the parent is a thread.
func onThreadThatEnds(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if syscall.Gettid() != os.Getpid() {
			f()
			return
		}
		onThreadThatEnds(f) // the first thread never ends
		runtime.UnlockOSThread()
	}()
	<-done
}
