package overload

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// limits describe the hardware of a server. 0 means no limit.
type limits struct {
	memory     int64 // bytes
	link, disk int64 // bytes per second; the disk's limit is on the writes to all folders together
}

// cgroup is the directory of a control group, of either version. "" means none.
type cgroup string

// apply limits the loopback link of this namespace, and returns the group for the server, also after an error.
func (l limits) apply() (cgroup, error) {
	queue := "pfifo_fast"
	if l.link > 0 {
		queue = fmt.Sprintf("tbf rate %dbps burst 256kb latency 100ms", l.link)
	}
	if _, err := shell("ip link set lo up mtu 1500 && tc qdisc replace dev lo root " + queue); err != nil {
		return "", err
	}
	switch {
	case l.memory > 0:
		size := fmt.Sprint(l.memory)
		return newCgroup("memory", map[string]string{"memory.limit_in_bytes": size, "memory.max": size})
	case l.disk > 0:
		device, err := shell(`lsblk -nrso MAJ:MIN "$(findmnt -nvo SOURCE -T "${TMPDIR:-/tmp}")" | tail -1`)
		if err != nil {
			return "", err
		}
		return newCgroup("blkio", map[string]string{
			"blkio.throttle.write_bps_device": fmt.Sprintf("%s %d", device, l.disk),
			"io.max":                          fmt.Sprintf("%s wbps=%d", device, l.disk),
		})
	}
	return "", nil
}

func shell(line string) (string, error) {
	out, err := exec.Command("sh", "-c", line).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// newCgroup creates a group, and writes whichever of the files its version has.
func newCgroup(controller string, files map[string]string) (cgroup, error) {
	dir, err := os.MkdirTemp("/sys/fs/cgroup/"+controller, "overload-*")
	if errors.Is(err, fs.ErrNotExist) {
		dir, err = os.MkdirTemp("/sys/fs/cgroup", "overload-*")
	}
	if err != nil {
		return "", err
	}
	for name, value := range files {
		if _, err = os.Stat(filepath.Join(dir, name)); err == nil {
			return cgroup(dir), os.WriteFile(filepath.Join(dir, name), []byte(value), 0)
		}
	}
	return cgroup(dir), err
}

// prefix returns the words that run a command in the group. The command sees the group as a container would.
func (g cgroup) prefix() []string {
	if g == "" {
		return nil
	}
	const remount = `kind=$(findmnt -no FSTYPE -T "$0") options=$(findmnt -no FS-OPTIONS -T "$0")
		umount "${0%/*}" && mount -t $kind -o $options cgroup "${0%/*}" && exec "$@"`
	const script = `echo $$ >"$0/cgroup.procs" && exec unshare --cgroup sh -c '` + remount + `' "$0" "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, string(g)}
}

// kills returns how many processes of the group were killed for lack of memory.
func (g cgroup) kills() (n int) {
	for _, name := range []string{"memory.oom_control", "memory.events"} {
		text, _ := os.ReadFile(filepath.Join(string(g), name)) // each version has one of the two
		if _, count, found := strings.Cut(string(text), "oom_kill "); found {
			_, _ = fmt.Sscan(count, &n)
		}
	}
	return n
}

func (g cgroup) remove() { _ = os.Remove(string(g)) }
