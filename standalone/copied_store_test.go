package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// copiedStore returns the folders of a stopped store and of its copy, which has never run.
func copiedStore(t *testing.T) (original, copied string) {
	original, copied = filepath.Join(t.TempDir(), "original"), t.TempDir()
	c, err := Start(t.Context(), Options{DataDir: original})
	if err != nil {
		t.Fatal(err)
	}
	node := datanodeName(1)
	err = errors.Join(c.Close(), os.CopyFS(filepath.Join(copied, node), os.DirFS(filepath.Join(original, node))))
	if err != nil {
		t.Fatal(err)
	}
	return original, copied
}

func countsAsCopy(t *testing.T, folder string) bool {
	if err := disks.IdentifyFolder(t.Context(), folder); err != nil {
		t.Fatal(err)
	}
	_, err := os.Stat(filepath.Join(folder, disks.CopyFile))
	return err == nil
}

func TestStoreIsACopyOnlyIfItsOriginalIsSeen(t *testing.T) {
	original, copied := copiedStore(t)
	if err := os.RemoveAll(original); err != nil {
		t.Fatal(err)
	}
	if countsAsCopy(t, copied) {
		t.Fatal("a store that has moved counts as a copy")
	}
	// Not even root can read through a link that points to itself.
	if err := os.Symlink(original, original); err != nil {
		t.Fatal(err)
	}
	if countsAsCopy(t, copied) {
		t.Fatal("a store whose former path is unreadable counts as a copy")
	}
}

func TestCopyDoesNotRepairItsOriginal(t *testing.T) {
	original, copied := copiedStore(t)
	id := filepath.Join(original, datanodeName(1), "datanode.id")
	if err := os.Remove(id); err != nil {
		t.Fatal(err)
	}
	if !countsAsCopy(t, copied) {
		t.Fatal("the copy was not recognised")
	}
	if _, err := os.Stat(id); err == nil {
		t.Error("the copy has written to its original")
	}
}

func TestFolderWithoutItsMetadataGetsAdvice(t *testing.T) {
	folder, _ := copiedStore(t)
	if err := os.RemoveAll(filepath.Join(folder, "om")); err != nil {
		t.Fatal(err)
	}
	_, err := Start(t.Context(), Options{DataDir: folder})
	if err == nil || !strings.Contains(err.Error(), "ozone admin om restore") {
		t.Errorf("the start gives no advice: error = %v, want it to contain %q", err, "ozone admin om restore")
	}
	if _, err := os.Stat(filepath.Join(folder, "om")); err == nil {
		t.Error("the start has made new metadata")
	}
}

func TestFailedGrowthHasAWayBack(t *testing.T) {
	folder, _ := copiedStore(t)
	list := filepath.Join(folder, disks.MultiDiskMarker)
	if err := os.WriteFile(list, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Start(t.Context(), Options{DataDir: folder})
	if want := "delete the file " + list; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("the start returns %v, want an error with %q", err, want)
	}
	if err := os.Remove(list); err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{DataDir: folder})
	if err != nil {
		t.Fatalf("the advice does not help: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Fatalf("the advice does not help: Close: %v", err)
	}
}
