package repair

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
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

// LoadMissing reads the missing blocks from the metadata, before the first round. Their containers are checked again,
// because the last leader may have stopped before it could record a finished repair.
func (m *Manager) LoadMissing(tx *table.Txn) {
	for _, row := range table.Missing.Scan(tx, nil, nil) {
		info := state.Container(tx, row.Container)
		m.missing.load(row)
		if info == nil {
			m.missing.forget(row.Container) // loading and then forgetting makes the next round delete the row
		} else if !info.InBackup() {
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
			gone.nodes = m.possibleHolders(info, s)
		}
	})
	return out, err
}

// LacksBlocks reports whether some blocks are known to be missing.
func (m *Manager) LacksBlocks() bool {
	containers := m.Status().ByHealth[string(evaluation.Missing)]
	m.missing.mu.Lock()
	defer m.missing.mu.Unlock()
	return m.missing.count > 0 || containers > 0
}

// Checking reports whether this leader may still discover missing blocks. That is so until each living datanode has
// reported its incomplete replicas, and these have been checked.
// fetching reports whether such a check needs the backup. (One complete shard removes its container
// from the missingIndex, but the other shards still have to read from the backup.)
//
// A report of missing blocks moves from the datanode to a check, then to an order, then to the missingIndex. It enters
// each stage before it leaves the previous one. Checking reads the stages in the same order, so it misses no report.
func (m *Manager) Checking() (checking, fetching bool, err error) {
	s := m.survey(m.now(), nil)
	for id, n := range s.datanodes {
		_, done := m.compared.Load(id)
		if n.Health != fleet.Dead && !done {
			checking = true
		}
	}
	checks := m.damage.pending()
	m.running.addChecks(checks)
	for id, check := range checks {
		// A check is urgent if a replica is known to lack blocks.
		mayFindNewLoss := check.Urgent && !m.missing.has(id)
		// Once checking is true, only a check that reads the backup is worth the lookup below.
		mayChangeResult := !checking || check.Backup != nil
		if !mayFindNewLoss || !mayChangeResult {
			continue
		}
		c, known, err := s.find(id)
		if err != nil {
			return false, false, err
		}
		// A container that is Missing as a whole is a loss that the leader knows about already.
		if known && evaluation.Evaluate(c).Health != evaluation.Missing {
			if check.Backup != nil {
				return true, true, nil
			}
			checking = true
		}
	}
	return checking, false, nil
}

// possibleHolders returns the datanodes that may have an unreachable replica or shard of a container. Such a
// copy comes back if a dead datanode returns, a failed disk recovers, or a late report arrives.
func (m *Manager) possibleHolders(info *ompb.ContainerInfo, s *survey) (ids []string) {
	holders := m.view.Holders(info.Id)
	for id, n := range s.datanodes {
		member := slices.Contains(info.Nodes, id)
		mayHaveIt := false
		switch {
		case n.Health == fleet.Dead:
			hadIt := member || slices.Contains(holders, id)
			mayHaveIt = hadIt || !n.HasReported
		case member:
			hasFailedDisk := slices.ContainsFunc(s.statuses[id].Disks, func(d *dnpb.Disk) bool { return d.Failed })
			hasUnreportedShard := info.Encoding != nil && !n.HasReported
			mayHaveIt = hasFailedDisk || hasUnreportedShard
		}
		if mayHaveIt {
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

// missingObjects returns a page of up to limit objects that have missing blocks. It finds them through the reference
// rows of those blocks. after is the Next of the previous page. With past, it lists past versions and parts of uploads
// instead.
func (m *Manager) missingObjects(ctx context.Context, missing map[uint64]*missingBlocks, past bool, after []byte,
	limit int) (*ompb.MissingObjects, error) {
	page := &ompb.MissingObjects{}
	if len(missing) == 0 {
		return page, nil
	}
	var last []byte // the row key of the last reference in the page
	add := func(o state.Reference) (goOn bool) {
		if o.Past != past {
			return ctx.Err() == nil
		}
		// An object is visited once for each of its missing blocks, and only the first of them lists it.
		first := firstMissing(o.Key.Blocks, missing)
		isFirstMissing := first.GetContainer() == o.Block.Container && first.GetLocal() == o.Block.Local
		if !isFirstMissing {
			return ctx.Err() == nil
		}
		if len(page.Objects) == limit {
			page.Next = last
			return false
		}
		last = o.Row
		page.Objects = append(page.Objects, &ompb.MissingObject{
			Volume:    o.Bucket.Volume,
			Bucket:    o.Bucket.S3Name(),
			Key:       o.Key.Key,
			VersionId: o.Key.VersionId,
			Size:      o.Key.Size,
			Block:     o.Block,
			Nodes:     missing[o.Block.Container].nodes,
			S3:        o.Bucket.S3,
			Part:      o.Part,
		})
		return true
	}
	err := m.node.View(func(tx *table.Txn) error {
		references := state.NewReferences(tx)
		for _, id := range slices.Sorted(maps.Keys(missing)) {
			locals := missing[id].locals
			if missing[id].all {
				locals = []uint64{0} // for references.Of, 0 stands for all blocks of the container
			}
			for _, local := range locals {
				if page.Next != nil || ctx.Err() != nil {
					return ctx.Err()
				}
				// The row keys of a block's references all sort before the key of the next block.
				if local != 0 && bytes.Compare(table.BlockKey(id, local+1), after) <= 0 {
					continue // an earlier page had all references to this block
				}
				references.Of(id, local, after, add)
			}
		}
		return ctx.Err()
	})
	return page, err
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

// WatchMissing counts the missing objects for the metrics and logs the names of new ones. It does this when something
// has changed, and once a minute while objects are missing. It reads the row of each missing object, which can take
// minutes in a large store, so rounds do not wait for it. Only one call may run at a time.
func (m *Manager) WatchMissing(ctx context.Context) error {
	last := m.missing.logged
	version := m.missing.version()
	lostContainers := m.Status().ByHealth[string(evaluation.Missing)]
	isUnchanged := version == last.version && lostContainers == last.containers
	isRecountDue := m.MissingObjectCount() > 0 && m.now().Sub(last.at) >= missingInterval
	if isUnchanged && !isRecountDue {
		return nil
	}
	missing, err := m.findMissing()
	if err != nil {
		return err
	}
	const presentObjects, pastVersions = false, true
	list, err := m.missingObjects(ctx, missing, presentObjects, nil, maxMissingCounted)
	if err != nil {
		return err
	}
	past, err := m.missingObjects(ctx, missing, pastVersions, nil, maxMissingCounted)
	if err != nil {
		return err
	}
	found := m.logNewMissing(list.Objects, last.objects)
	// MissingObjectCount still has the result of the last call, so this is the change from some to none.
	if m.MissingObjectCount() > 0 && len(found)+len(past.Objects) == 0 {
		m.running.retryAfterGivingUp() // nothing needs the lost blocks any more, so failed repairs can succeed
	}
	m.missing.logged = loggedMissing{at: m.now(), version: version, objects: found, containers: lostContainers}
	m.missing.past.Store(int64(len(past.Objects)))
	m.missing.objects.Store(int64(len(found)))
	return nil
}

// logNewMissing logs the objects whose names are not in known, and returns the names of all objects.
func (m *Manager) logNewMissing(objects []*ompb.MissingObject, known map[string]bool) map[string]bool {
	found := make(map[string]bool, len(objects))
	newlyMissing := 0
	for _, o := range objects {
		name := strings.Join([]string{o.Volume, o.Bucket, o.Key, o.VersionId}, "\x00")
		found[name] = true
		if known[name] {
			continue
		}
		newlyMissing++
		if newlyMissing <= maxMissingLogged {
			m.log.Error().Str("volume", o.Volume).Str("bucket", o.Bucket).Str("key", o.Key).Str("version", o.VersionId).
				Stringer("block", o.Block).Strs("may_be_on", o.Nodes).
				Msg("object cannot be read: no reachable datanode has one of its blocks")
		}
	}
	if newlyMissing > maxMissingLogged {
		m.log.Error().Int("objects", newlyMissing).Int("logged", maxMissingLogged).
			Msg("more objects cannot be read; see ozone admin container report")
	}
	return found
}
