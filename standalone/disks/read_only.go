package disks

import (
	"context"
	"errors"
	"path/filepath"
	"syscall"
)

// IsReadOnly reports whether a disk is still at its path, but its file system has become read-only, as ext4 does after
// an error. Such a file system normally answers at once, so IsReadOnly soon gives up on a silent disk, and returns
// false.
func (s *Set) IsReadOnly(ctx context.Context, disk *Disk) bool {
	return probeReadOnly(ctx, disk, s.opts.timeouts.withLongestWait(briefProbeTimeout))
}

// IsStillReadOnly is like IsReadOnly, but waits for the usual disk timeout, so that one slow answer does not change the
// result.
func (s *Set) IsStillReadOnly(ctx context.Context, disk *Disk) bool {
	return probeReadOnly(ctx, disk, s.opts.timeouts)
}

// probeReadOnly tries to open a file on the disk for writing. It reports whether that is refused, within the timeouts,
// because the file system is read-only.
func probeReadOnly(ctx context.Context, disk *Disk, timeouts diskTimeouts) bool {
	openForWriting := func(*Disk) (struct{}, error) {
		file, err := disk.Files().OpenWrite(filepath.Join(disk.Path, labelFile)) // fails if the disk was swapped
		if err != nil {
			return struct{}{}, err
		}
		return struct{}{}, file.Close()
	}

	// Earlier calls may be stuck in the disk's own queue. So probePaths runs this call on a temporary Disk, which
	// serves only to enforce the timeout.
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
