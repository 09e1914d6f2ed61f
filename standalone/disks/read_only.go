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
	// Go through disk.Files, which refuses access if another disk has since been mounted at the same path.
	openForWriting := func(*Disk) (struct{}, error) {
		file, err := disk.Files().OpenWrite(filepath.Join(disk.Path, labelFile))
		if err != nil {
			return struct{}{}, err
		}
		return struct{}{}, file.Close()
	}

	// Each Disk runs its calls one at a time, and this disk may be stuck in an earlier call. probePaths gets around
	// that with a fresh placeholder Disk. The callback ignores the placeholder, which only provides the timeout.
	results := probePaths(ctx, timeouts, []string{disk.Path}, openForWriting)
	return errors.Is(results[0].err, syscall.EROFS)
}

// briefProbeTimeout is enough for a call that the kernel can answer without accessing the disk.
const briefProbeTimeout = noticeable

// FoundReadOnly returns the disks that were taken out of use because their file system is read-only. It does no I/O.
//
// Each disk maps to the id of the datanode that was found on it, or to "" if none was found. If a disk holds several
// datanodes, the id is that of the first.
func (s *Set) FoundReadOnly() map[*Disk]string {
	found := map[*Disk]string{}
	for _, d := range s.all() {
		if whyOutOfUse := d.Ended(); errors.Is(whyOutOfUse, syscall.EROFS) {
			found[d] = d.node
		}
	}
	return found
}
