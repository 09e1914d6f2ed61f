package meter

import (
	"errors"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The shell starts a grandchild only after the measurement has begun. The grandchild fills a buffer of 64 MiB, and
// holds the buffer for as long as nobody reads its output.
func TestMeasurementCountsADescendantThatStartsLate(t *testing.T) {
	testenv.Medium(t)
	shell := exec.CommandContext(t.Context(), "sh", "-c", "read start; (dd if=/dev/urandom bs=64M count=1; :); :")
	input, inputErr := shell.StdinPipe()
	output, outputErr := shell.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, shell.Start()); err != nil {
		t.Fatal(err)
	}
	peak := WatchMemory(shell.Process.Pid)
	fmt.Fprintln(input)
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
	if got := peak(); got < 60 || got > 80 {
		t.Errorf("the peak is %d MiB, want about 64", got)
	}

	user, system, timeErr := ProcessorTime(shell.Process.Pid)
	if err := errors.Join(timeErr, output.Close(), shell.Wait()); err != nil {
		t.Fatal(err)
	}
	total := shell.ProcessState.UserTime() + shell.ProcessState.SystemTime()
	if got := user + system; got < 10*time.Millisecond || got > total {
		t.Errorf("the processor time is %v, but the kernel has counted %v until the end", got, total)
	}
}
