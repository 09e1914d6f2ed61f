package store_test

import (
	"errors"
	"os"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// A repair in place cannot save a log that the next start would refuse.
func TestRepairNoticesLostHeader(t *testing.T) {
	for name, c := range map[string]struct {
		spoil  func(log, other []byte)
		newLog bool
	}{
		"only the block": {func(log, _ []byte) { clear(log[5000:6000]) }, false},
		"the beginning":  {func(log, _ []byte) { clear(log[:6000]) }, true},
		"another log":    {func(log, other []byte) { copy(log, other) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			const file = "/containers/0000000000000001.log"
			data, dir, otherDir := bytesFor(1, 3000), t.TempDir(), t.TempDir()
			s, other := openFolder(t, dir), openFolder(t, otherDir)
			defer func() { must(t, errors.Join(s.Close(ctx), other.Close(ctx))) }()
			keep(t, s, block(1, 1), data)
			keep(t, other, block(1, 1), bytesFor(2, 3000))
			log, err := os.ReadFile(dir + file)
			must(t, err)
			otherLog, err := os.ReadFile(otherDir + file)
			must(t, err)
			c.spoil(log, otherLog)
			must(t, os.WriteFile(dir+file, log, 0o600))

			r := begin(t, s, 1)
			if err := r.Verify(ctx, 1); !errors.Is(err, ozerr.ChecksumMismatch) {
				t.Errorf("verifying the bad block: %v", err)
			}
			must(t, r.Put(ctx, stored(1, data), source(data)))
			must(t, r.Finish(ctx))
			holds(t, s, block(1, 1), data)
			if got := isUnhealthy(s); got != c.newLog {
				t.Fatalf("unhealthy: %t, want %t", got, c.newLog)
			}
			if c.newLog {
				r = begin(t, s, 1)
				must(t, r.Keep(ctx, 1))
				must(t, r.Finish(ctx))
			}
			must(t, s.Close(ctx))
			s = openFolder(t, dir)
			holds(t, s, block(1, 1), data)
		})
	}
}

func openFolder(t *testing.T, dir string) *store.Set {
	t.Helper()
	opt := store.DefaultOptions()
	opt.MinFree = 0
	s, err := store.Open([]store.Disk{{Dir: dir, FS: vfs.Disk{}}}, opt)
	must(t, err)
	return s
}
