// The blocks that no reachable datanode has. missing_objects.go finds the objects that they belong to.

package repair

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// missingBlocks are the blocks of one container that no reachable datanode has.
type missingBlocks struct {
	wholeContainer  bool     // there is no replica, or there are too few shards
	blockIDs        []uint64 // in order
	possibleHolders []string // see possibleHolders
}

func (m *missingBlocks) has(local uint64) bool {
	if m == nil {
		return false
	}
	_, found := slices.BinarySearch(m.blockIDs, local)
	return found || m.wholeContainer
}

// missingIndex holds the blocks that no source had when a replica was repaired. Each round stores its changes in
// the metadata, from which a new leader loads it.
type missingIndex struct {
	mu        sync.Mutex
	blocks    map[uint64][]uint64 // local ids by container, in order
	unsaved   map[uint64]bool     // containers whose rows are out of date
	count     int                 // of blocks
	changes   uint64
	objects   atomic.Int64 // as last counted
	past      atomic.Int64 // likewise, the past versions and parts
	lastCount missingCount
}

// recordRepair updates a container's missing blocks with the outcome of a repair. attempted lists the blocks that the
// repair has tried to fetch, and is empty if it has tried all. notFound lists those that no source could supply.
func (x *missingIndex) recordRepair(container uint64, attempted, notFound []uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	missing := slices.Clone(notFound)
	for _, block := range x.blocks[container] {
		wasAttempted := len(attempted) == 0 || slices.Contains(attempted, block)
		if !wasAttempted { // the repair says nothing about this block, so it stays missing
			missing = append(missing, block)
		}
	}
	slices.Sort(missing)
	x.replace(container, slices.Compact(missing))
}

// replace sets the sorted list of a container's missing blocks, and marks the list for saving. To bound the memory of
// the index, it keeps the old list if the new one would grow the index beyond maxMissingBlocks. The caller holds mu.
func (x *missingIndex) replace(container uint64, missing []uint64) {
	old := x.blocks[container]
	growth := len(missing) - len(old)
	exceedsLimit := growth > 0 && x.count+growth > maxMissingBlocks
	if slices.Equal(missing, old) || exceedsLimit {
		return
	}

	x.count += growth
	x.changes++
	x.unsaved[container] = true
	if len(missing) == 0 {
		delete(x.blocks, container)
	} else {
		x.blocks[container] = missing
	}
}

// forget records that no block of a container is missing.
func (x *missingIndex) forget(container uint64) { x.recordRepair(container, nil, nil) }

// load adds a row from the metadata. It ignores maxMissingBlocks, because a row that is not loaded is never deleted.
func (x *missingIndex) load(row *ompb.SetMissingBlocks) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.blocks[row.Container] = row.Locals
	x.count += len(row.Locals)
	x.changes++
}

// unsavedRows returns a metadata update for each container whose missing blocks have changed since they were last
// saved.
func (x *missingIndex) unsavedRows() (rows []*ompb.SetMissingBlocks) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, container := range slices.Sorted(maps.Keys(x.unsaved)) {
		localBlockIDs := x.blocks[container] // if there are none left, the update deletes the container's row
		rows = append(rows, &ompb.SetMissingBlocks{Container: container, Locals: localBlockIDs})
	}
	return rows
}

// saved records that a row was stored in the metadata. If the container's blocks have changed since, it stays unsaved.
func (x *missingIndex) saved(row *ompb.SetMissingBlocks) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if slices.Equal(x.blocks[row.Container], row.Locals) {
		delete(x.unsaved, row.Container)
	}
}

// saveMissing stores the changes of the missingIndex in the metadata.
func (m *Manager) saveMissing(ctx context.Context) error {
	for _, row := range m.missing.unsavedRows() {
		if _, err := m.propose(ctx, ompb.New(row)); err != nil {
			return err
		}
		m.missing.saved(row)
	}
	return nil
}

// LoadMissing fills the index of missing blocks from the rows that earlier leaders have stored in the metadata. It must
// be called before the first round.
func (m *Manager) LoadMissing(tx *table.Txn) {
	for _, row := range table.Missing.Scan(tx, nil, nil) {
		info := state.Container(tx, row.Container)
		m.missing.load(row)
		switch {
		case info == nil:
			// The container is gone. Each round writes the changes of the index back to the metadata, so removing the
			// entry that was just loaded gets the row deleted.
			m.missing.forget(row.Container)
		case info.InBackup():
			// The container has not been restored yet, so no datanode has a replica to check.
		default:
			// Check whether the blocks are still missing. The last leader may have stopped before it could record a
			// finished repair.
			m.damage.scheduleRoutineChecks(row.Container)
		}
	}
}

// has reports whether blocks of the container are known to be missing.
func (x *missingIndex) has(container uint64) bool { return len(x.of(container)) > 0 }

// of returns the missing blocks of a container. The caller must not change the result.
func (x *missingIndex) of(container uint64) []uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.blocks[container]
}

// version returns a number that differs after each change.
func (x *missingIndex) version() uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.changes
}

// snapshot returns the content of the index, by container.
func (x *missingIndex) snapshot() map[uint64]*missingBlocks {
	x.mu.Lock()
	defer x.mu.Unlock()
	byContainer := map[uint64]*missingBlocks{}
	for container, blocks := range x.blocks {
		byContainer[container] = &missingBlocks{blockIDs: blocks}
	}
	return byContainer
}

// findMissing returns, by container, the blocks that no reachable datanode has, and the datanodes that might bring them
// back.
func (m *Manager) findMissing() (map[uint64]*missingBlocks, error) {
	// The index has the single blocks for which repairs have found no source.
	missing := m.missing.snapshot()

	// Containers that are lost as a whole are not in the index. It takes a scan to find them.
	survey := m.surveyNow()
	err := m.loadContainers(func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
		container := survey.describe(info, hasBlocksInMetadata)
		if evaluation.Evaluate(container).Health == evaluation.Missing {
			missing[info.Id] = &missingBlocks{wholeContainer: true}
		}
		if blocks := missing[info.Id]; blocks != nil { // for both kinds of loss
			blocks.possibleHolders = survey.possibleHolders(info)
		}
	})
	return missing, err
}

// LacksBlocks reports whether some blocks are known to be missing.
//
// A result of false does not mean that the backup is no longer needed; Checking tells that. Blocks stop counting as
// missing as soon as one shard has been repaired, while the other shards may still have to read from the backup.
func (m *Manager) LacksBlocks() bool {
	containers := m.Status().ByHealth[string(evaluation.Missing)]
	m.missing.mu.Lock()
	defer m.missing.mu.Unlock()
	return m.missing.count > 0 || containers > 0
}

// Checking reports whether this leader may still discover more missing blocks, and whether that search reads from the
// backup.
//
// The search has two stages. First, each datanode compares its containers with the metadata, and reports those that
// lack blocks. Each such container then gets a check, which tries to fetch the blocks from elsewhere.
func (m *Manager) Checking() (checking, needsBackup bool, err error) {
	// Read the first stage before the second, so that a container that advances between the two reads is not missed.
	survey := m.surveyNow()
	isComparing := survey.isAnyDatanodeComparing()
	checksWithBackup, otherChecks := splitByUseOfBackup(m.outstandingChecks())

	needsBackup, err = survey.mayAnyFindNewLoss(checksWithBackup)
	if err != nil {
		return false, false, err
	}
	if isComparing || needsBackup {
		return true, needsBackup, nil
	}
	checking, err = survey.mayAnyFindNewLoss(otherChecks)
	return checking, false, err
}

// splitByUseOfBackup divides the checks of containers into those that read from the backup and those that do not.
func splitByUseOfBackup(checks map[uint64]*planner.Check) (with, without map[uint64]*planner.Check) {
	with = map[uint64]*planner.Check{}
	without = map[uint64]*planner.Check{}
	for container, check := range checks {
		if check.Backup != nil {
			with[container] = check
		} else {
			without[container] = check
		}
	}
	return with, without
}

// mayAnyFindNewLoss reports whether one of the checks may reveal a loss that this leader does not know of yet.
func (s *survey) mayAnyFindNewLoss(checks map[uint64]*planner.Check) (bool, error) {
	for container, check := range checks {
		mayFindLoss, err := s.mayFindNewLoss(container, check)
		if err != nil || mayFindLoss {
			return mayFindLoss, err
		}
	}
	return false, nil
}

// isAnyDatanodeComparing reports whether a living datanode has yet to finish comparing its containers with om's lists
// of blocks. Such a datanode may still report incomplete replicas.
func (s *survey) isAnyDatanodeComparing() bool {
	for id, node := range s.datanodes {
		_, hasFinished := s.comparisonEndTimes.Load(id)
		if node.Health != fleet.Dead && !hasFinished {
			return true
		}
	}
	return false
}

// mayFindNewLoss reports whether an outstanding check, which compares a container's replicas with om's list of blocks,
// may reveal a loss that this leader does not know of yet.
func (s *survey) mayFindNewLoss(containerID uint64, check *planner.Check) (bool, error) {
	if !check.Urgent { // a routine check: no replica is known to lack blocks
		return false, nil
	}
	if s.missing.has(containerID) { // the loss is known already
		return false, nil
	}
	container, exists, err := s.find(containerID)
	if err != nil || !exists {
		return false, err
	}
	// The loss of a whole container is known too, although s.missing does not list it.
	return evaluation.Evaluate(container).Health != evaluation.Missing, nil
}

// possibleHolders returns the datanodes that may have an unreachable replica or shard of a container. Such a
// copy comes back if a dead datanode returns, a failed disk recovers, or a late report arrives.
func (s *survey) possibleHolders(info *ompb.ContainerInfo) (ids []string) {
	reportedHolders := s.view.Holders(info.Id)
	for id, node := range s.datanodes {
		isInReplicaSet := slices.Contains(info.Nodes, id)
		mayHoldCopy := false
		switch {
		case node.Health == fleet.Dead && !node.HasReported:
			mayHoldCopy = true // this om has never learned what the datanode holds
		case node.Health == fleet.Dead:
			mayHoldCopy = isInReplicaSet || slices.Contains(reportedHolders, id)
		case isInReplicaSet:
			hasFailedDisk := slices.ContainsFunc(s.statuses[id].Disks, (*dnpb.Disk).GetFailed)
			// Only an erasure-coded container can be declared missing before all its living datanodes have reported.
			isErasureCoded := info.Encoding != nil
			hasUnreportedShard := isErasureCoded && !node.HasReported
			mayHoldCopy = hasFailedDisk || hasUnreportedShard
		}
		if mayHoldCopy {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
