package meter

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const samplePeriod = 20 * time.Millisecond

// Memory returns the anonymous memory of the processes and of all their descendants in MiB.
func Memory(roots ...int) int64 {
	return anonymousPages(ProcessTree(roots...)) * int64(os.Getpagesize()) >> 20
}

// WatchMemory samples the memory of the processes and of all their descendants until stop is called, which returns the
// largest sum in MiB. Mapped files do not count, because the kernel can drop their pages.
func WatchMemory(roots ...int) (stop func() int64) {
	return watchMemory(samplePeriod, func() []int { return ProcessTree(roots...) })
}

// WatchMemorySparingly is like WatchMemory, for a caller that also measures its own processor time. It samples less
// often, which suits servers, because they return memory slowly.
func WatchMemorySparingly(roots ...int) (stop func() int64) {
	return watchMemory(10*samplePeriod, func() []int { return ProcessTree(roots...) })
}

// WatchMemory is like the function WatchMemory, for whichever processes are in the group.
func (g Cgroup) WatchMemory() (stop func() int64) {
	return watchMemory(samplePeriod, func() []int { return readPIDs(filepath.Join(string(g), "cgroup.procs")) })
}

// WatchChildrenMemory is like WatchMemory, for all descendants of this process. It samples less often, because
// a look at the threads of several programs takes processor time away from them.
func WatchChildrenMemory() (stop func() int64) {
	return watchMemory(10*samplePeriod, func() []int { return ProcessTree(os.Getpid())[1:] })
}

func watchMemory(period time.Duration, processes func() []int) (stop func() int64) {
	var peak int64
	stopSampling := ticks.Start(period, func(time.Time) {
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
