package store

import (
	"math/rand/v2"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ampleRoom is the size of a container with default settings, in bytes.
const ampleRoom = 5 << 30

// pickDisk picks a healthy disk for a new log: one of those with the fewest logs that are being written, so that all
// disks work at the same time. Among these, the chance is in proportion to the free space. Disks with much less room
// than others are left out.
func (s *Set) pickDisk() (*disk, error) {
	rooms, err := s.rooms()
	if err != nil {
		return nil, err
	}
	s.picking.Lock()
	defer s.picking.Unlock()
	enough := max(min(slices.Max(rooms)/4, ampleRoom), 1)
	writing := s.writing()
	var best []int
	total := uint64(0)
	for i, d := range s.disks {
		switch {
		case rooms[i] < enough || (len(best) > 0 && writing[d] > writing[s.disks[best[0]]]):
			continue
		case len(best) > 0 && writing[d] < writing[s.disks[best[0]]]:
			best = nil
			total = 0
		}
		best = append(best, i)
		total = total + rooms[i]
	}
	for at := rand.Uint64N(total); at >= rooms[best[0]]; best = best[1:] {
		at -= rooms[best[0]]
	}
	d := s.disks[best[0]]
	d.picked = s.opt.Now()
	return d, nil
}

// rooms returns the free bytes of each disk, or why none has any.
func (s *Set) rooms() ([]uint64, error) {
	rooms := make([]uint64, len(s.disks))
	var last error = ozerr.New(ozerr.DiskFull, "no disk has room for a new container")
	for i, d := range s.disks {
		if err := d.usable(); err != nil {
			last = err
		} else if _, room, err := d.space(true); err == nil {
			rooms[i] = room
		} else if err == errOldUsage {
			rooms[i] = min(room, 1) // the last choice
		} else {
			last = ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
		}
	}
	if slices.Max(rooms) == 0 {
		return nil, last
	}
	return rooms, nil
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
