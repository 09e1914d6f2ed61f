package daemon

import (
	"os"
	"runtime"
)

// spareProcs is the number of threads that can wait for disks while all processors stay busy:
// fdatasync and pwrite of the log and of a container.
const spareProcs = 4

// SpareProcs raises GOMAXPROCS above the number of processors. A thread in a disk call keeps its
// scheduler slot until the runtime's monitor takes it back, which takes about as long as an
// fdatasync. With one slot for each processor, processors would be idle in the meantime.
// GOMAXPROCS in the environment takes precedence. Call SpareProcs once, from main.
func SpareProcs() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareProcs)
	}
}
