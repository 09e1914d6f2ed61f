package raftnode

import (
	"bytes"
	"io"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestUnpackingEndsBeforeTheDiskIsFull(t *testing.T) {
	dir := t.TempDir()
	testenv.MountTmpfs(t, dir, "16m")
	for size, fits := range map[int]bool{1 << 20: true, 12 << 20: false} {
		_, err := io.Copy(io.Discard, &spaceGuard{Reader: bytes.NewReader(make([]byte, size)), dir: dir})
		if (err == nil) != fits {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
