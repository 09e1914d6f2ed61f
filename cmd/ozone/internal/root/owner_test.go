package root

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestRootRepairsTheMetadataOfAnotherUser: an administrator restores and recovers metadata as root. Everything in the
// directory belongs to its owner, because om runs as that user.
func TestRootRepairsTheMetadataOfAnotherUser(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedRoot(t)
	backups := filepath.Join(t.TempDir(), "backups")
	t.Run("backup", func(t *testing.T) { must(t, ozonetest.Start(t).OMAddress(), "admin", "om", "backup", backups) })

	const user = 4242
	data := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(data), 0o711), os.Chown(data, user, user)); err != nil {
		t.Fatal(err)
	}
	const stopped = "127.0.0.1:1" // no om runs
	om := filepath.Join(data, "om")
	must(t, stopped, "admin", "om", "restore", backups, "--to", om, "--id", "om1")
	must(t, stopped, "admin", "om", "recover", "--dir", om, "--yes")
	files := 0
	err := filepath.WalkDir(data, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		s := info.Sys().(*syscall.Stat_t)
		if s.Uid != user {
			t.Errorf("%v: owner: got %v, want %v", path, s.Uid, user)
		}
		if s.Gid != user {
			t.Errorf("%v: group: got %v, want %v", path, s.Gid, user)
		}
		files++
		return nil
	})
	if err != nil {
		t.Errorf("walking the files: got error %v, want none", err)
	} else if files < 10 {
		t.Errorf("files: got %v, want at least 10", files)
	}
	if uid := os.Geteuid(); uid != 0 {
		t.Errorf("the process keeps the rights of the other user: effective user: got %v, want 0", uid)
	}
	if gid := os.Getegid(); gid != 0 {
		t.Errorf("the process keeps the rights of the other user: effective group: got %v, want 0", gid)
	}
}
