package errno

import (
	"fmt"
	"syscall"
	"testing"
)

func TestIn(t *testing.T) {
	for err, want := range map[error]bool{
		nil:            false,
		syscall.ENOSPC: true,
		fmt.Errorf("write a: %v", syscall.EDQUOT): true,
		fmt.Errorf("write a: %v", syscall.EIO):    false,
	} {
		if got := In(err, syscall.ENOSPC, syscall.EDQUOT); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}
