package table

import (
	"errors"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// Replace replaces the database in dir with the one in newDir, and removes the old one. Both must
// be closed and in the same parent directory. After a crash, Open(dir) finds either the old or the
// new database, never a mixture.
func Replace(dir, newDir string) error {
	if p, err := readCheckpoint(newDir); err != nil || p.index == 0 {
		return errors.Join(err, fmt.Errorf("replace %s: %s is not a complete database", dir, newDir))
	}
	return atomicfile.ReplaceDir(dir, newDir)
}
