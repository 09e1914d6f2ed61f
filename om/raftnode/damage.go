package raftnode

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/system/errno"
	"github.com/mini-ozone/mini-ozone/internal/system/glob"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
	"github.com/mini-ozone/mini-ozone/internal/system/statfs"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// ErrDamaged means that the stored state is not what was written. Such a node must not vote.
// It rejoins its group with an empty directory.
var ErrDamaged = errors.New("the state of this metadata server is damaged")

// markAsDamage adds ErrDamaged to an error of opening the state, unless the environment caused it: an unreadable disk,
// missing permissions, or a directory in use. Nor is a state damaged if it only needs another version of om.
func markAsDamage(err error) error {
	var number syscall.Errno
	switch {
	case err == nil, errors.Is(err, ErrDamaged):
		return err
	case errors.Is(err, table.ErrLocked), errors.Is(err, dirlock.ErrInUse):
		return err // another process uses the directory
	case errors.Is(err, errTooOld), errors.Is(err, errRetired):
		return err // the state needs a newer or an older version of om
	case errors.As(err, &number) && number != syscall.ENOENT:
		return err // of all system errors, only a missing file means damage
	case isEnvironmentError(err):
		return err // a system error that a library has reduced to text
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// blameBadSector searches the node's files for a bad sector if err is an I/O error. If it finds one, it returns
// ErrDamaged with that finding. In all other cases it returns err.
func (n *Node) blameBadSector(err error) error {
	if !errno.In(err, syscall.EIO) || errors.Is(err, ErrDamaged) {
		return err
	}
	for _, part := range stateParts {
		if bad := sectors.FindBad(filepath.Join(n.cfg.Dir, part)); bad != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, bad)
		}
	}
	return err
}

// recoverFaults calls read and turns panics into ErrDamaged. bbolt and raft-wal panic on invalid bytes, and
// access to a mapped file that was truncated raises SIGBUS, which would otherwise crash the process at
// every start. Files that read has opened stay open then.
func recoverFaults(read func() error) (err error) {
	previous := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(previous)
	defer func() {
		if p := recover(); p != nil {
			err = markAsDamage(fmt.Errorf("read the state: %v", p))
		}
	}()
	return read()
}

// isEnvironmentError reports whether err is a system error that does not indicate damaged data.
func isEnvironmentError(err error) bool {
	return errno.In(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOSPC, syscall.EDQUOT, syscall.EACCES, syscall.EPERM,
		syscall.EROFS, syscall.EIO, syscall.ENOMEM, syscall.EAGAIN, syscall.EBUSY, syscall.EFBIG, syscall.ENXIO,
		syscall.ESTALE, syscall.ETIMEDOUT)
}

// stateParts are the parts of a node's directory that hold its state.
var stateParts = []string{"log", "snapshot", "table", "table.restore", refusedFile, divergedFile, supersededFile}

const (
	damagedPrefix = "damaged-" // of the names of directories with damaged state
	// maxDamaged limits the number of these directories, so that a failing disk is not filled.
	maxDamaged = 3
	// minFree is the free space in bytes below which the full disk may be the only problem: a mapped file that
	// cannot grow causes the same faults as damage.
	minFree = 64 << 20
)

// freeBytes returns the free space of the disk of dir.
func freeBytes(dir string) (uint64, error) {
	disk, err := statfs.Of(dir)
	return disk.Free, err
}

// checkFreeSpace returns an error if the disk is full.
func checkFreeSpace(dir string) error {
	if free, err := freeBytes(dir); err != nil || free >= minFree {
		return err
	}
	return fmt.Errorf("the disk of %s is full: free some space, then start again", dir)
}

// whyFile contains the reason why the state beside it was moved away.
const whyFile = "why"

// QuarantineState moves the damaged state of a stopped node into a new subdirectory, so that the next Open finds an
// empty node. It saves the reason there too, and returns the subdirectory's path. Nothing is deleted.
//
// If a crash interrupts the move, the remaining files count as damaged again, and the next call moves them.
func QuarantineState(dir string, why error, now time.Time) (_ string, err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	// The move frees nothing, so a full disk could not hold the new state that is to replace the damaged one.
	if err := checkFreeSpace(dir); err != nil {
		return "", err
	}
	old, err := DamagedDirs(dir)
	if err != nil {
		return "", err
	}
	if len(old) >= maxDamaged {
		return "", fmt.Errorf("%s already has %d directories %s*: the disk seems to fail; check it, then delete them",
			dir, len(old), damagedPrefix)
	}
	aside := filepath.Join(dir, damagedPrefix+now.UTC().Format("20060102T150405.000Z"))
	if err := os.Mkdir(aside, 0o750); err != nil {
		return "", err
	}
	if err := atomicfile.ReplaceFile(filepath.Join(aside, whyFile), []byte(why.Error()), atomicfile.Sync); err != nil {
		return "", err
	}
	for _, part := range stateParts {
		err := os.Rename(filepath.Join(dir, part), filepath.Join(aside, part))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return aside, errors.Join(atomicfile.Sync(aside), atomicfile.Sync(dir))
}

// DamagedDirs returns the directories that QuarantineState has created in dir.
func DamagedDirs(dir string) ([]string, error) {
	return glob.In(dir, damagedPrefix+"*")
}

// DescribeDamaged returns the directories that QuarantineState has created in dir, each with the reason if it is
// known.
func DescribeDamaged(dir string) []string {
	list, _ := DamagedDirs(dir) // fails only for a bad pattern
	for i, aside := range list {
		if why, err := os.ReadFile(filepath.Join(aside, whyFile)); err == nil { // a crash may have come first
			list[i] = fmt.Sprintf("%s (%s)", aside, why)
		}
	}
	return list
}
