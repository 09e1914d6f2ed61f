package discovery

import (
	"os"
	"path/filepath"
	"testing"
)

// An announcement counts only if its owner has a right to the folder.
func TestAnnouncementsOfOthers(t *testing.T) {
	home := t.TempDir()
	dirs := []string{filepath.Join(home, ".ozone")}
	withdraw, err := Announce(dirs, Store{OM: "x:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer withdraw()
	if found := Find(dirs); len(found) != 1 {
		t.Errorf("found %+v, want one store", found)
	} else if found[0].OM != "x:1" {
		t.Errorf("the store's om: got %q, want %q", found[0].OM, "x:1")
	}
	files, _ := filepath.Glob(filepath.Join(dirs[0], ".running-*"))
	if os.Chown(files[0], 65534, 65534) != nil {
		t.Skip("only root can give files to other users")
	}
	if found := Find(dirs); len(found) != 0 {
		t.Errorf("the announcement of a stranger is used: %+v", found)
	}
	if err := os.Chown(home, 65534, 65534); err != nil {
		t.Errorf("Chown: got %v, want no error", err)
	} else if found := Find(dirs); len(found) != 1 {
		t.Errorf("found %+v, want the one announcement of the folder's owner", found)
	}
}
