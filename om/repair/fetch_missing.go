package repair

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// TriedBlocks remembers the missing blocks that were looked for in the backup. The zero value has none.
type TriedBlocks struct {
	blocks             map[uint64]*missingBlocks // by container
	version            uint64                    // of the missingIndex
	lostContainerCount uint64                    // without any replica, or with too few shards
	isComplete         bool                      // the last search has ended without an error
}

// add marks the missing blocks of a container as tried, which means looked for in the backup. It reports whether any of
// them had not been tried before.
func (s *TriedBlocks) add(container uint64, missing *missingBlocks) bool {
	tried := cmp.Or(s.blocks[container], &missingBlocks{})
	ids := slices.Concat(tried.blockIDs, missing.blockIDs)
	slices.Sort(ids)
	union := &missingBlocks{
		wholeContainer: tried.wholeContainer || missing.wholeContainer,
		blockIDs:       slices.Compact(ids),
	}
	s.blocks[container] = union
	return union.wholeContainer != tried.wholeContainer || len(union.blockIDs) > len(tried.blockIDs)
}

// FetchMissing schedules a repair of each container that has newly missing blocks, with the backup as an additional
// source. The call is cheap while nothing changes.
//
// history remembers from call to call which blocks have been requested, so that each is tried only once. To try again,
// the caller resets history.
func (m *Manager) FetchMissing(backup *commonpb.Node, history *TriedBlocks) error {
	// Two figures show a new loss: the version of the index of missing blocks, and the number of lost containers.
	version := m.missing.version()
	lostContainers := m.Status().ByHealth[string(evaluation.Missing)]
	if isFirstCall := history.blocks == nil; isFirstCall {
		history.blocks = map[uint64]*missingBlocks{}
	}
	isUnchanged := version == history.version && lostContainers == history.lostContainerCount
	if isUnchanged && history.isComplete {
		return nil // nothing was lost since the last call
	}

	missing, err := m.findMissing() // after an error, go on with the blocks that were found so far
	for id, blocks := range missing {
		hasNewBlocks := history.add(id, blocks)
		if hasNewBlocks {
			m.damage.scheduleChecks([]uint64{id}, urgentCheck, backup)
		}
	}
	history.version = version
	history.lostContainerCount = lostContainers
	history.isComplete = err == nil // if findMissing has failed, the next call runs it again
	m.RunSoon()
	return err
}
