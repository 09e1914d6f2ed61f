package disks

import (
	"context"
	"errors"
	"path/filepath"
	"syscall"
)

// ReadOnly reports whether a disk is still at its path, and its file system refuses all writes, as ext4 does after an
// error. The kernel knows that without using the disk, so a slow answer means that the disk hangs. Unless the caller is
// patient, ReadOnly then gives up after a moment.
func (s *Set) ReadOnly(ctx context.Context, d *Disk, patient bool) bool {
	p := s.o.patience
	if !patient {
		p.limit = p.lag
	}
	err := onAll(ctx, p, []*Disk{Folder(d.Path)}, func(*Disk) error {
		f, err := d.Files().OpenWrite(filepath.Join(d.Path, labelFile))
		if err != nil {
			return err
		}
		return f.Close()
	})
	return errors.Is(err, syscall.EROFS)
}

// FoundReadOnly returns the folders that are not used because a write has found them read-only, each with the id of its
// first datanode, or with "". It uses no disk.
func (s *Set) FoundReadOnly() map[*Disk]string {
	found := map[*Disk]string{}
	for _, d := range s.all() {
		if errors.Is(d.Ended(), syscall.EROFS) {
			found[d] = d.node
		}
	}
	return found
}
