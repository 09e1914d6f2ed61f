package disks

import (
	"context"
	"errors"
	"path/filepath"
	"syscall"
)

// ReadOnly reports whether a disk is still at its path but its file system has become read-only, as ext4
// does after an error. The kernel can answer without accessing the disk, so a slow answer means that the
// disk hangs. ReadOnly therefore uses a short timeout unless patient is set.
func (s *Set) ReadOnly(ctx context.Context, d *Disk, patient bool) bool {
	p := s.o.patience
	if !patient {
		p.limit = noticeable
	}
	// A separate Disk keeps the probe from waiting behind the pending operations of d.
	err := onAll(ctx, p, []*Disk{Folder(d.Path)}, func(*Disk) error {
		f, err := d.Files().OpenWrite(filepath.Join(d.Path, labelFile))
		if err != nil {
			return err
		}
		return f.Close()
	})
	return errors.Is(err, syscall.EROFS)
}

// FoundReadOnly returns the folders that were taken out of use because they are read-only. Each maps to the
// id of its first datanode, or to "". FoundReadOnly does no I/O.
func (s *Set) FoundReadOnly() map[*Disk]string {
	found := map[*Disk]string{}
	for _, d := range s.all() {
		if errors.Is(d.Ended(), syscall.EROFS) {
			found[d] = d.node
		}
	}
	return found
}
