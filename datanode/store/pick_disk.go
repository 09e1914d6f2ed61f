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

// pickDisk picks a healthy disk for a new log: one of those with the fewest logs that are being written, so that all
// disks work at the same time. Among these, the chance is in proportion to the free space. Disks with much less space
// than others are left out.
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
	writing := s.writing()
	fewestLogs := math.MaxInt
	var best []int     // the disks with fewestLogs
	total := uint64(0) // their free bytes
	for i, d := range s.disks {
		if freeOf[i] < enough || writing[d] > fewestLogs {
			continue
		}
		if writing[d] < fewestLogs {
			fewestLogs = writing[d]
			best = nil
			total = 0
		}
		best = append(best, i)
		total += freeOf[i]
	}
	// Draw one of the free bytes, and take the disk that has it.
	at := rand.Uint64N(total)
	for at >= freeOf[best[0]] {
		at -= freeOf[best[0]]
		best = best[1:]
	}
	d := s.disks[best[0]]
	d.picked = s.opt.Now() // the next call counts the new log, even if that does not exist yet
	return d, nil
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

// writing counts for each disk the logs that are open or being built. A disk that was just picked counts as having
// one, because its log may not exist yet. s.picking is held.
func (s *Set) writing() map[*disk]int {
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
	for _, d := range s.disks {
		if s.opt.Now().Sub(d.picked) < usageWait {
			counts[d] = max(counts[d], 1)
		}
	}
	return counts
}
