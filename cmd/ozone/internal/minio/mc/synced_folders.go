package mc

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// syncedFolders are the local folders whose paths survive a power failure. It is safe for concurrent use.
type syncedFolders struct {
	mu    sync.Mutex
	names transfer.Names[struct{}]
}

// syncFile puts a file on stable storage, with the names that lead to it.
func (s *syncedFolders) syncFile(file string) error {
	dir := transfer.Resolve(filepath.Dir(file))
	if err := errors.Join(atomicfile.Sync(file), syncFolder(dir)); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var synced []string
	for ; dir != filepath.Dir(dir) && s.names.Find(dir) == nil; dir = filepath.Dir(dir) {
		if err := syncFolder(filepath.Dir(dir)); err != nil {
			return err
		}
		synced = append(synced, dir)
	}
	for _, dir := range synced {
		s.names.Add(dir, struct{}{})
	}
	return nil
}

// syncFolder syncs the names in a folder, unless the user may not read it, or its file system has no such call.
func syncFolder(dir string) error {
	err := atomicfile.Sync(dir)
	for _, cannot := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, cannot) {
			return nil
		}
	}
	return err
}
