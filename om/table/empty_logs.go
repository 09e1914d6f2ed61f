package table

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// removeEmptyLogs removes memtable logs and value logs of zero bytes. badger creates a file and then sets its
// size. After a crash in between, it refuses to open the database, although the file was never
// used. removeEmptyLogs uses badger's lock, so it does not touch an open database.
func removeEmptyLogs(dir string) error {
	f, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close() // also releases the lock
	if heldByOther := tryLockDir(f); heldByOther {
		return ErrLocked
	}
	entries, err := f.ReadDir(-1)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		if !isLog(e.Name()) || info.Size() > 0 {
			continue
		}
		if err := os.Remove(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
