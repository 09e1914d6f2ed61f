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
	if _, err := presence.ReadFile(cmp.Or(fstab, fstabFile)); err != nil {
		return fmt.Errorf("its disk may not be mounted: %w", err)
	}
	if points := MissingMounts([]string{resolve(dir)}, fstab); len(points) > 0 {
		return fmt.Errorf("%s is not mounted although %s lists it", points[0], cmp.Or(fstab, fstabFile))
	}
	return nil
}

// MissingMounts returns the mount points of the folders that fstab lists, and that are not mounted. It follows no
// symbolic links, and so never waits for a disk.
func MissingMounts(dirs []string, fstab string) (points []string) {
	configured, err := os.ReadFile(cmp.Or(fstab, fstabFile))
	if err != nil {
		return nil
	}
	mounted, err := os.ReadFile(mountsFile)
	if err != nil {
		return nil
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

// checkFillable returns an error if an empty folder may be below the mount point of an unmounted disk. The folder is
// safe to fill if it has a file system to itself, mounted either at the folder or at a member disk's mount point. A
// store that is entirely on one file system, as in a test, may also use more folders on that file system.
func checkFillable(d *Disk, others []*Disk, members []Member) error {
	sharesDevice := slices.ContainsFunc(others, func(other *Disk) bool { return other.device == d.device })
	hasOtherMounts := slices.ContainsFunc(members, func(m Member) bool { return m.Mount != "" && m.Mount != d.mount })
	isOnKnownMount := slices.ContainsFunc(members, func(m Member) bool { return m.Mount == d.mount })
	isMountPoint := d.mount == d.resolved
	switch {
	case d.markedNew:
		return nil
	case d.unmounted != nil:
		return d.unmounted
	case sharesDevice && !hasOtherMounts: // the whole store is on one file system
		return nil
	case sharesDevice || d.isOnSystemDisk():
		return errNoOwnDisk
	case isMountPoint || isOnKnownMount:
		return nil
	}
	return errNoOwnDisk
}

// isOnSystemDisk also recognises the system disk of a container's host, on which the container has its /etc/hosts.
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

// missingMountPoint returns the closest mount point above dir, or dir itself, if it is not mounted. Otherwise it
// returns "".
func missingMountPoint(dir string, configured, mounted []string) string {
	for ; dir != filepath.Dir(dir) && !slices.Contains(mounted, dir); dir = filepath.Dir(dir) {
		if slices.Contains(configured, dir) {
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
