package repair

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Limits of missing blocks and objects.
const (
	maxMissingBlocks       = 1_000_000 // remembered
	maxMissingPage         = 1000      // objects in one response
	maxMissingCounted      = 100_000   // objects
	maxMissingLogged       = 100       // objects logged by name in one round
	missingRecountInterval = time.Minute
)

// MissingObjects returns one page of the objects that cannot be read, because no reachable datanode has one of their
// blocks. It first waits until this om's metadata is up to date.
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
			page.Objects = append(page.Objects, newMissingObject(ref, missing[ref.Block.Container].possibleHolders))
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
		references := state.NewReferences(tx)
		for _, container := range slices.Sorted(maps.Keys(missing)) {
			for _, block := range missing[container].blocksToVisit(container, afterRow) {
				if ctx.Err() != nil { // blocks without references never reach the test below
					return
				}
				for ref := range referencesToBlock(references, container, block, afterRow) {
					if !yield(ref) || ctx.Err() != nil {
						return
					}
				}
			}
		}
	}
}

// referencesToBlock yields the references from objects to one block, beginning behind the row key afterRow.
func referencesToBlock(references *state.References, container, block uint64,
	afterRow []byte) iter.Seq[state.Reference] {
	return func(yield func(state.Reference) bool) { references.Of(container, block, afterRow, yield) }
}

// allBlocks is the block id that References.Of takes as a wildcard for all blocks of a container.
const allBlocks = 0

// blocksToVisit returns those missing blocks of a container that are left for the next page of the list of missing
// objects. If the whole container is missing, the result is the wildcard allBlocks.
//
// The list is read from the table of references, which maps each block to the objects that use it. afterRow is the key
// in that table at which the previous page ended.
func (m *missingBlocks) blocksToVisit(container uint64, afterRow []byte) (blocks []uint64) {
	if m.wholeContainer {
		return []uint64{allBlocks}
	}
	for _, block := range m.blockIDs {
		if mayHaveReferencesAfter(container, block, afterRow) {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// mayHaveReferencesAfter reports whether a scan of the table of references that resumes after the key row can still
// find the given block. That table maps each block to the objects that use it.
func mayHaveReferencesAfter(container, block uint64, row []byte) bool {
	if block == allBlocks {
		return true // the wildcard is not limited to the rows of one block
	}
	// The table is sorted by block, so the rows of this block end where those of the next block begin.
	endOfRows := table.BlockKey(container, block+1)
	return bytes.Compare(row, endOfRows) < 0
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

// missingCount is what WatchMissing found last.
type missingCount struct {
	at             time.Time
	version        uint64          // of the missingIndex
	objects        map[string]bool // by name
	lostContainers uint64          // without any replica, or with too few shards
}

// WatchMissing recounts the unreadable objects for the metrics if their number may have changed, and logs the names of
// new ones. It is meant to be called periodically.
//
// Counting can take minutes in a large store, so it runs apart from the repair loop. Only one call may run at a time.
func (m *Manager) WatchMissing(ctx context.Context) error {
	last := m.missing.lastCount
	revision := m.missing.version() // changes whenever the set of missing blocks does
	lostContainers := m.Status().ByHealth[string(evaluation.Missing)]
	areLossesUnchanged := revision == last.version && lostContainers == last.lostContainers
	// Even with the same losses, the count changes when users delete the affected objects.
	hadMissingObjects := m.MissingObjectCount() > 0
	isRecountDue := hadMissingObjects && m.now().Sub(last.at) >= missingRecountInterval
	if areLossesUnchanged && !isRecountDue {
		return nil
	}

	objects, pastVersionsAndParts, err := m.findMissingObjects(ctx)
	if err != nil {
		return err
	}
	m.logNewMissing(objects, last.objects)
	if hadMissingObjects && len(objects)+len(pastVersionsAndParts) == 0 {
		// Nothing needs the lost blocks any more, so the repairs that kept failing on those blocks can now succeed.
		m.running.retryRepairsOfLostBlocks()
	}

	names := missingObjectNames(objects)
	m.missing.lastCount = missingCount{at: m.now(), version: revision, objects: names, lostContainers: lostContainers}
	m.missing.past.Store(int64(len(pastVersionsAndParts)))
	m.missing.objects.Store(int64(len(names)))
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
