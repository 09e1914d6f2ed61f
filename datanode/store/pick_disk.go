package store

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ampleSpace is the size of a container with default settings, in bytes.
const ampleSpace = 5 << 30

// pickDisk picks a healthy disk for a new log. It leaves out disks with much less space than others. Of the rest, it
// takes those that write the fewest logs, so that all disks work at the same time. Among these it draws lots.
func (s *Set) pickDisk() (*disk, error) {
	freeOf, err := s.freeSpaces()
	if err != nil {
		return nil, err
	}
	s.picking.Lock()
	defer s.picking.Unlock()
	// A disk needs a quarter of the free space of the emptiest one, but ampleSpace (a whole container) is always
	// enough. The minimum of one byte rules out full disks.
	enough := max(min(slices.Max(freeOf)/4, ampleSpace), 1)
	activeLogs := s.countActiveLogs()
	fewestLogs := math.MaxInt
	var leastBusy []int // indexes of the disks with fewestLogs
	for i, d := range s.disks {
		if freeOf[i] < enough || activeLogs[d] > fewestLogs {
			continue
		}
		if activeLogs[d] < fewestLogs {
			fewestLogs = activeLogs[d]
			leastBusy = nil
		}
		leastBusy = append(leastBusy, i)
	}
	d := s.disks[drawByFreeSpace(leastBusy, freeOf)]
	d.picked = s.opt.Now() // the next call counts the new log, even if that does not exist yet
	return d, nil
}

// pickDiskForTombstone is pickDisk, but falls back to a healthy disk that is too full for a new log. A tombstone is an
// empty file, which fits into the disk's reserve.
func (s *Set) pickDiskForTombstone() (*disk, error) {
	picked, err := s.pickDisk()
	if err == nil {
		return picked, nil
	}
	for _, d := range s.disks {
		if d.isolationErr() == nil {
			return d, nil
		}
	}
	return nil, err
}

// drawByFreeSpace returns one of the candidates, which are indexes into freeOf. The chance of each is in proportion to
// its free bytes.
func drawByFreeSpace(candidates []int, freeOf []uint64) int {
	total := uint64(0)
	for _, i := range candidates {
		total += freeOf[i]
	}
	// Draw one of the free bytes, and find the disk that has it.
	drawn := rand.Uint64N(total)
	for drawn >= freeOf[candidates[0]] {
		drawn -= freeOf[candidates[0]]
		candidates = candidates[1:]
	}
	return candidates[0]
}

// freeSpaces returns the free bytes of each disk, or why none has any.
func (s *Set) freeSpaces() ([]uint64, error) {
	freeOf := make([]uint64, len(s.disks))
	var whyNone error = ozerr.New(ozerr.DiskFull, "no disk has space for a new container")
	for i, d := range s.disks {
		if err := d.isolationErr(); err != nil {
			whyNone = err
			continue
		}
		_, free, err := d.space(askDisk)
		switch err {
		case nil:
			freeOf[i] = free
		case errOldUsage: // the disk answers slowly; with a single free byte it is the last choice
			freeOf[i] = min(free, 1)
		default:
			whyNone = ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
		}
	}
	if slices.Max(freeOf) == 0 {
		return nil, whyNone
	}
	return freeOf, nil
}

// countActiveLogs returns how many log files are being written on each disk. There is one for every open container,
// and one for every container that a repair is creating. The caller holds s.picking.
func (s *Set) countActiveLogs() map[*disk]int {
	counts := map[*disk]int{}
	for _, c := range s.containers() {
		if c.report().State == dnpb.ContainerState_OPEN {
			counts[c.disk]++
		}
	}

	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.building {
		counts[c.disk]++
	}

	// A disk that was just picked for a new log must not look idle merely because that log does not exist yet.
	for _, d := range s.disks {
		if s.opt.Now().Sub(d.picked) < logCreationTime {
			counts[d] = max(counts[d], 1)
		}
	}
	return counts
}

// logCreationTime is how long we allow for a new log to appear on the disk that was picked for it.
const logCreationTime = usageWait
