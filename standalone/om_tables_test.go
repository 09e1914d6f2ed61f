package standalone

import (
	"errors"
	"syscall"
	"testing"
)

func TestFullDiskOrQuotaIsNoDiskFailure(t *testing.T) {
	for cause, want := range map[error]error{syscall.ENOSPC: nil, syscall.EDQUOT: nil, syscall.EIO: syscall.EIO} {
		failingSync := func(string) error { return cause }
		if err := checkWritable(t.TempDir(), failingSync); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", cause, err, want)
		}
	}
}
