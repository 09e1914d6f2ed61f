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

func (f *foreignUse) metadataSample() history.DiskUse {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.metadata
}

func (f *foreignUse) setMetadataSample(sample history.DiskUse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.metadata = sample
}

func (s *Server) foreignUseFile() string { return filepath.Join(s.cfg.Dir, "foreign-use") }

// sampleUseByOtherPrograms samples how much space other programs take on the disks of om and of the datanodes. The
// samples accumulate in s.foreignUse, which is then saved for the next start.
func (s *Server) sampleUseByOtherPrograms() {
	s.sampleMetadataDisk()
	s.sampleDatanodeDisks(s.view.Nodes())
	if err := s.foreignUse.Save(s.foreignUseFile()); err != nil {
		s.log.Warn().Err(err).Msg("the space that other programs use is not remembered across a restart")
	}
}

// sampleDatanodeDisks samples the disks of the nodes, and works out how much of them other programs use.
//
// Evicting past versions is irreversible, so om must not evict just because another program fills a disk briefly.
// adjusted is therefore a copy of nodes whose free space (Remaining) includes what other programs have taken recently.
// lastingShare is the fraction of the total capacity that other programs have held for longer.
func (s *Server) sampleDatanodeDisks(nodes []fleet.Status) (adjusted []fleet.Status, lastingShare float64) {
	allNodes := s.view.Nodes() // any of these may share a disk with one of the nodes
	adjusted = slices.Clone(nodes)
	var capacity, availableToStore uint64
	for i, node := range nodes {
		if node.Capacity == 0 { // no disk has been reported
			continue
		}
		adjustedFree, usedByStore := s.sampleDatanodeDisk(node, allNodes)
		adjusted[i].Remaining = max(node.Remaining, adjustedFree) // the adjustment may only add space

		capacity += node.Capacity
		// A datanode keeps a reserve, which it reports as neither free nor used.
		availableToStore += adjustedFree + usedByStore + reserveOf(node)
	}

	// Other programs' files cannot be measured directly. They take whatever the store cannot account for.
	heldByOthers := capacity - min(capacity, availableToStore)
	return adjusted, float64(heldByOthers) / float64(max(capacity, 1))
}

// sampleDatanodeDisk records the current state of one datanode's disk. adjustedFree is the space that would be free if
// other programs gave back what they have taken recently.
func (s *Server) sampleDatanodeDisk(node fleet.Status, allNodes []fleet.Status) (adjustedFree, usedByStore uint64) {
	// Several datanodes may share the disk. The files of all of them count as the store's own.
	sample := diskUseOf(node, allNodes)
	// The first sample of a disk has no predecessor to be compared with, so supply a guess.
	sample.PresumedEarlierSpace = presumedEarlierSpace(node)
	// om's files may be on the same disk, and their growth must not be blamed on another program.
	sample.Metadata = s.foreignUse.metadataSample().Own

	// Note stores the sample, and compares it with earlier ones to see how much other programs have taken.
	takenRecently := s.foreignUse.Note(time.Now(), node.ID, sample)
	return sample.Free + takenRecently, sample.Own
}

// takeDiskBaselineIfEmpty records the state of a datanode's disk if the datanode has no blocks yet. Without this early
// sample, the files that other programs have had on the disk all along would later count as new.
func (s *Server) takeDiskBaselineIfEmpty(id string) {
	if n := s.view.Status(id); usedBy(n) == 0 {
		s.sampleDatanodeDisks([]fleet.Status{n})
	}
}

// diskUseOf returns how much of a datanode's file system is free, and how much the store's own files take. om compares
// such samples over time to notice when another program takes space.
func diskUseOf(node fleet.Status, allNodes []fleet.Status) history.DiskUse {
	use := history.DiskUse{Free: node.Remaining, Own: usedBy(node)}

	// Other datanodes on the same file system belong to the store too.
	for _, neighbour := range fleet.Neighbours(node, allNodes) {
		use.Own += usedBy(neighbour)
		// The neighbour's report may be the newer one. Its latest writes must not count as both used and free.
		if neighbour.Health == fleet.Healthy {
			use.Free = min(use.Free, neighbour.Remaining)
		}
	}
	return use
}

// presumedEarlierSpace guesses how much of a datanode's disk was available to the store before om first looked at it.
//
// If the store has less space than before, om waits a while for the space to come back before it evicts past versions.
// An eviction cannot be undone, so the cautious guess is the highest: the whole disk.
func presumedEarlierSpace(node fleet.Status) uint64 {
	if usedBy(node) == 0 {
		return 0 // an empty datanode has no past versions to protect
	}
	return node.Capacity - reserveOf(node)
}

// reserveOf returns the reserve of a datanode with default settings. om does not know the real ones.
func reserveOf(n fleet.Status) uint64 {
	return diskspace.Disk{Settings: diskspace.Defaults(), Capacity: n.Capacity}.Threshold(diskspace.Reserve)
}

// usedBy returns the bytes of a datanode from the same heartbeat as its free space. Reports of containers come later.
func usedBy(n fleet.Status) (bytes uint64) {
	for _, disk := range n.Disks {
		bytes += disk.Used
	}
	return bytes
}

// sampleMetadataDisk records the current state of om's disk. By comparison with the samples of the last minutes, it
// returns how many bytes other programs have recently taken there.
func (s *Server) sampleMetadataDisk() (takenRecently uint64) {
	_, free, _ := s.space.lastMeasurement()

	// Measuring om's files may wake a sleeping disk, so reuse the last sample unless the free space has really changed.
	sample := s.foreignUse.metadataSample()
	change := max(free, sample.Free) - min(free, sample.Free)
	neverMeasured := sample.Own == 0
	if change > diskspace.Negligible(free) || neverMeasured {
		sample = history.DiskUse{Free: free, Own: s.ownBytes()}
		s.foreignUse.setMetadataSample(sample)
	}

	takenRecently = s.foreignUse.Note(time.Now(), "metadata", sample)
	return takenRecently
}

// ownBytes returns the size of om's files. om's directory may be a whole disk, with files of other programs too.
func (s *Server) ownBytes() (bytes uint64) {
	for _, folder := range []string{"log", "table", "snapshot", "backup"} {
		bytes += dirsize.Of(filepath.Join(s.cfg.Dir, folder))
	}
	return bytes
}
