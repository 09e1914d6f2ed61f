package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestFullDiskOrQuotaIsNoDiskFailure(t *testing.T) {
	for cause, want := range map[error]error{syscall.ENOSPC: nil, syscall.EDQUOT: nil, syscall.EIO: syscall.EIO} {
		failingSync := func(string) error { return cause }
		if err := checkWritable(t.TempDir(), failingSync); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", cause, err, want)
		}
	}
}

// om has failed several times. Without room for a rebuild, only the last complete tables can serve reads.
func TestWhereTheTablesGoAfterFailures(t *testing.T) {
	testenv.Medium(t)
	m := newMachine(t, 3, func(o *Options) {
		if err := o.Conf.Set("mini.disk.capacity", "128MB", "test"); err != nil {
			t.Fatal(err)
		}
	})
	p := m.disks().om
	last, found := p.findTablesOfLastRun(t.Context(), p.set.InUse())
	if !found {
		t.Fatal("the running om has no tables")
	}
	failedRebuild := newTablesLocation(p.set.MostFreeSpace(last.disk.Path))
	returnsAfter := func(failed tablesLocation) bool {
		next, err := p.chooseLocation(t.Context(), failed, failuresUntilRebuild+1)
		m.must(err)
		return next == last
	}
	if returnsAfter(failedRebuild) {
		t.Error("om gives up the rebuild although there is room")
	}

	filler := filepath.Join(t.TempDir(), "filler")
	m.must(os.WriteFile(filler, make([]byte, 128<<20), 0o600))
	fill := func(disk *disks.Disk) {
		m.must(os.Link(filler, filepath.Join(disk.Path, "filler")))
		testenv.Eventually(t, "the disk is full", func() bool { return p.headroom(disk) < 0 })
	}
	for _, disk := range p.set.InUse() {
		if disk != last.disk {
			fill(disk)
		}
	}
	fill(last.disk) // last, or the running om would move
	if !returnsAfter(failedRebuild) {
		t.Error("om repeats the rebuild on full disks")
	}
	if returnsAfter(last) {
		t.Error("om keeps tables with which it has failed")
	}
}
