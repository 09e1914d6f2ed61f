package repair

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Sought remembers the missing blocks that were looked for in the backup. The zero value has none.
type Sought struct {
	blocks     map[uint64]*missingBlocks // by container
	version    uint64                    // of the missingIndex
	containers uint64                    // without any replica, or with too few shards
}

// add adds the missing blocks of a container, and reports whether any is new.
func (s *Sought) add(container uint64, missing *missingBlocks) bool {
	old := cmp.Or(s.blocks[container], &missingBlocks{})
	locals := slices.Concat(old.locals, missing.locals)
	slices.Sort(locals)
	both := &missingBlocks{all: old.all || missing.all, locals: slices.Compact(locals)}
	s.blocks[container] = both
	return both.all != old.all || len(both.locals) > len(old.locals)
}

// FetchMissing schedules one repair of each container with missing blocks that are not in sought, using a backup as an
// additional source, and adds the blocks to sought. The call is cheap while nothing changes.
func (m *Manager) FetchMissing(backup *commonpb.Node, sought *Sought) error {
	// Two figures show a new loss: the version of the index of missing blocks, and the number of lost containers.
	version := m.missing.version()
	lostContainers := m.Status().ByHealth[string(evaluation.Missing)]
	if sought.blocks == nil {
		sought.blocks = map[uint64]*missingBlocks{}
	} else if version == sought.version && lostContainers == sought.containers {
		return nil // nothing was lost since the last call
	}
	missing, err := m.findMissing() // after an error, missing has the blocks that were found so far
	for id, blocks := range missing {
		hasNewBlocks := sought.add(id, blocks)
		if hasNewBlocks {
			m.damage.begin([]uint64{id}, urgentCheck, backup)
		}
	}
	sought.version = version
	sought.containers = lostContainers
	m.RunSoon()
	return err
}
