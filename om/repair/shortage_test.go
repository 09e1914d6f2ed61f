package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The age of a shortage grows from round to round, although each round ends without an error.
func TestLongestShortage(t *testing.T) {
	testenv.Medium(t)
	f := newSimulatedFleet(t, 3, 10, ompb.Scheme{})
	type visit = func(*ompb.ContainerInfo, func() bool)
	withBlocks := func(each visit) visit {
		return func(info *ompb.ContainerInfo, _ func() bool) { each(info, func() bool { return true }) }
	}
	loadAll, loadOne := f.loadContainers, f.loadContainer
	f.loadContainers = func(each visit) error { return loadAll(withBlocks(each)) }
	f.loadContainer = func(id uint64, each visit) error { return loadOne(id, withBlocks(each)) }
	f.runRound(t, 0)
	if f.LongestShortage() != 0 {
		t.Errorf("with all datanodes: %v", f.LongestShortage())
	}
	all := f.beats
	f.beats = all[1:]
	for range 3 {
		f.runRound(t, time.Hour)
	}
	if got := f.LongestShortage(); got != 2*time.Hour {
		t.Errorf("two hours after the first round without a datanode: %v", got)
	}
	f.beats = all
	f.reportAll(t, ompb.Scheme{})
	f.runRound(t, time.Second)
	if f.LongestShortage() != 0 {
		t.Errorf("after its return: %v", f.LongestShortage())
	}
}
