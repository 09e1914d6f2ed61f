package vfs

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestNoInodes: a disk can have free space, but no inode for another file.
func TestNoInodes(t *testing.T) {
	testenv.NeedRoot(t)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=1m,nr_inodes=8"); err != nil {
		testenv.Unavailable(t, "cannot mount a disk: "+err.Error())
	}
	defer func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	}()
	if u, err := (Disk{}).Usage(dir); err != nil {
		t.Errorf("an empty disk: got error %v, want none", err)
	} else if u.NoInodes {
		t.Errorf("an empty disk: got %+v, want NoInodes to be false", u)
	}
	for i := 0; os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600) == nil; i++ {
		if i > 8 {
			t.Fatalf("the disk takes more files than it has inodes: got %v, want at most 9", i+1)
		}
	}
	switch u, err := (Disk{}).Usage(dir); {
	case err != nil:
		t.Errorf("Usage: %v", err)
	case !u.NoInodes:
		t.Errorf("got %+v, want NoInodes", u)
	case u.Free == 0:
		t.Errorf("got %+v, want free bytes", u)
	}
}
