package overload

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
)

// limits describe the hardware of a server. 0 means no limit.
type limits struct {
	memory     int64 // bytes
	link, disk int64 // bytes per second; the disk's limit is on the writes to all folders together
}

// apply limits the loopback link of this namespace, and returns the group for the server, also after an error.
func (l limits) apply() (meter.Cgroup, error) {
	queue := "pfifo_fast"
	if l.link > 0 {
		queue = fmt.Sprintf("tbf rate %dbps burst 256kb latency 100ms", l.link)
	}
	if _, err := shell("ip link set lo up mtu 1500 && tc qdisc replace dev lo root " + queue); err != nil {
		return "", err
	}
	switch {
	case l.memory > 0:
		return meter.LimitMemory(l.memory)
	case l.disk > 0:
		device, err := shell(`lsblk -nrso MAJ:MIN "$(findmnt -nvo SOURCE -T "${TMPDIR:-/tmp}")" | tail -1`)
		if err != nil {
			return "", err
		}
		return meter.NewCgroup("blkio", map[string]string{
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
