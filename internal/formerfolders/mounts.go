package formerfolders

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mount identifies a mount by two paths, escaped as in proc_pid_mountinfo(5). Device numbers and the ids of file
// systems would not do: they can change at a reboot, and a new disk at the same place is no mistake.
type mount struct {
	point string
	// root is the folder of the file system that appears at point. It reveals a missing disk below a bind mount, as in
	// a container: /data on the disk becomes /mnt/disk/data on the host's system disk.
	root string
}

// mounts is in the order of mounting. It is empty if the system does not tell, as outside of Linux.
type mounts []mount

func readMounts(file string) (all mounts) {
	text, _ := os.ReadFile(cmp.Or(file, "/proc/self/mountinfo")) // see mounts
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 4 {
			all = append(all, mount{root: fields[3], point: fields[4]})
		}
	}
	return all
}

// lacks reports whether m is known not to be mounted.
func (all mounts) lacks(m mount) bool {
	return m != mount{} && len(all) > 0 && !slices.Contains(all, m)
}

// mountOf returns the mount with an absolute path. It is the zero value for the root, which cannot be missing.
func (all mounts) mountOf(path string) mount {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	var deepest mount
	for _, m := range all { // a later mount hides an earlier one at the same point
		if strings.HasPrefix(path+"/", unescape(m.point)+"/") && len(m.point) >= len(deepest.point) {
			deepest = m
		}
	}
	return deepest
}

func unescape(path string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(path)
}
