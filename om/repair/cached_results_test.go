package repair

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// audit is the catalog of the simulations. It assesses all containers just before each round assesses those that have
// changed, to show that both give the same.
type audit struct {
	*cluster
	m      *Manager
	rows   *map[uint64]*ompb.ContainerInfo
	within func() error // if set, it is called within each round
	skip   bool         // do not assess and compare, which takes most of a simulation's time

	seen map[uint64]*ompb.ContainerInfo
	cfg  Config
	full *assessment
}

func (a *audit) changedContainers(uint64) (ids map[uint64]bool, _ uint64, err error) {
	ids, rows := map[uint64]bool{}, *a.rows
	for _, id := range slices.AppendSeq(slices.Collect(maps.Keys(a.seen)), maps.Keys(rows)) {
		if !proto.Equal(a.seen[id], rows[id]) {
			ids[id] = true
		}
	}
	if a.seen == nil || a.cfg != *a.m.cfg { // only tests change settings within a term
		ids, a.seen, a.cfg = nil, map[uint64]*ompb.ContainerInfo{}, *a.m.cfg
	}
	maps.DeleteFunc(a.seen, func(id uint64, _ *ompb.ContainerInfo) bool { return rows[id] == nil })
	for id, info := range rows {
		if ids == nil || ids[id] {
			a.seen[id] = proto.CloneOf(info)
		}
	}
	if a.within != nil {
		return ids, 0, a.within()
	}
	if a.skip {
		return ids, 0, nil
	}
	a.full, err = a.m.survey(a.m.now(), nil).assess(false)
	for _, id := range a.m.view.Held() {
		if rows[id] == nil && !slices.Contains(a.retired, id) {
			a.full.unknown++
		}
	}
	return ids, 0, err
}

// compare checks the assessment of the round that has just ended.
func (a *audit) compare(t interface{ Fatalf(string, ...any) }) {
	if a.skip {
		return
	}
	got, want := a.m.lastAssessment.Load(), a.full
	if !proto.Equal(got.ReplicationReport, want.ReplicationReport) {
		t.Fatalf("the round has the report\n%v\nbut all containers give\n%v",
			got.ReplicationReport, want.ReplicationReport)
	}
	if got.summary() != want.summary() {
		t.Fatalf("the round has the summary\n%v\nbut all containers give\n%v", got.summary(), want.summary())
	}
}

// summary returns all of an assessment but its report and its offers.
func (a *assessment) summary() string {
	var work []string
	for _, f := range a.work {
		work = append(work, fmt.Sprint(f.Container.Info.Id, f.Verdict, a.toCheck[f.Container.Info.Id]))
	}
	slices.Sort(work)
	positive := func(m map[string]int) map[string]int {
		m = maps.Clone(m)
		maps.DeleteFunc(m, func(_ string, n int) bool { return n == 0 })
		return m
	}
	return fmt.Sprintln(positive(a.containersByNode), positive(a.neededByNode), a.damagedCopies, a.unknown, a.suspectSince, a.surplusSince, a.blocksMaintenance,
		a.unconfirmed, a.postponedChecks, a.dueChecks, a.toFence, a.toForget, slices.Sorted(slices.Values(a.needBucketLookup)), work)
}

// TestRoundsAgreeWithFullAssessments leaves time between random changes, so that they meet clean containers.
func TestRoundsAgreeWithFullAssessments(t *testing.T) {
	testenv.Long(t)
	for seed := range testenv.Seeds(t, 12) {
		c := newCluster(t, []string{"aaaaaa", "aabbccdd", "abcdefg"}[seed%3], seed)
		c.cfg.EncodeAfter, c.cfg.FenceAfter, c.cfg.CheckInterval = 0, 10*time.Minute, 15*time.Minute
		c.cfg.EncodeMinSize, c.flaky = 0, seed%2 == 0
		for range 4 {
			c.write("THREE")
		}
		cached := 0
		for range 25 {
			c.changeSomething()
			c.pass(time.Duration(1+c.rand.IntN(60)) * simTick)
			cached += len(cmp.Or(c.repl.resultCache, &resultCache{}).results)
		}
		if cached == 0 {
			t.Errorf("seed %d: no container has ever been clean", seed)
		}
	}
}

func (c *cluster) changeSomething() {
	id := 1 + c.rand.Uint64N(uint64(len(c.listed)))
	switch c.rand.IntN(16) {
	case 0:
		c.write("THREE")
	case 1:
		c.free(id, blockSet(c.rand.Uint64()))
	case 2:
		c.repl.ReportIncomplete(id)
	case 3:
		c.choices[2] = schemeSetting{"THREE", []string{rs22, "none"}[c.rand.IntN(2)]}
	case 4:
		c.inside[id] = []uint64{1 + c.rand.Uint64N(2)}
	case 5:
		c.disks[c.rand.IntN(len(c.disks))].replicas[1000+id] = &replica{blocks: 2}
	case 6:
		_ = c.repl.startBalancer(&ompb.Balancer{Threshold: 0.001}) // it may be running
	case 7:
		c.addDisk("z")
	default:
		c.disturb()
	}
}

// TestARoundReadsOnlyWhatHasChanged uses the real tables, and full reports that say nothing new.
func TestARoundReadsOnlyWhatHasChanged(t *testing.T) {
	testenv.Medium(t)
	f := newSimulatedFleet(t, 5, 200, ompb.Scheme{})
	read, all, one := 0, f.loadContainers, f.loadContainer
	f.loadContainers = func(add func(*ompb.ContainerInfo, func() bool)) error { read += 200; return all(add) }
	f.loadContainer = func(id uint64, add func(*ompb.ContainerInfo, func() bool)) error { read++; return one(id, add) }
	expect := func(when string, want int) {
		t.Helper()
		read = 0
		f.runRound(t, 0)
		if read != want {
			t.Errorf("%s: read %d containers, want %d", when, read, want)
		}
	}
	expect("at first", 200)
	for _, hb := range f.beats {
		f.view.Heartbeat(proto.CloneOf(hb))
	}
	expect("without changes", 0)
	hb := proto.CloneOf(f.beats[0])
	hb.Containers[0].DiskBytes++
	f.view.Heartbeat(hb)
	expect("after a report", 1)
	expect("after that", 0)
	r := hb.Containers[0]
	if _, err := f.propose(t.Context(), ompb.New(&ompb.SetContainerState{Container: r.Id, State: dnpb.ContainerState_UNHEALTHY})); err != nil {
		t.Fatal(err)
	}
	expect("after a change of its row", 1)
	read = 0
	for range 4 {
		f.runRound(t, maxCacheAge/4)
	}
	if read < 200 || read > 220 {
		t.Errorf("read %v of 200 containers within the maximum age of a cached result, want 200 to 220", read)
	}
}
