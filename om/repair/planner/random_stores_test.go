package planner_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestRandomStores checks the promises about space in docs/reference/promises.md. The figures in this file are those of
// that page. store.round and store.settle check that work ends, and that it does not end uploads unless it is urgent.
func TestRandomStores(t *testing.T) {
	testenv.Medium(t)
	seed := testenv.Seed(t)
	for i := range testenv.Cases(1000) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			s := newRandomStore(t, rand.New(rand.NewPCG(seed, uint64(i))))
			for range s.random.IntN(4) {
				s.randomEvent()
			}
			s.checkWarningAndFigure()
			s.checkAbsenceEvictsNothing()
		})
	}
}

// newRandomStore returns 1 to 12 disks on 1 to 5 machines, with sizes up to 1:10, of which 30 to 95 % are used.
func newRandomStore(t *testing.T, random *rand.Rand) *store {
	s := &store{T: t, random: random, balances: random.IntN(2) == 0}
	s.scheme = []string{ompb.SchemeAuto, ompb.SchemeAuto, ompb.SchemeNone}[random.IntN(3)]
	disks := 1 + random.IntN(12)
	machines := 1
	if disks >= 3 && random.IntN(2) == 0 {
		machines = 3 + random.IntN(min(disks, 5)-2)
	} else if disks >= 2 && random.IntN(8) == 0 {
		machines = 2
	}
	smallest := []uint64{1 << 30, 20 << 30, 200 << 30}[random.IntN(3)]
	spread := []float64{0, 0, 1, 9}[random.IntN(4)]
	for i := range disks {
		machine := i
		if i >= machines {
			machine = random.IntN(machines)
		}
		s.add(string(rune('a'+machine)), uint64(float64(smallest)*(1+spread*random.Float64()*random.Float64())))
	}
	s.uploadShare(0.3 + 0.65*random.Float64())
	return s
}

// uploadShare uploads a share of what fits.
func (s *store) uploadShare(share float64) {
	s.note("# upload %.2f", share)
	wanted := uint64(share * float64(s.usable().Free))
	uploaded := uint64(0)
	counted := len(s.containers)
	s.upload(func() bool {
		for ; counted < len(s.containers); counted++ {
			uploaded += s.containers[counted].bytes
		}
		return uploaded >= wanted
	})
}

func (s *store) randomEvent() {
	working := slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool { return !d.takesData() })
	d := working[s.random.IntN(len(working))]
	isLastCopy := func(c *container) bool { return slices.Contains(c.nodes, d.id) && s.spare(c) < 1 }
	mayGo := len(working) > 2 && !slices.ContainsFunc(s.containers, isLastCopy)
	s.settle()
	wasComplete := len(s.incomplete()) == 0 && !slices.ContainsFunc(s.containers, s.dependsOnOneMachine)
	switch event := s.random.IntN(7); {
	case event == 0 || len(s.disks) == 1:
		s.uploadShare(s.random.Float64())
	case event == 1:
		s.add(d.machine, d.capacity<<s.random.IntN(2))
	case event == 2 && mayGo:
		s.run("kill", d.id)
	case event == 3 && mayGo:
		s.run("remove", d.id)
	case event == 4 && mayGo: // while the balancer is still at work
		s.add(d.machine, d.capacity<<s.random.IntN(2))
		s.run("balance", "")
		s.run("round", "")
		s.run("remove", d.id)
		if s.random.IntN(2) == 0 && !slices.ContainsFunc(s.containers, isLastCopy) {
			s.run("kill", d.id)
		}
	case event == 5 && mayGo:
		s.run("kill", d.id)
		s.uploadShare(s.random.Float64())
		s.run("revive", d.id)
		s.settle()
		isLarger := func(other *disk) bool { return other.capacity > d.capacity }
		isLargestOfMirror := len(s.disks) == 3 && !slices.ContainsFunc(s.disks, isLarger)
		if wasComplete && isLargestOfMirror && len(s.incomplete()) > 0 {
			s.fail("a disk of a mirror has returned, and has not got the copies that the others have space for")
		}
	default:
		s.add(d.machine, d.capacity<<s.random.IntN(2))
		s.run("remove", d.id)
		if mayGo && s.random.IntN(2) == 0 {
			s.run("kill", d.id)
		}
		s.settle()
		if wasComplete && len(s.incomplete()) > 0 {
			s.fail("the replacement of a disk by one that is at least as large has not finished")
		}
	}
	s.settle()
	s.checkUnfinishedWork()
}

// checkAbsenceEvictsNothing lets a disk or a machine leave and return, with a round of repairs in between. A history
// must not have to shrink more than before.
func (s *store) checkAbsenceEvictsNothing() {
	var absences history.Absences
	historyBytes := s.random.Uint64N(s.objectBytes() + 1)
	evicted := func() uint64 {
		anyIsAbsent := slices.ContainsFunc(s.disks, func(d *disk) bool {
			status := d.status()
			status.Health = fleet.Healthy
			if d.dead {
				status.Health = fleet.Dead
			}
			return status.LacksDisk(d.state)
		})
		usable := s.usable()
		space := history.Space{Free: usable.Free,
			Capacity: usable.Capacity}
		space.BeforeAbsence = absences.Note(time.Now(), space, anyIsAbsent)
		return max(space.ExcessBytes(historyBytes), historyBytes-min(historyBytes, space.StoreBudget()))
	}
	before := evicted()
	chosen := s.disks[s.random.IntN(len(s.disks))]
	wholeMachine := s.random.IntN(2) == 0
	leaving := slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool {
		leaves := d == chosen || (wholeMachine && d.machine == chosen.machine)
		return d.dead || !leaves
	})
	for _, event := range []string{"kill", "revive"} {
		for _, d := range leaving {
			s.run(event, d.id)
		}
		if event == "kill" && len(leaving) > 0 {
			s.run("round", "")
		}
		if now := evicted(); now > before {
			s.fail("%d MiB of history are evicted, instead of %d", now>>20, before>>20)
		}
	}
}

// incomplete returns the containers that lack a replica or a shard for which there is a disk, full or not. The data of
// an absent machine are not rebuilt on machines that hold them already.
func (s *store) incomplete() (list []*container) {
	for _, c := range s.containers {
		if !s.isComplete(c) && len(s.targetsFor(c)) >= s.missing(c) {
			list = append(list, c)
		}
	}
	return list
}

func (s *store) missing(c *container) int {
	missing := cmp.Or(c.scheme.Shards(), s.policy(nil).Replicas)
	for _, id := range c.nodes {
		if s.disk(id).takesData() {
			missing--
		}
	}
	return missing
}

// targetsFor returns the disks that can take a missing replica or shard of a container.
func (s *store) targetsFor(c *container) []*disk {
	holds := map[string]bool{}
	awaitsMachine := false
	for _, id := range c.nodes {
		member := s.disk(id)
		holds[member.machine] = true
		isUp := slices.ContainsFunc(s.disks, func(d *disk) bool { return d.machine == member.machine && !d.dead })
		awaitsMachine = awaitsMachine || (!isUp && member.state == ompb.InService)
	}
	return slices.DeleteFunc(slices.Clone(s.disks), func(d *disk) bool {
		return !d.takesData() || slices.Contains(c.nodes, d.id) || (awaitsMachine && holds[d.machine])
	})
}

// checkUnfinishedWork checks that what fits has finished. For the rest, the disks get what the status says they lack,
// and then the work must finish.
func (s *store) checkUnfinishedWork() {
	unfinished := s.incomplete()
	if len(unfinished) == 0 {
		return
	}
	// A removal fits or not as a whole, and this test cannot tell whether a conversion to fewer shards fits.
	awaitsConversion := slices.ContainsFunc(s.containers, func(c *container) bool {
		return s.isLeaving(c) && len(s.targetsFor(c)) < s.missing(c)
	})
	if !awaitsConversion && s.fitEasily(unfinished) {
		s.fail("work that fits has not finished")
	}
	if s.random.IntN(2) == 0 {
		if len(s.forecast.Shortfalls) == 0 {
			s.fail("work waits, and no disk is named")
		}
		return // the next event meets a store with unfinished work
	}
	for range 5 { // a larger disk keeps more in reserve, and attracts other copies
		for _, short := range s.forecast.Shortfalls {
			s.run("grow", fmt.Sprint(short.Node, " ", short.Bytes*3/2>>20+1))
		}
		s.settle()
	}
	if len(s.incomplete()) > 0 {
		s.fail("work still waits, although the named disks have got the missing bytes")
	}
}

// fitEasily looks for a way to complete the containers after which each disk that gets data has a third free, or a
// sixth if an operator has asked for all of the work.
func (s *store) fitEasily(containers []*container) bool {
	divisor := uint64(6)
	for _, c := range containers {
		if !s.isLeaving(c) {
			divisor = 3
		}
	}
	spare := map[*disk]int64{}
	for _, d := range s.disks {
		spare[d] = int64(d.free()) - int64(d.capacity/divisor)
	}
	for _, c := range containers {
		targets := slices.DeleteFunc(s.targetsFor(c), func(d *disk) bool { return s.wouldDependOn(c, d.machine) })
		if len(targets) < s.missing(c) {
			return false
		}
		slices.SortStableFunc(targets, func(a, b *disk) int { return cmp.Compare(spare[b], spare[a]) })
		for _, d := range targets[:s.missing(c)] {
			if spare[d] -= int64(c.size(c.scheme)); spare[d] < 0 {
				return false
			}
		}
	}
	return true
}

// isLeaving reports whether an operator is removing a disk of the container.
func (s *store) isLeaving(c *container) bool {
	return slices.ContainsFunc(c.nodes, func(id string) bool { return s.disk(id).state != ompb.InService })
}

// wouldDependOn reports whether a container in a cluster would be lost with a machine, if the machine got all that the
// container lacks. Such a way to complete the container does not count.
func (s *store) wouldDependOn(c *container, machine string) bool {
	elsewhere := 0
	for _, id := range c.nodes {
		if d := s.disk(id); d.takesData() && d.machine != machine {
			elsewhere++
		}
	}
	isCluster := slices.ContainsFunc(s.disks, func(d *disk) bool { return d.takesData() && d.machine != machine })
	return isCluster && elsewhere < max(int(c.scheme.Data), 1)
}

// checkWarningAndFigure fills the store, and compares what the status has said on the way with what has really fitted.
func (s *store) checkWarningAndFigure() {
	whole := s.emptied().whatFits()
	type state struct {
		store    *store
		uploaded uint64
	}
	var states []state
	var uploaded uint64
	filled := s.withoutContainers()
	filled.upload(func() bool {
		if n := len(filled.containers); n > 0 {
			uploaded += filled.containers[n-1].bytes
		}
		states = append(states, state{filled.withoutContainers(), uploaded})
		return false
	})
	lastWithATenth := states[0]
	for _, earlier := range states {
		if uploaded-earlier.uploaded >= whole/10 {
			lastWithATenth = earlier
		}
	}
	for _, at := range []state{states[0], lastWithATenth} {
		at.store.checkFigure(uploaded-at.uploaded, whole)
	}
	if stated := lastWithATenth.store.usable(); whole > 0 && !stated.NearFull() {
		// This filling may have been an unlucky one, see checkFigure. Then the next container must leave a tenth.
		if left := lastWithATenth.store.whatFitsOnAverage(); left < whole/10+oneContainer(whole) {
			s.fail("no warning with %d MiB of %d left: %+v", left>>20, whole>>20, stated)
		}
	}
}

// checkFigure compares the stated space with what has fitted. The disks of replicas are chosen partly by chance, so one
// filling can differ from the next. No figure can foresee that, so it is then compared with the average.
func (s *store) checkFigure(fitted, whole uint64) {
	stated := s.usable().Free
	isClose := func(real uint64) bool {
		return max(stated, real)-min(stated, real) <= max(real/10, oneContainer(whole))
	}
	if isClose(fitted) {
		return
	}
	if average := s.whatFitsOnAverage(); !isClose(average) {
		s.fail("the status has stated %d MiB, and %d MiB fit, of %d", stated>>20, average>>20, whole>>20)
	}
}

// oneContainer returns about how much of a store's usable space one container takes at most. No figure is more exact.
func oneContainer(whole uint64) uint64 { return whole / 50 }

// withoutContainers returns a store whose disks are as full as those of s.
func (s *store) withoutContainers() *store {
	same := &store{T: s.T, random: s.random, scheme: s.scheme, story: s.story}
	for _, d := range s.disks {
		same.disks = append(same.disks, new(*d))
	}
	return same
}

func (s *store) emptied() *store {
	empty := s.withoutContainers()
	for _, d := range empty.disks {
		d.used = 0
	}
	return empty
}

// whatFits returns how many more bytes of objects can be uploaded, and leaves the store unchanged.
func (s *store) whatFits() uint64 {
	filled := s.withoutContainers()
	filled.upload(func() bool { return false })
	return filled.objectBytes()
}

func (s *store) whatFitsOnAverage() (bytes uint64) {
	const fillings = 32
	for range fillings {
		bytes += s.whatFits()
	}
	return bytes / fillings
}
