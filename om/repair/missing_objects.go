package repair

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Limits of missing blocks and objects.
const (
	maxMissingBlocks  = 1_000_000 // remembered
	maxMissingPage    = 1000      // objects in one response
	maxMissingCounted = 100_000   // objects
	maxMissingLogged  = 100       // objects logged by name in one round
	missingInterval   = time.Minute
)

// missingBlocks are the blocks of one container that no reachable datanode has.
type missingBlocks struct {
	all    bool     // there is no replica, or there are too few shards
	locals []uint64 // in order
	nodes  []string // see possibleHolders
}

func (m *missingBlocks) has(local uint64) bool {
	if m == nil {
		return false
	}
	_, found := slices.BinarySearch(m.locals, local)
	return found || m.all
}

// missingIndex holds the blocks that no source had when a replica was repaired. Each round stores its changes in
// the metadata, from which a new leader loads it.
type missingIndex struct {
	mu      sync.Mutex
	blocks  map[uint64][]uint64 // local ids by container, in order
	unsaved map[uint64]bool     // containers whose rows are out of date
	count   int                 // of blocks
	changes uint64
	objects atomic.Int64 // as last counted
	past    atomic.Int64 // likewise, the past versions and parts
	logged  loggedMissing
}

// note records the outcome of a repair: no source has the blocks in missing. ordered lists the blocks that were to be
// repaired. An empty list stands for the whole container.
func (x *missingIndex) note(container uint64, ordered, missing []uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	old := x.blocks[container]
	next := slices.Clone(missing)
	if len(ordered) > 0 { // the repair says nothing about the other blocks, so they stay missing
		for _, l := range old {
			if !slices.Contains(ordered, l) {
				next = append(next, l)
			}
		}
	}
	slices.Sort(next)
	next = slices.Compact(next)
	growth := len(next) - len(old)
	exceedsLimit := growth > 0 && x.count+growth > maxMissingBlocks
	if slices.Equal(next, old) || exceedsLimit {
		return
	}
	x.count += growth
	x.changes++
	x.unsaved[container] = true
	x.blocks[container] = next
	if len(next) == 0 {
		delete(x.blocks, container)
	}
}

// forget records that no block of a container is missing.
func (x *missingIndex) forget(container uint64) { x.note(container, nil, nil) }

// load adds a row from the metadata. It ignores maxMissingBlocks, because a row that is not loaded is never deleted.
func (x *missingIndex) load(row *ompb.SetMissingBlocks) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.blocks[row.Container] = row.Locals
	x.count += len(row.Locals)
	x.changes++
}

// unsavedRows returns the rows that the metadata should have, and may not have yet.
func (x *missingIndex) unsavedRows() (rows []*ompb.SetMissingBlocks) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(x.unsaved)) {
		rows = append(rows, &ompb.SetMissingBlocks{Container: id, Locals: x.blocks[id]})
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
			m.damage.begin([]uint64{row.Container}, routineCheck, nil)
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

// findMissing returns the blocks that are missing now, by container.
func (m *Manager) findMissing() (map[uint64]*missingBlocks, error) {
	out := map[uint64]*missingBlocks{}
	m.missing.mu.Lock()
	for id, locals := range m.missing.blocks {
		out[id] = &missingBlocks{locals: locals}
	}
	m.missing.mu.Unlock()
	s := m.survey(m.now(), nil)
	err := m.loadContainers(func(info *ompb.ContainerInfo, listed func() bool) {
		c := s.describe(info, listed)
		if evaluation.Evaluate(c).Health == evaluation.Missing {
			out[info.Id] = &missingBlocks{all: true}
		}
		if gone := out[info.Id]; gone != nil {
			gone.nodes = s.possibleHolders(info)
		}
	})
	return out, err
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

// Checking reports whether this leader may still discover more missing blocks. That is the case until every living
// datanode has reported its incomplete replicas, and a check of each has tried to fetch the absent blocks from
// elsewhere. needsBackup reports whether one of the outstanding checks reads from the backup.
func (m *Manager) Checking() (checking, needsBackup bool, err error) {
	// The news of an incomplete replica moves from the datanode to a pending check, then to a running check, and then
	// to the index of missing blocks. Look in the same sequence, so that news that moves on meanwhile is not missed.
	survey := m.surveyNow()
	checking = survey.isAnyDatanodeComparing()
	checks := m.damage.pending()
	m.running.addChecks(checks)

	for id, check := range checks {
		readsBackup := check.Backup != nil
		if checking && !readsBackup {
			continue // this check could not change either result
		}
		mayFindLoss, err := survey.mayFindNewLoss(id, check)
		if err != nil {
			return false, false, err
		}
		if !mayFindLoss {
			continue
		}
		if readsBackup {
			return true, true, nil
		}
		checking = true
	}
	return checking, false, nil
}

// isAnyDatanodeComparing reports whether a living datanode has yet to finish comparing its containers with om's lists
// of blocks. Such a datanode may still report incomplete replicas.
func (s *survey) isAnyDatanodeComparing() bool {
	for id, node := range s.datanodes {
		_, hasFinished := s.compared.Load(id)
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
			// An outstanding report matters only for shards. While even one replica may still be reported, a container
			// does not count as missing in the first place.
			hasUnreportedShard := info.Encoding != nil && !node.HasReported
			mayHoldCopy = hasFailedDisk || hasUnreportedShard
		}
		if mayHoldCopy {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// MissingObjects answers ListMissingObjects.
func (m *Manager) MissingObjects(ctx context.Context, op *ompb.ListMissingObjects) (*ompb.Response, error) {
	if err := m.node.ReadIndex(ctx); err != nil {
		return nil, err
	}
	limit := int(op.Limit)
	if limit == 0 || limit > maxMissingPage {
		limit = maxMissingPage
	}
	missing, err := m.findMissing()
	if err != nil {
		return nil, err
	}
	page, err := m.missingObjects(ctx, missing, op.Past, op.After, limit)
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_MissingObjects{MissingObjects: page}}, nil
}

// missingObjects returns a page of up to limit objects that have missing blocks. after is the Next of the previous
// page. If past is set, the page lists past versions and parts of uploads instead of present objects.
func (m *Manager) missingObjects(ctx context.Context, missing map[uint64]*missingBlocks, past bool, after []byte,
	limit int) (*ompb.MissingObjects, error) {
	page := &ompb.MissingObjects{}
	if len(missing) == 0 {
		return page, nil
	}

	err := m.node.View(func(tx *table.Txn) error {
		var lastListedRow []byte
		for ref := range referencesToMissing(ctx, tx, missing, after) {
			// An object comes up once for each of its missing blocks, but is listed only for the first.
			if ref.PastOrPart != past || !isFirstMissingBlock(ref, missing) {
				continue
			}
			if len(page.Objects) == limit { // this object begins the next page
				page.Next = lastListedRow
				break
			}
			page.Objects = append(page.Objects, newMissingObject(ref, missing[ref.Block.Container].nodes))
			lastListedRow = ref.Row
		}
		return ctx.Err() // a cancellation ends the loop early
	})
	return page, err
}

// referencesToMissing yields the references from objects to missing blocks, in the order of their row keys. It begins
// behind the row key afterRow, and ends early if ctx is canceled.
func referencesToMissing(ctx context.Context, tx *table.Txn, missing map[uint64]*missingBlocks,
	afterRow []byte) iter.Seq[state.Reference] {
	return func(yield func(state.Reference) bool) {
		wantsMore := true
		visit := func(ref state.Reference) bool {
			wantsMore = yield(ref)
			return wantsMore && ctx.Err() == nil
		}

		references := state.NewReferences(tx)
		for _, container := range slices.Sorted(maps.Keys(missing)) {
			for _, block := range missing[container].blocksToVisit(container, afterRow) {
				if !wantsMore || ctx.Err() != nil {
					return
				}
				references.Of(container, block, afterRow, visit)
			}
		}
	}
}

// blocksToVisit returns the ids of a container's missing blocks, to be passed to References.Of. It leaves out the
// blocks that a listing has finished with by the time it has reached the row key afterRow.
func (m *missingBlocks) blocksToVisit(container uint64, afterRow []byte) (blocks []uint64) {
	const allBlocks = 0 // the wildcard of References.Of
	if m.all {
		return []uint64{allBlocks}
	}
	for _, block := range m.locals {
		// The row keys of a block's references begin with the block's key, so they end before the next block's key.
		endOfRows := table.BlockKey(container, block+1)
		if block == allBlocks || bytes.Compare(afterRow, endOfRows) < 0 {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// isFirstMissingBlock reports whether ref points to the first of its object's blocks that is missing.
func isFirstMissingBlock(ref state.Reference, missing map[uint64]*missingBlocks) bool {
	first := firstMissing(ref.Key.Blocks, missing)
	return first.GetContainer() == ref.Block.Container && first.GetLocal() == ref.Block.Local
}

// newMissingObject describes the object that refers to a missing block. possibleHolders are the datanodes that might
// bring the block back.
func newMissingObject(ref state.Reference, possibleHolders []string) *ompb.MissingObject {
	return &ompb.MissingObject{
		Volume:    ref.Bucket.Volume,
		Bucket:    ref.Bucket.S3Name(),
		Key:       ref.Key.Key,
		VersionId: ref.Key.VersionId,
		Size:      ref.Key.Size,
		Block:     ref.Block,
		Nodes:     possibleHolders,
		S3:        ref.Bucket.S3,
		Part:      ref.Part,
	}
}

// firstMissing returns the first of an object's blocks that is missing, nil if none is.
func firstMissing(blocks []*commonpb.Block, missing map[uint64]*missingBlocks) *commonpb.BlockID {
	for _, b := range blocks {
		if missing[b.Id.GetContainer()].has(b.Id.GetLocal()) {
			return b.Id
		}
	}
	return nil
}

// loggedMissing is what WatchMissing found last.
type loggedMissing struct {
	at         time.Time
	version    uint64          // of the missingIndex
	objects    map[string]bool // by name
	containers uint64          // without any replica, or with too few shards
}

// WatchMissing counts the missing objects for the metrics, and logs the names of new ones. When the last missing object
// is gone, it also has failed repairs retried. It does nothing unless the known losses have changed, or a periodic
// recount is due.
//
// Counting can take minutes in a large store, so it runs apart from the repair loop. Only one call may run at a time.
func (m *Manager) WatchMissing(ctx context.Context) error {
	last := m.missing.logged
	version := m.missing.version()
	lostContainers := m.Status().ByHealth[string(evaluation.Missing)]
	isUnchanged := version == last.version && lostContainers == last.containers
	hadMissingObjects := m.MissingObjectCount() > 0
	isRecountDue := hadMissingObjects && m.now().Sub(last.at) >= missingInterval
	if isUnchanged && !isRecountDue {
		return nil
	}

	present, past, err := m.findMissingObjects(ctx)
	if err != nil {
		return err
	}
	presentNames := missingObjectNames(present)
	m.logNewMissing(present, last.objects)
	if hadMissingObjects && len(present)+len(past) == 0 {
		m.running.retryAfterGivingUp() // nothing needs the lost blocks any more, so failed repairs can succeed
	}

	m.missing.logged = loggedMissing{at: m.now(), version: version, objects: presentNames, containers: lostContainers}
	m.missing.past.Store(int64(len(past)))
	m.missing.objects.Store(int64(len(presentNames)))
	return nil
}

// findMissingObjects returns the present objects that have missing blocks, and separately the past versions and parts
// of uploads that do. Each list is cut off at maxMissingCounted.
func (m *Manager) findMissingObjects(ctx context.Context) (present, past []*ompb.MissingObject, err error) {
	blocks, err := m.findMissing()
	if err != nil {
		return nil, nil, err
	}
	const presentObjects, pastVersions = false, true
	presentPage, err := m.missingObjects(ctx, blocks, presentObjects, nil, maxMissingCounted)
	if err != nil {
		return nil, nil, err
	}
	pastPage, err := m.missingObjects(ctx, blocks, pastVersions, nil, maxMissingCounted)
	if err != nil {
		return nil, nil, err
	}
	return presentPage.Objects, pastPage.Objects, nil
}

// missingObjectName returns a string that identifies a version of an object, for use as a map key.
func missingObjectName(object *ompb.MissingObject) string {
	return strings.Join([]string{object.Volume, object.Bucket, object.Key, object.VersionId}, "\x00")
}

// missingObjectNames returns the set of the objects' names.
func missingObjectNames(objects []*ompb.MissingObject) map[string]bool {
	names := make(map[string]bool, len(objects))
	for _, object := range objects {
		names[missingObjectName(object)] = true
	}
	return names
}

// logNewMissing logs the objects whose names are not in knownNames. Beyond maxMissingLogged, it logs only their number.
func (m *Manager) logNewMissing(objects []*ompb.MissingObject, knownNames map[string]bool) {
	newlyMissing := 0
	for _, object := range objects {
		if knownNames[missingObjectName(object)] {
			continue
		}
		newlyMissing++
		if newlyMissing <= maxMissingLogged {
			m.log.Error().Str("volume", object.Volume).Str("bucket", object.Bucket).Str("key", object.Key).
				Str("version", object.VersionId).Stringer("block", object.Block).Strs("may_be_on", object.Nodes).
				Msg("object cannot be read: no reachable datanode has one of its blocks")
		}
	}
	if newlyMissing > maxMissingLogged {
		m.log.Error().Int("objects", newlyMissing).Int("logged", maxMissingLogged).
			Msg("more objects cannot be read; see ozone admin container report")
	}
}
