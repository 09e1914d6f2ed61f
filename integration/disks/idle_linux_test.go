package disks

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var idleFor = flag.Duration("idle.for", 0, "how long TestIdleDisks measures; without it, the test is skipped")

// TestIdleDisks measures what a store on four disks costs while nobody uses it. It fails if a disk is accessed.
func TestIdleDisks(t *testing.T) {
	testenv.Long(t)
	if *idleFor == 0 {
		t.Skip("a benchmark; needs -idle.for")
	}
	if harness.InOwnMounts(t) {
		return
	}
	dir := t.TempDir()
	var disks []*harness.PowerDisk
	for i := range 4 {
		disks = append(disks, harness.MountPowerDisk(t, fmt.Sprintf("%s/disk%d", dir, i+1)))
	}
	s := harness.StartServer(t, dir+"/disk{1...4}/store")
	s3 := s3raw.New(s.Endpoint)
	s3.MustPut(t, "/bucket", nil)
	s3.MustPut(t, "/bucket/key", make([]byte, 1<<20))
	time.Sleep(3 * time.Minute) // for om's checkpoint and the backup of the metadata
	measure := func() (used time.Duration, memory, sectors int64) {
		user, system, err := meter.ProcessorTime(s.Server.PID())
		check(t, err)
		for _, pid := range meter.ProcessTree(s.Server.PID()) {
			resident, err := meter.ResidentMemory(pid)
			check(t, err)
			memory += resident
		}
		for _, d := range disks {
			sectors += sectorsOf(t, d.Dir())
		}
		return user + system, memory, sectors
	}
	usedBefore, _, before := measure()
	time.Sleep(*idleFor)
	used, memory, after := measure()
	t.Logf("%.2f %% of a core, %d MB", 100*(used-usedBefore).Seconds()/idleFor.Seconds(), memory/1e6)
	if after != before {
		t.Errorf("%d sectors were read or written", after-before)
	}
}

// sectorsOf syncs the file system of dir, and returns how many sectors its device has read and written.
func sectorsOf(t *testing.T, dir string) int64 {
	f, err := os.Open(dir)
	check(t, err)
	defer f.Close()
	var st unix.Stat_t
	check(t, unix.Fstat(int(f.Fd()), &st))
	check(t, unix.Syncfs(int(f.Fd())))
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(st.Dev), unix.Minor(st.Dev)))
	check(t, err)
	var read, written int64 // sectors, because a sync without data counts as a write
	fields := strings.Fields(string(text))
	_, err = fmt.Sscan(fields[2]+" "+fields[6], &read, &written)
	check(t, err)
	return read + written
}
