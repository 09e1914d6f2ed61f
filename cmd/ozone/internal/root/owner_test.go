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
		if s := info.Sys().(*syscall.Stat_t); s.Uid != user || s.Gid != user {
			t.Errorf("%s belongs to %d:%d", path, s.Uid, s.Gid)
		}
		files++
		return nil
	})
	if err != nil || files < 10 {
		t.Errorf("%d files, %v", files, err)
	}
	if os.Geteuid() != 0 || os.Getegid() != 0 {
		t.Error("the process keeps the rights of the other user")
	}
}
