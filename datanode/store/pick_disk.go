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

// pickDisk picks a healthy disk with enough space for a new log. It prefers the least busy disks, so that writes are
// spread over all disks, and breaks ties at random.
func (s *Set) pickDisk() (*disk, error) {
	freeBytes, err := s.freeSpaces()
	if err != nil {
		return nil, err
	}

	s.picking.Lock()
	defer s.picking.Unlock()
	candidates := s.leastBusyDisks(disksWithEnoughSpace(freeBytes))
	picked := s.disks[drawByFreeSpace(candidates, freeBytes)]
	// Creating the log takes a while. This timestamp makes the disk count as busy in the meantime.
	picked.lastPickedAt = s.opt.Now()
	return picked, nil
}

// disksWithEnoughSpace returns the indexes of the disks that qualify for a new log, given the free bytes of each disk.
// A disk qualifies if a whole container fits on it, or if it has at least a quarter as much space as the emptiest disk.
func disksWithEnoughSpace(freeBytes []uint64) (indexes []int) {
	mostFree := slices.Max(freeBytes)
	for i, free := range freeBytes {
		if free == 0 {
			continue // a full disk never qualifies
		}
		fitsContainer := free >= ampleSpace
		if fitsContainer || free >= mostFree/4 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// leastBusyDisks returns those of the candidates on which the fewest logs are being written. Disks are given as indexes
// into s.disks. The caller holds s.picking.
func (s *Set) leastBusyDisks(candidates []int) (leastBusy []int) {
	activeLogs := s.countActiveLogs()
	fewest := math.MaxInt
	for _, i := range candidates {
		fewest = min(fewest, activeLogs[s.disks[i]])
	}
	for _, i := range candidates {
		if activeLogs[s.disks[i]] == fewest {
			leastBusy = append(leastBusy, i)
		}
	}
	return leastBusy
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

// freeSpaces returns how many bytes each disk offers for a new log, in the order of s.disks. A failed disk offers 0. If
// no disk offers anything, the error says why.
func (s *Set) freeSpaces() ([]uint64, error) {
	freeBytes := make([]uint64, len(s.disks))
	var whyNone error = ozerr.New(ozerr.DiskFull, "no disk has space for a new container")
	for i, d := range s.disks {
		free, err := d.spaceForNewLog()
		if err != nil {
			whyNone = err
			continue
		}
		freeBytes[i] = free
	}
	if slices.Max(freeBytes) == 0 {
		return nil, whyNone
	}
	return freeBytes, nil
}

// spaceForNewLog returns how many free bytes the disk offers for a new log. The more it offers, the more likely it is
// to be picked.
func (d *disk) spaceForNewLog() (uint64, error) {
	if diskFailure := d.isolationErr(); diskFailure != nil {
		return 0, diskFailure
	}

	_, free, err := d.space(askDisk) // bypasses the cache
	if err == errStaleUsage {
		// The disk was too slow to answer, so it should be the last resort. An offer of 0 would rule it out altogether.
		const smallestOffer = 1
		return min(free, smallestOffer), nil
	}
	if err != nil {
		return 0, ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	return free, nil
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
		if s.opt.Now().Sub(d.lastPickedAt) < logCreationTime {
			counts[d] = max(counts[d], 1)
		}
	}
	return counts
}

// logCreationTime is how long we allow for a new log to appear on the disk that was picked for it.
const logCreationTime = usageWait
