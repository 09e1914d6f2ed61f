package dirsize

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLimit(t *testing.T) {
	const disk = 1 << 30
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "data"), make([]byte, 1<<16), 0o600); err != nil {
		t.Fatal(err)
	}
	used := Of(dir)
	for name, c := range map[string]struct{ stated, realFree, capacity, free uint64 }{
		"no limit":           {0, 500, disk, 500},
		"the limit is first": {used + 100, 500, used + 100, 100},
		"the disk is first":  {2 * disk, 500, disk, 500},
		"above the limit":    {1, 500, 1, 0},
	} {
		if capacity, free := NewLimit(dir, c.stated).Apply(disk, c.realFree); capacity != c.capacity || free != c.free {
			t.Errorf("%s: got %d of %d bytes free, want %d of %d", name, free, capacity, c.free, c.capacity)
		}
	}

	limit := NewLimit(dir, used+100)
	limit.Apply(disk, 500)
	limit.validUntil = time.Now().Add(time.Hour)
	if _, free := limit.Apply(disk, 470); free != 100 {
		t.Errorf("after another program's write: got %d bytes free, want 100", free)
	}
	limit.NoteWrite(60)
	if _, free := limit.Apply(disk, 900); free != 40 {
		t.Errorf("after a write that freed space hides: got %d bytes free, want 40", free)
	}
	if err := os.WriteFile(filepath.Join(dir, "neighbour"), make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, free := limit.Apply(disk, disk/2); free != 0 {
		t.Errorf("after another server's write: got %d bytes free, want 0", free)
	}
}
