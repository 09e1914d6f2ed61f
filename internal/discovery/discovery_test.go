package discovery

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
)

func TestAnnounce(t *testing.T) {
	home := t.TempDir()
	dirs := []string{filepath.Join(home, "missing", ".ozone"), filepath.Join(home, ".ozone")}
	stores := []Store{{OM: "127.0.0.1:1", AdminKey: "/a/admin.key", Data: "/a"}, {OM: "127.0.0.1:2", Data: "/b"}}
	var withdraw []func() error
	for _, s := range stores {
		w, err := Announce(dirs, s)
		if err != nil {
			t.Fatal(err)
		}
		withdraw = append(withdraw, w)
	}
	got := Find(dirs)
	slices.SortFunc(got, func(a, b Store) int { return len(b.AdminKey) - len(a.AdminKey) })
	if !reflect.DeepEqual(got, stores) {
		t.Errorf("found %+v", got)
	}
	if err := withdraw[0](); err != nil {
		t.Error(err)
	}
	if got := Find(dirs); !reflect.DeepEqual(got, stores[1:]) {
		t.Errorf("after the first has ended: %+v", got)
	}
	if err := withdraw[1](); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dirs[1]); err != nil {
		t.Errorf("ReadDir: got %v, want no error", err)
	} else if len(left) > 0 {
		t.Errorf("left behind: %v, want nothing", left)
	}
	if _, err := Announce(dirs[:1], stores[0]); err == nil {
		t.Error("announced in a folder whose parent does not exist")
	}
}

func TestFindInAFolderWithBrackets(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "disk[1]")}
	withdraw, err := Announce(dirs, Store{OM: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	if got := Find(dirs); len(got) != 1 {
		t.Errorf("found %+v, want the announced store", got)
	}
	if err := withdraw(); err != nil {
		t.Error(err)
	}
}

// The files of killed processes are removed, and those that other users could have written are ignored.
func TestFindIgnores(t *testing.T) {
	dir := t.TempDir()
	dead, foreign := filepath.Join(dir, ".running-1.json"), filepath.Join(dir, ".running-2.json")
	for name, mode := range map[string]os.FileMode{dead: 0o600, foreign: 0o644} {
		if err := os.WriteFile(name, []byte(`{"om":"127.0.0.1:1"}`), mode); err != nil {
			t.Fatal(err)
		}
	}
	if got := Find([]string{dir}); len(got) > 0 {
		t.Errorf("found %+v", got)
	}
	if _, err := os.Stat(dead); !os.IsNotExist(err) {
		t.Errorf("the file of a process that does not run: %v", err)
	}
	withdraw, err := Announce([]string{dir}, Store{OM: "127.0.0.1:2"})
	if err != nil {
		t.Fatal(err)
	}
	defer withdraw()
	names, _ := filepath.Glob(filepath.Join(dir, ".running-*.json"))
	for _, name := range names {
		if err := os.Chmod(name, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got := Find([]string{dir}); len(got) > 0 {
		t.Errorf("found %+v, which every user can read", got)
	}
}

func TestKeyIsLostWithAllDisks(t *testing.T) {
	dirs := []string{t.TempDir()}
	withdraw, err := Announce(dirs, Store{AdminKeyChecksum: "1", AdminKey: dirs[0] + "/1/admin.key", Spares: []string{dirs[0] + "/2/admin.key"}})
	if err != nil {
		t.Fatal(err)
	}
	if found := Find(dirs); len(found) != 1 {
		t.Errorf("found %+v, want one store", found)
	} else if !found[0].KeyLost {
		t.Errorf("found %+v, want KeyLost", found[0])
	}
	if err := withdraw(); err != nil {
		t.Error(err)
	}
}

func TestEncryptionKeysAreFoundAfterTheLossOfTheFirstDisk(t *testing.T) {
	lost, working := t.TempDir(), t.TempDir()
	s := Store{EncryptionKeys: filepath.Join(lost, "sse.key"), Spares: []string{filepath.Join(working, "admin.key")}}
	for _, dir := range []string{working, lost} { // the first disk returns
		want := filepath.Join(dir, "sse.key")
		if err := os.WriteFile(want, []byte("keys"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := s.EncryptionKeysFile(); got != want {
			t.Errorf("the keys are read from %s, want %s", got, want)
		}
	}
}
