package store

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// cachedFile is a file whose bytes are all in the page cache.
type cachedFile struct{ vfs.File }

func (cachedFile) ReadCached(p []byte, _ int64) (int, error) { return len(p), nil }

func (cachedFile) SendCached(_ int, _ int64, n int) (int, error) { return n, nil }

// TestCachedReadsOfHangingDisk: while an operation hangs, the page cache is not used. So each
// read gets a goroutine that its caller can abandon.
func TestCachedReadsOfHangingDisk(t *testing.T) {
	d := &disk{ops: map[uint64]time.Time{}}
	f := monitoredFile{cachedFile{}, d}
	end := d.startOp()
	if _, err := f.ReadCached(nil, 0); err != nil {
		t.Errorf("while a fast operation runs: %v", err)
	}
	d.ops[1] = time.Now().Add(-time.Minute) // its start
	if _, err := f.ReadCached(nil, 0); err != vfs.ErrNotCached {
		t.Errorf("while an operation hangs: %v", err)
	}
	if _, err := f.SendCached(0, 0, 1); err != vfs.ErrNotCached {
		t.Errorf("sending while an operation hangs: got %v, want %v", err, vfs.ErrNotCached)
	}
	end()
	if _, err := f.SendCached(0, 0, 1); err != nil {
		t.Errorf("sending after it has ended: %v", err)
	}
	if _, err := f.ReadCached(nil, 0); err != nil {
		t.Errorf("after it has ended: %v", err)
	}
}
