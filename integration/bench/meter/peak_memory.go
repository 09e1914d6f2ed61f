package meter

import (
	"fmt"
	"os"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// WatchMemory samples the memory of the processes and of all their descendants until stop is called, which returns the
// largest sum in MiB. Mapped files do not count, because the kernel can drop their pages.
func WatchMemory(roots ...int) (stop func() int64) {
	var peak int64
	stopSampling := ticks.Start(20*time.Millisecond, func(time.Time) { peak = max(peak, anonymousPages(roots)) })
	return func() int64 {
		stopSampling()
		return max(peak, anonymousPages(roots)) * int64(os.Getpagesize()) >> 20
	}
}

func anonymousPages(roots []int) (pages int64) {
	for _, pid := range ProcessTree(roots...) {
		var size, resident, shared int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // a process that has ended counts as 0
		_, _ = fmt.Sscan(string(text), &size, &resident, &shared)
		pages += resident - shared
	}
	return pages
}
