package disks

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// An empty folder on a new disk looks the same as an empty folder below the mount point of an unmounted disk. Two
// things can tell them apart: the machine's fstab, which containers lack, and the file system that the folder is on.
const (
	fstabFile  = "/etc/fstab"
	mountsFile = "/proc/self/mounts"
)

// CheckMounted returns an error if the file system of a folder is listed in fstab, but is not mounted. If fstab is "",
// /etc/fstab is used.
func CheckMounted(dir, fstab string) error {
	fstab = cmp.Or(fstab, fstabFile)

	// MissingMounts finds nothing if fstab is unreadable, which could hide an unmounted disk. So first make sure that
	// the file can be read. It may be absent, as in a container: presence.ReadFile does not treat that as an error.
	if _, err := presence.ReadFile(fstab); err != nil {
		return fmt.Errorf("its disk may not be mounted: %w", err)
	}
	if missing := MissingMounts([]string{resolve(dir)}, fstab); len(missing) > 0 {
		return fmt.Errorf("%s is not mounted although %s lists it", missing[0], fstab)
	}
	return nil
}

// MissingMounts returns the mount points that the given folders are still waiting for: fstab lists them, but nothing is
// mounted there. If fstab is "", /etc/fstab is used. MissingMounts follows no symbolic links, and so never waits for a
// disk.
func MissingMounts(dirs []string, fstab string) (points []string) {
	configured, err := os.ReadFile(cmp.Or(fstab, fstabFile))
	if err != nil {
		return nil // containers have no fstab, and CheckMounted reports one that is unreadable
	}
	mounted, err := os.ReadFile(mountsFile)
	if err != nil {
		return nil // only Linux has this file, and without it there is no way to tell
	}
	for _, dir := range dirs {
		point := missingMountPoint(dir, mountPoints(string(configured)), mountPoints(string(mounted)))
		if point != "" && !slices.Contains(points, point) {
			points = append(points, point)
		}
	}
	return points
}

var errNoOwnDisk = errors.New("it is empty and on no disk of its own; is its disk mounted?")

// checkOnOwnDisk returns an error unless an empty folder appears to be on a disk of its own. The folder of an unmounted
// disk looks empty too, and data written there would end up on the wrong file system. inUse are the store's working
// disks, and members are the records of all its disks, including missing ones.
func checkOnOwnDisk(folder *Disk, inUse []*Disk, members []Member) error {
	if folder.markedNew { // the operator has confirmed with a marker file that this is the right folder
		return nil
	}
	if folder.mountErr != nil { // fstab lists a disk for the folder, and that disk is not mounted
		return folder.mountErr
	}

	// Sharing a file system with another folder is acceptable only if the whole store does so, as in a test.
	sharesFileSystem := func(other *Disk) bool { return other.device == folder.device }
	if slices.ContainsFunc(inUse, sharesFileSystem) {
		isMountedElsewhere := func(member Member) bool { return member.Mount != "" && member.Mount != folder.mount }
		if storeSpansFileSystems := slices.ContainsFunc(members, isMountedElsewhere); storeSpansFileSystems {
			return errNoOwnDisk
		}
		return nil
	}
	if folder.isOnSystemDisk() {
		return errNoOwnDisk
	}

	// The file system must be mounted at the folder itself, or where the store has had a disk before. Any other file
	// system may merely contain the mount point of the real disk.
	isMountPoint := folder.mount == folder.resolved // resolved is the folder's path without symbolic links
	isOnKnownMount := slices.ContainsFunc(members, func(member Member) bool { return member.Mount == folder.mount })
	if isMountPoint || isOnKnownMount {
		return nil
	}
	return errNoOwnDisk
}

// isOnSystemDisk reports whether the folder is on the disk of the operating system. In a container, the system disk of
// the host counts too. That disk is recognised by /etc/hosts, which the container has mounted from there.
func (d *Disk) isOnSystemDisk() bool {
	return d.device == statFolder("/").device || d.device == statFolder("/etc/hosts").device
}

// sharingAFileSystem returns the paths of the disks that are on the same file system as another one.
func sharingAFileSystem(disks []*Disk) (paths []string) {
	for _, d := range disks {
		if slices.ContainsFunc(disks, func(o *Disk) bool { return o != d && o.device == d.device }) {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// mountOf returns the mount point and the device of a resolved path, which need not exist.
func mountOf(path string) (mount string, device uint64) {
	for mount = path; mount != filepath.Dir(mount); mount = filepath.Dir(mount) {
		// A mount point is on another device than its parent. A path that does not exist has device 0.
		device = statFolder(mount).device
		if device != 0 && device != statFolder(filepath.Dir(mount)).device {
			return mount, device
		}
	}
	return mount, statFolder(mount).device
}

// missingMountPoint walks from dir up towards the root, and looks for a mount point that fstab lists, but at which
// nothing is mounted. It returns "" if it first reaches a mounted file system or the root. For example, it returns
// /mnt/a for /mnt/a/data if /mnt/a is among inFstab, but not among mounted.
func missingMountPoint(dir string, inFstab, mounted []string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if slices.Contains(mounted, dir) {
			return ""
		}
		if slices.Contains(inFstab, dir) {
			return dir
		}
	}
	return ""
}

// mountPoints returns the mount points of a table in the format of fstab(5).
func mountPoints(table string) (points []string) {
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > 1 && !strings.HasPrefix(fields[0], "#") {
			point := strings.ReplaceAll(fields[1], `\040`, " ") // that is how fstab escapes a space
			points = append(points, filepath.Clean(point))
		}
	}
	return points
}

// resolve follows the symbolic links in the part of an absolute path that exists.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return resolved
	}
	return filepath.Join(resolve(filepath.Dir(path)), filepath.Base(path))
}
