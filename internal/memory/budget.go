// Package memory finds out how much memory a server may use, and divides that budget. Every buffer, cache and queue
// that can grow with the load takes its size from here. docs/internals/overload.md explains the design.
package memory

import (
	"cmp"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/procfs"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// Setting is the name of the setting that overrides the budget.
const Setting = "mini.memory"

// Budget is how many bytes of memory a server may use.
type Budget int64

// Ample is the budget of a server without a configuration, or on a machine whose memory is unknown.
const Ample Budget = 2 << 30

// FromConf returns the configured budget. The default is three quarters of the container's limit, or half of the
// machine's memory if there is no such limit. The rest is left for the program's code, sockets and the page cache.
func FromConf(c *conf.Config) Budget {
	if n := c.Size(Setting); n > 0 {
		return Budget(n)
	}
	machine, err := memlimit.FromSystem()
	if err != nil {
		return Ample // a fixed budget, because the machine's memory is unknown
	}
	cgroup, err := memlimit.FromCgroup()
	if err != nil {
		cgroup = machine // no container limit
	}
	return defaultBudget(machine, cgroup, procfs.DefaultMountPoint)
}

// defaultBudget returns the budget for the bytes of the machine and the cgroup's limit, and for the folder /proc.
//
// An LXC container cannot see the cgroup that limits it, and the kernel tells it the memory of the host. Only meminfo
// shows the limit.
func defaultBudget(machine, cgroup uint64, proc string) Budget {
	limit := min(cgroup, cmp.Or(memTotal(proc), machine))
	if limit < machine {
		return Budget(limit / 4 * 3)
	}
	return Budget(machine / 2)
}

// memTotal returns the bytes of memory according to meminfo in the folder proc, or 0 if that is unknown.
func memTotal(proc string) uint64 {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return 0
	}
	info, err := fs.Meminfo()
	if err != nil || info.MemTotalBytes == nil {
		return 0
	}
	return *info.MemTotalBytes
}

// part returns the budget divided by divisor, within two limits in bytes.
func (b Budget) part(divisor, least, most int64) int64 {
	return min(max(int64(b)/divisor, least), most)
}
