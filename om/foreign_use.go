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

func (s *Server) foreignUseFile() string { return filepath.Join(s.cfg.Dir, "foreign-use") }

// watchForeignUse looks at all disks, and saves the result for the next start.
func (s *Server) watchForeignUse() {
	s.withoutForeignUse(s.view.Nodes())
	s.takenOfMetadataDisk()
	if err := s.foreignUse.Save(s.foreignUseFile()); err != nil {
		s.log.Warn().Err(err).Msg("the space that other programs use is not remembered across a restart")
	}
}

// withoutForeignUse returns the nodes as they would be if other programs had not taken space lately.
func (s *Server) withoutForeignUse(nodes []fleet.Status) []fleet.Status {
	all := s.view.Nodes()
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		if n.Capacity > 0 {
			use := diskUseOf(n, all)
			nodes[i].Remaining = max(n.Remaining, use.Free+s.foreignUse.Note(time.Now(), n.ID, use))
		}
	}
	return nodes
}

// diskUseOf returns the state of a datanode's file system, which other datanodes may use too.
func diskUseOf(n fleet.Status, all []fleet.Status) history.DiskUse {
	use := history.DiskUse{Free: n.Remaining, Own: usedBy(n)}
	for _, other := range fleet.Neighbours(n, all) {
		use.Own += usedBy(other)
		if other.Health == fleet.Healthy { // its report may be newer, and then its new bytes must not count twice
			use.Free = min(use.Free, other.Remaining)
		}
	}
	if usedBy(n) > 0 { // an empty datanode has no history to lose
		disk := diskspace.Disk{Settings: diskspace.Defaults(), Capacity: n.Capacity}
		use.Presumed = n.Capacity - disk.FreeAt(diskspace.Reserve)
	}
	return use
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
	f.mu.Lock()
	use := f.metadata
	f.mu.Unlock()
	// Measuring om's files may wake the disk, so that is done only after a considerable change.
	if max(free, use.Free)-min(free, use.Free) > diskspace.Negligible(free) || use.Own == 0 {
		use = history.DiskUse{Free: free, Own: s.ownBytes()}
		f.mu.Lock()
		f.metadata = use
		f.mu.Unlock()
	}
	return f.Note(time.Now(), "metadata", use)
}

// ownBytes returns the size of om's files. om's directory may be a whole disk, with files of other programs too.
func (s *Server) ownBytes() (bytes uint64) {
	for _, folder := range []string{"log", "table", "snapshot", "backup"} {
		bytes += dirsize.Of(filepath.Join(s.cfg.Dir, folder))
	}
	return bytes
}
