package disks

import (
	"context"
	"errors"
	"path/filepath"
	"syscall"
)

// ReadOnly reports whether a disk is still at its path, but its file system has become read-only, as ext4 does after an
// error. It finds out by opening a file for writing.
//
// The result is false if the disk does not answer in time. A read-only file system normally refuses at once, so the
// timeout is short. Set patient to get the usual disk timeout, if one slow answer must not count as a hanging disk.
func (s *Set) ReadOnly(ctx context.Context, disk *Disk, patient bool) bool {
	timeouts := s.opts.timeouts
	if !patient {
		timeouts.long = briefProbeTimeout // the only timeout that probePaths applies
	}
	openForWriting := func(*Disk) (struct{}, error) {
		file, err := disk.Files().OpenWrite(filepath.Join(disk.Path, labelFile)) // fails if the disk was swapped
		if err != nil {
			return struct{}{}, err
		}
		return struct{}{}, file.Close()
	}

	// probePaths bypasses the disk's own queue, in which earlier calls may be stuck.
	results := probePaths(ctx, timeouts, []string{disk.Path}, openForWriting)
	return errors.Is(results[0].err, syscall.EROFS)
}

// briefProbeTimeout is enough for a call that the kernel can answer without accessing the disk.
const briefProbeTimeout = noticeable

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
