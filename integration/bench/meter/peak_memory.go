package meter

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Memory returns the anonymous memory of the processes and of all their descendants in MiB.
func Memory(roots ...int) int64 {
	return anonymousPages(ProcessTree(roots...)) * int64(os.Getpagesize()) >> 20
}

// WatchMemory samples the memory of the processes and of all their descendants until stop is called, which returns the
// largest sum in MiB. Mapped files do not count, because the kernel can drop their pages.
func WatchMemory(roots ...int) (stop func() int64) {
	return watchMemory(func() []int { return ProcessTree(roots...) })
}

// WatchMemory is like the function WatchMemory, for whichever processes are in the group.
func (g Cgroup) WatchMemory() (stop func() int64) {
	return watchMemory(func() []int { return readPIDs(filepath.Join(string(g), "cgroup.procs")) })
}

func watchMemory(processes func() []int) (stop func() int64) {
	var peak int64
	stopSampling := ticks.Start(20*time.Millisecond, func(time.Time) {
		peak = max(peak, anonymousPages(processes()))
	})
	return func() int64 {
		stopSampling()
		return max(peak, anonymousPages(processes())) * int64(os.Getpagesize()) >> 20
	}
}

func anonymousPages(pids []int) (pages int64) {
	for _, pid := range pids {
		var size, resident, shared int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // a process that has ended counts as 0
		_, _ = fmt.Sscan(string(text), &size, &resident, &shared)
		pages += resident - shared
	}
	return pages
}
