package disks

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestNoEmptyStoreInsideOrAroundAnother(t *testing.T) {
	s, inside := newShelf(t, 2), emptyShelf(t, 2)
	s.stop()
	inside.o.Paths = []string{s.path(1, "data"), s.path(2, "data")}
	inside.refuses("there is a store in " + s.path(1))
	if err := CheckNoneNearby(t.Context(), filepath.Dir(s.path(1)), formerfolders.Record{}); err == nil {
		t.Error("the folder above the store is accepted")
	}
	s.must(os.Mkdir(inside.path(1), 0o700), os.WriteFile(inside.path(1, NewFile), nil, 0o600))
	inside.starts()
}

func TestMountAboveAMissingFolderIsNoticed(t *testing.T) {
	point := t.TempDir()
	d := &Disk{Path: filepath.Join(point, "data")}
	if err := d.examine(&Options{}); err != nil {
		t.Fatal(err)
	}
	d.end(errNoOwnDisk, false)
	testenv.MountTmpfs(t, point, "1m")
	testenv.Eventually(t, "the folder is examined again", func() bool {
		d.watch()
		return d.renewIfDue() != nil
	})
}

func TestMistypedFolderIsNotCreatedOnTheSystemDisk(t *testing.T) {
	s, point := emptyShelf(t, 2), t.TempDir()
	if statFolder(point).device != statFolder("/").device {
		t.Skip("temporary files are not on the system disk")
	}
	testenv.MountTmpfs(t, point, "64m")
	s.o.Paths = []string{point, point + "-mistyped"}
	s.refuses("would be on the system disk")
	s.must(os.Mkdir(s.path(2), 0o700))
	s.starts()
	s.stop()
}
