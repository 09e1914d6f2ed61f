package meter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Cgroup is the directory of a control group, of either version. "" means none.
type Cgroup string

// LimitMemory creates a group whose processes share a number of bytes, including their page cache.
func LimitMemory(bytes int64) (Cgroup, error) {
	size := fmt.Sprint(bytes)
	return NewCgroup("memory", map[string]string{"memory.limit_in_bytes": size, "memory.max": size})
}

// NewCgroup creates a group, and writes whichever of the files its version has.
func NewCgroup(controller string, files map[string]string) (Cgroup, error) {
	dir, err := os.MkdirTemp("/sys/fs/cgroup/"+controller, "bench-*")
	if errors.Is(err, fs.ErrNotExist) {
		dir, err = os.MkdirTemp("/sys/fs/cgroup", "bench-*")
	}
	if err != nil {
		return "", err
	}
	for name, value := range files {
		if _, err = os.Stat(filepath.Join(dir, name)); err == nil {
			return Cgroup(dir), os.WriteFile(filepath.Join(dir, name), []byte(value), 0)
		}
	}
	return Cgroup(dir), err
}

// Prefix returns the words that run a command in the group. The command sees the group as a container would.
func (g Cgroup) Prefix() []string {
	if g == "" {
		return nil
	}
	const remount = `kind=$(findmnt -no FSTYPE -T "$0") options=$(findmnt -no FS-OPTIONS -T "$0")
		umount "${0%/*}" && mount -t $kind -o $options cgroup "${0%/*}" && exec "$@"`
	const script = `echo $$ >"$0/cgroup.procs" && exec unshare --cgroup sh -c '` + remount + `' "$0" "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, string(g)}
}

// Kills returns how many processes of the group were killed for lack of memory.
func (g Cgroup) Kills() (n int) {
	for _, name := range []string{"memory.oom_control", "memory.events"} {
		text, _ := os.ReadFile(filepath.Join(string(g), name)) // each version has one of the two
		if _, count, found := strings.Cut(string(text), "oom_kill "); found {
			_, _ = fmt.Sscan(count, &n)
		}
	}
	return n
}

// Remove deletes the group, whose processes must have ended.
func (g Cgroup) Remove() { _ = os.Remove(string(g)) }
