// What other programs have taken of the disks lately. See history.ForeignUse.

package om

import (
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/history"
)

// foreignUse watches the disks of the datanodes and of this om.
type foreignUse struct {
	history.ForeignUse

	mu       sync.Mutex
	metadata history.DiskUse // as last measured
}

func (f *foreignUse) ofMetadataDisk() history.DiskUse {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.metadata
}

func (s *Server) foreignUseFile() string { return filepath.Join(s.cfg.Dir, "foreign-use") }

// watchForeignUse looks at all disks, and saves the result for the next start.
func (s *Server) watchForeignUse() {
	// Both calls record their measurements in s.foreignUse.
	s.takenOfMetadataDisk()
	s.withoutForeignUse(s.view.Nodes())
	if err := s.foreignUse.Save(s.foreignUseFile()); err != nil {
		s.log.Warn().Err(err).Msg("the space that other programs use is not remembered across a restart")
	}
}

// withoutForeignUse tells apart the recent and the lasting use of the disks by other programs. The recent use is added
// to the free space of the returned nodes. foreign is the lasting use, as a part of the capacity between 0 and 1.
// Each call also records the state of the disks, for later calls to compare with.
func (s *Server) withoutForeignUse(nodes []fleet.Status) (_ []fleet.Status, foreign float64) {
	all := s.view.Nodes()
	nodes = slices.Clone(nodes)
	var capacity, ofStore uint64
	for i, n := range nodes {
		if n.Capacity == 0 {
			continue
		}
		use := diskUseOf(n, all)
		use.Metadata = s.foreignUse.ofMetadataDisk().Own
		takenLately := s.foreignUse.Note(time.Now(), n.ID, use)
		free := use.Free + takenLately
		nodes[i].Remaining = max(n.Remaining, free)
		capacity += n.Capacity
		// Whatever is not free, the store's files or the datanode's reserve belongs to other programs.
		ofStore += free + use.Own + reserveOf(n)
	}
	ofOtherPrograms := capacity - min(capacity, ofStore)
	return nodes, float64(ofOtherPrograms) / float64(max(capacity, 1))
}

// noteEmptyDatanode looks at a datanode before it gets its first block. Afterwards, the files that other programs have
// had on its disk all along would count as new.
func (s *Server) noteEmptyDatanode(id string) {
	if n := s.view.Status(id); usedBy(n) == 0 {
		s.withoutForeignUse([]fleet.Status{n})
	}
}

// diskUseOf returns the state of a datanode's file system, which other datanodes may use too.
func diskUseOf(n fleet.Status, all []fleet.Status) history.DiskUse {
	use := history.DiskUse{Free: n.Remaining, Own: usedBy(n)}
	for _, other := range fleet.Neighbours(n, all) {
		use.Own += usedBy(other)
		// The neighbour's report may be newer than that of n. What it has written since is in Own, and must not count
		// as free too.
		if other.Health == fleet.Healthy {
			use.Free = min(use.Free, other.Remaining)
		}
	}
	// Without an earlier measurement, the store is presumed to have had the whole disk, so that space taken by another
	// program is noticed and costs no history. An empty datanode has no history to lose.
	if usedBy(n) > 0 {
		use.Presumed = n.Capacity - reserveOf(n)
	}
	return use
}

// reserveOf returns the reserve of a datanode with default settings. om does not know the real ones.
func reserveOf(n fleet.Status) uint64 {
	return diskspace.Disk{Settings: diskspace.Defaults(), Capacity: n.Capacity}.FreeAt(diskspace.Reserve)
}

// usedBy returns the bytes of a datanode from the same heartbeat as its free space. Reports of containers come later.
func usedBy(n fleet.Status) (bytes uint64) {
	for _, disk := range n.Disks {
		bytes += disk.Used
	}
	return bytes
}

// takenOfMetadataDisk returns the bytes of om's disk that something else has taken lately.
func (s *Server) takenOfMetadataDisk() uint64 {
	_, free, _ := s.space.figures()
	f := &s.foreignUse
	use := f.ofMetadataDisk() // the last measurement
	// Measuring om's files may wake the disk, so that is done only after a considerable change.
	change := max(free, use.Free) - min(free, use.Free)
	neverMeasured := use.Own == 0
	if change > diskspace.Negligible(free) || neverMeasured {
		use = history.DiskUse{Free: free, Own: s.ownBytes()}
		f.mu.Lock()
		f.metadata = use
		f.mu.Unlock()
	}
	// Note records the measurement, and compares it with the earlier ones.
	return f.Note(time.Now(), "metadata", use)
}

// ownBytes returns the size of om's files. om's directory may be a whole disk, with files of other programs too.
func (s *Server) ownBytes() (bytes uint64) {
	for _, folder := range []string{"log", "table", "snapshot", "backup"} {
		bytes += dirsize.Of(filepath.Join(s.cfg.Dir, folder))
	}
	return bytes
}
