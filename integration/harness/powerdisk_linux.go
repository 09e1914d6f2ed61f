package harness

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// PowerDisk is a directory whose power can be cut: an ext4 file system in a file, mounted through a
// loop device. Cut stops the file system between two of its steps, without writing its journal or dirty
// pages. For this it uses EXT4_IOC_SHUTDOWN with NOLOGFLUSH, like xfstests. Everything that programs
// have not synced is then lost, including mmapped pages. Restore replays the journal, like the kernel
// after a real power loss. PowerDisk cannot simulate a disk that lies about its cache flush.
//
// It needs root and a kernel that allows the mount. Otherwise NewPowerDisk returns ErrNoPowerDisk.
type PowerDisk struct {
	dir, image string
	mounted    bool
	below      *PowerDisk // holds the image of another file system; nil for ext4
	options    string     // of the mount
}

// ErrNoPowerDisk means that the tests cannot mount a file system on this machine.
var ErrNoPowerDisk = errors.New("no loop device or ext4 mount for a power disk")

const (
	ext4Shutdown = 0x8004587d // EXT4_IOC_SHUTDOWN
	noLogFlush   = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
	rareCommits  = "commit=300"
)

// NewPowerDisk creates an empty file system of size bytes in the file image, and mounts it at dir,
// which it creates if necessary. The kernel writes nothing back by itself for minutes (commit=300), so
// fsync and Leak decide what survives.
func NewPowerDisk(ctx context.Context, dir, image string, size int64) (*PowerDisk, error) {
	f, err := os.Create(image)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(f.Truncate(size), f.Close(), os.MkdirAll(dir, 0o750)); err != nil {
		return nil, err
	}
	d := &PowerDisk{dir: dir, image: image, options: rareCommits}
	if err := RunProgram(ctx, "mkfs.ext4", "-q", "-F", "-E", "lazy_itable_init=0,nodiscard", image); err != nil {
		return nil, errors.Join(ErrNoPowerDisk, err, os.Remove(image))
	}
	if err := d.mount(ctx); err != nil {
		return nil, errors.Join(ErrNoPowerDisk, err, os.Remove(image))
	}
	if err := os.Remove(filepath.Join(dir, "lost+found")); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// NewPowerDiskOfType is NewPowerDisk for "ext4", "btrfs" or "xfs". Not every file system can be shut down like ext4. So
// the image of another type is on a PowerDisk, whose power is cut instead. That also loses the writes that the file
// system has issued but not flushed.
func NewPowerDiskOfType(ctx context.Context, fsType, dir, image string, size int64) (*PowerDisk, error) {
	if fsType == "ext4" {
		return NewPowerDisk(ctx, dir, image, size)
	}
	below, err := NewPowerDisk(ctx, dir+".below", image, 2*size)
	if err != nil {
		return nil, err
	}
	d := &PowerDisk{dir: dir, image: filepath.Join(below.dir, fsType), below: below, options: rareCommits}
	if fsType == "xfs" { // XFS has no option for the interval
		d.options = "defaults"
	}
	if err := errors.Join(os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, size), os.MkdirAll(dir, 0o750),
		RunProgram(ctx, "mkfs."+fsType, "-q", d.image), syncPath(below.dir), d.mount(ctx)); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *PowerDisk) mount(ctx context.Context) error {
	err := RunProgram(ctx, "mount", "-o", "loop,"+d.options, d.image, d.dir)
	d.mounted = err == nil
	return err
}

// Dir returns the directory at which the file system is mounted.
func (d *PowerDisk) Dir() string { return d.dir }

// Leak makes some unsynced bytes durable, as a kernel may do at any time and in any order. For each
// file, rng decides whether it is skipped, written back in part, or synced. Files that are deleted
// meanwhile are not an error.
func (d *PowerDisk) Leak(rng *rand.Rand) error {
	err := filepath.WalkDir(d.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return ignoreGone(err)
		}
		return ignoreGone(leak(path, rng))
	})
	if err != nil || rng.IntN(2) == 0 {
		return err
	}
	return syncPath(d.dir) // also writes the journal, with all names and lengths
}

func leak(path string, rng *rand.Rand) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	switch rng.IntN(4) {
	case 0:
		return f.Sync()
	case 1:
		const how = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
		at := rng.Int64N(st.Size() + 1)
		return unix.SyncFileRange(int(f.Fd()), at, rng.Int64N(st.Size()-at+1), how)
	}
	return nil
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Cut cuts the power. First freeze the programs that have open files on the disk: an fsync in progress
// may return nil although its bytes are lost. End these programs before Restore.
func (d *PowerDisk) Cut() error {
	if d.below != nil {
		return d.below.Cut()
	}
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.IoctlSetPointerInt(int(f.Fd()), ext4Shutdown, noLogFlush); err != nil {
		return fmt.Errorf("shutdown of %s: %w", d.dir, err)
	}
	return nil
}

// Restore turns the power on again: it replays the journal, and the directory shows what has survived.
func (d *PowerDisk) Restore(ctx context.Context) error {
	if err := d.unmount(ctx); err != nil {
		return err
	}
	if d.below != nil {
		if err := d.below.Restore(ctx); err != nil {
			return err
		}
	}
	if err := d.mount(ctx); err != nil {
		return err
	}
	// A mount namespace that was created meanwhile (`ip netns exec`, a container) has a copy of
	// the old mount. The file system then stays shut down.
	f, err := os.CreateTemp(d.dir, "restored")
	if err != nil {
		return fmt.Errorf("the power did not come back, does another test with namespaces run beside this one? %w", err)
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (d *PowerDisk) unmount(ctx context.Context) error {
	if !d.mounted {
		return nil
	}
	if err := RunProgram(ctx, "umount", d.dir); err != nil {
		return err
	}
	d.mounted = false
	return nil
}

// Close unmounts the file system and removes it.
func (d *PowerDisk) Close() error {
	if d.below != nil {
		return errors.Join(d.unmount(context.Background()), d.below.Close())
	}
	return errors.Join(d.unmount(context.Background()), os.Remove(d.image))
}
