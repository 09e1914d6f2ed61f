package datanode

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// lister is implemented by every client.Blocks of a datanode.
type lister interface {
	ListBlocks(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error)
}

const (
	sourceTimeout  = 10 * time.Second // for one page of another datanode's list of blocks
	fetchers       = 4                // concurrent blocks of one container, with the memory of a stripe or 1 MiB each
	fetchChunkSize = 1 << 20
	upkeepHedge    = 2 * time.Second // see client.Config.HedgeAfter; a disk that is only busy gets no further reads
)

// reconcile carries out a ReconcileContainer order.
func (o *orders) reconcile(ctx context.Context, what *dnpb.ReconcileContainer) error {
	if o.s.cfg.Leader == nil || o.s.cfg.Nodes == nil {
		return ozerr.New(ozerr.NotSupported,
			"repairing a container needs connections to the metadata server and datanodes")
	}
	log := logOf(what)
	if !log.Shard.Valid() {
		return ozerr.New(ozerr.InvalidArgument, "there is no %v", log.Shard)
	}
	o.mu.Lock()
	removing := o.removing[log]
	o.mu.Unlock()
	if removing {
		return ozerr.New(ozerr.Unavailable, "container %d is being removed", what.GetContainer())
	}
	stopCounting := o.countCopied(log.Container)
	defer stopCounting()
	return o.repairWithFallback(ctx, what)
}

// repairLog carries out om's order to repair a log, the file that holds a replica or shard. It repairs the blocks that
// the order names, or all blocks if it names none.
func (o *orders) repairLog(ctx context.Context, order *dnpb.ReconcileContainer) error {
	id := logOf(order)
	start := time.Now()

	// The store decides where the repaired blocks go: into the existing log if it is healthy, or else into a new one.
	destination, err := o.s.store.Repair(ctx, id, o.throttleRepair(id.Container))
	if err != nil {
		return err
	}
	// The reconciliation compares the log with om's block list, and fetches whatever is missing or damaged.
	err = o.newReconcile(order, destination).run(ctx)

	namedBlocks := order.GetLocals()
	if isFullRepair := len(namedBlocks) == 0; isFullRepair {
		err = o.concludeFullRepair(ctx, order, err)
	} else if err == nil {
		o.s.badBlocks.repaired(id.Container, namedBlocks)
	}

	o.s.log.Info().Err(err).Uint64("container", id.Container).Stringer("log", id.Shard).
		Bool("new_log", destination.WritesNewLog()).Dur("took", time.Since(start)).Msg("container reconciled")
	return err
}

// concludeFullRepair closes a replica or shard after a repair of all its blocks, and records whether it is complete
// now. repairErr is the result of the repair. The returned error is what om is told.
func (o *orders) concludeFullRepair(ctx context.Context, order *dnpb.ReconcileContainer, repairErr error) error {
	// BlockNotFound means that the repair ran to its end, but found no good copy of some blocks.
	ranToEnd := repairErr == nil || errors.Is(repairErr, ozerr.BlockNotFound)
	if !ranToEnd {
		return repairErr
	}

	// om orders a full repair only for closed containers. Yet this replica may be open if om did not know of it, for
	// example because the datanode came back with another id.
	closeErr := o.s.store.CloseLog(ctx, logOf(order))

	err := cmp.Or(closeErr, repairErr)
	switch {
	case err == nil:
		o.noteComplete(order)
	case errors.Is(err, ozerr.BlockNotFound):
		// The error tells the current leader that blocks are missing. A future leader will have to be told too.
		o.s.comparison.rememberIncomplete(order.GetContainer())
	}
	return err
}

// noteComplete cleans up after a repair that has left a replica or shard with all its blocks.
func (o *orders) noteComplete(order *dnpb.ReconcileContainer) {
	// There is no more damage to report to om.
	container := order.GetContainer()
	o.s.badBlocks.repaired(container, order.GetLocals())
	o.s.comparison.setIncomplete(container, false)

	// Another disk may hold a spare copy, which was kept only in case this one lacked blocks.
	if err := o.s.store.RemoveSpares(logOf(order)); err != nil {
		o.s.log.Warn().Err(err).Uint64("container", container).Msg("removing a spare log failed")
	}
}

// reconcile is a running ReconcileContainer order of om/repair. It copies blocks from other datanodes until the
// replica or shard has everything that om lists.
//
// The datanodes that it copies from are its sources. A replica or shard is stored in one log file. A healthy log is
// repaired in place. Otherwise the repair builds a new log, which replaces the old log at the end.
type reconcile struct {
	order    *dnpb.ReconcileContainer
	shard    dnpb.Shard // of the order
	leader   client.Submitter
	reader   *client.Client
	nodes    client.Nodes
	repair   *store.Repair
	throttle func(context.Context, int) error // called before bytes are copied
	fetched  func(bytes int)                  // for the metrics

	indexFailed     bool // the old log may have more blocks than storedBlocks returns
	changesEncoding bool // the log is of another scheme than the container
	fenced          bool // no writer could commit a further block when om listed the current page

	mu           sync.Mutex
	slow         map[string]bool       // sources that failed to answer, which are asked last
	lost         []uint64              // listed by om, without good bytes at any source that answered
	keepReasons  map[uint64]keepReason // by the id of a lost block, or anyUnlisted
	transientErr error                 // the first error that may not occur again
}

func (o *orders) newReconcile(what *dnpb.ReconcileContainer, repair *store.Repair) *reconcile {
	return &reconcile{
		order: what, leader: o.s.cfg.Leader, nodes: sourceNodes{o.s}, repair: repair, slow: map[string]bool{},
		keepReasons: map[uint64]keepReason{}, shard: logOf(what).Shard, reader: o.s.reader,
		throttle: o.throttleRepair(what.GetContainer()), fetched: o.s.metrics.fetched,
		indexFailed: repair.MayLackRows(),
	}
}

// run repairs the blocks, and then finishes or aborts the repair. After an error a new log is discarded, whereas a
// repair in place keeps what it has achieved. The error BlockNotFound tells om that the repair has finished, but some
// blocks are lost.
func (r *reconcile) run(ctx context.Context) error {
	err := r.repairBlocks(ctx)
	if err != nil && r.repair.WritesNewLog() {
		r.repair.Abort()
		return err
	}
	finishErr := r.repair.Finish(ctx)
	if err != nil || finishErr != nil {
		return cmp.Or(err, finishErr)
	}
	if len(r.lost) > 0 {
		return &lostError{r.lost,
			ozerr.New(ozerr.BlockNotFound, "no source has good bytes of %d blocks of container %d, such as %d",
				len(r.lost), r.order.GetContainer(), r.lost[0])}
	}
	return nil
}

// repairBlocks repairs the blocks that om has asked for, and returns an error if the repair must not be completed.
// A block that has no good copy anywhere is not an error by itself. Such blocks are collected in r.lost.
func (r *reconcile) repairBlocks(ctx context.Context) error {
	err := r.reconcileAll(ctx)
	if err != nil {
		return err
	}

	// A block that nobody has may simply have been deleted meanwhile. It is lost only if om still uses it.
	if r.lost, err = stillUsed(ctx, r.leader, r.order.GetContainer(), r.lost); err != nil {
		return err
	}

	// reconcileAll does not stop when a single block fails for a transient reason. It saves the error for us instead.
	if r.transientErr != nil {
		return r.transientErr
	}

	// If the blocks went into a new log file, completing the repair will destroy the old one.
	if r.repair.WritesNewLog() {
		return r.checkOldLogReplaceable()
	}
	return nil
}

// reconcileAll reconciles the blocks that the order names. If it names none, or a new log has to be filled, it goes
// through om's whole list, page by page.
func (r *reconcile) reconcileAll(ctx context.Context) error {
	if namedBlocks := r.order.GetLocals(); len(namedBlocks) > 0 && !r.repair.WritesNewLog() {
		return r.reconcileNamedBlocks(ctx, slices.Sorted(slices.Values(namedBlocks)))
	}
	for after := uint64(0); after < math.MaxUint64; {
		page, err := r.list(ctx, after, defaultPageSize)
		if err != nil {
			return err
		}
		last := lastOf(page) // math.MaxUint64 for the final page
		if err := r.reconcilePage(ctx, page, after, last, r.order.GetVerify()); err != nil {
			return err
		}
		after = last
	}
	return nil
}

// reconcileNamedBlocks reconciles only the blocks that om's order lists. A reader or the scrubber has reported them as
// bad, so their content is always verified.
func (r *reconcile) reconcileNamedBlocks(ctx context.Context, blockIDs []uint64) error {
	for _, blockID := range blockIDs {
		page, err := r.listOne(ctx, blockID)
		if err != nil {
			return err
		}
		const verify = true
		// The range (blockID-1, blockID] holds only this block.
		if err := r.reconcilePage(ctx, page, blockID-1, blockID, verify); err != nil {
			return err
		}
	}
	return nil
}

// listOne returns om's entry for a single block.
func (r *reconcile) listOne(ctx context.Context, local uint64) (*ompb.ContainerBlocks, error) {
	page, err := r.list(ctx, local-1, 1) // the first block from local on
	if err != nil {
		return nil, err
	}
	if blocks := page.GetBlocks(); len(blocks) > 0 && blocks[0].GetLocal() != local {
		page.Blocks = nil // om does not know the block, and has listed the next one
	}
	return page, nil
}

func (r *reconcile) list(ctx context.Context, after uint64, limit uint32) (*ompb.ContainerBlocks, error) {
	return listBlocksAtOM(ctx, r.leader, r.order.GetContainer(), after, limit)
}

// reconcilePage makes the replica agree with one page of om's block list, which covers the ids in (after, last]. With
// verify, the blocks that are already here are read and checked.
//
// It repairs the blocks that om lists, then copies those that om does not list, and only then decides what may be
// deleted.
func (r *reconcile) reconcilePage(ctx context.Context, page *ompb.ContainerBlocks, after, last uint64,
	verify bool) error {
	stored, err := r.storedBlocks(ctx, after, last)
	if err != nil {
		return err
	}
	// The steps below need to know whether the container is fenced, that is, whether om refuses new blocks for it.
	r.noteContainerState(page.GetContainer())

	workers, workerCtx := errgroup.WithContext(ctx)
	workers.SetLimit(fetchers)
	r.startListedBlocks(workerCtx, workers, page, stored, verify)

	// A block that om does not list must be preserved too, because its writer may be about to commit it. Such blocks
	// come from other datanodes or, if the repair is rewriting our replica, from our old file.
	ownUnlisted := withoutListed(stored, page)
	unlistedToCopy, err := r.unlistedBlocks(ctx, after, last, page, ownUnlisted)
	if err != nil {
		return errors.Join(err, workers.Wait())
	}
	for _, block := range unlistedToCopy {
		_, hasOwnCopy := ownUnlisted[block.Local]
		workers.Go(func() error { return r.copyUnused(workerCtx, block, hasOwnCopy) })
	}
	if err := workers.Wait(); err != nil {
		return err
	}

	// If the container is fenced, our unlisted blocks can never be committed after all, and are scheduled for deletion.
	// Otherwise they stay.
	return r.disposeOfGarbage(ctx, page, ownUnlisted)
}

// noteContainerState remembers the facts about the container that decide which blocks the repair may leave out.
func (r *reconcile) noteContainerState(container *ompb.ContainerInfo) {
	r.changesEncoding = container.Stripes() != ompb.SchemeOfShard(r.shard) // for example, from replicas to shards
	r.fenced = container.GetFenced()
}

// disposeOfGarbage deals with the blocks that no object will ever use, within the range of one page of om's block list.
// ownUnlisted holds the blocks that this datanode has, but the page does not list.
func (r *reconcile) disposeOfGarbage(ctx context.Context, page *ompb.ContainerBlocks,
	ownUnlisted map[uint64]store.Block) error {
	// Once om has fenced the container, no writer can commit a block, so an unlisted block will stay unlisted.
	if r.fenced {
		for blockID := range ownUnlisted {
			r.repair.Quarantine(blockID) // deletes the block after a grace period
		}
	}
	// The page also lists "freed" blocks, whose objects have been deleted.
	return r.recordFreedAsDeleted(ctx, page)
}

// startListedBlocks hands the blocks on a page of om's list to workers for repair. stored holds the blocks that this
// datanode already has. With verify, those are read and checked.
func (r *reconcile) startListedBlocks(ctx context.Context, workers *errgroup.Group, page *ompb.ContainerBlocks,
	stored map[uint64]store.Block, verify bool) {
	for _, entry := range page.GetBlocks() {
		block := fromList(entry)
		ownCopy, isStored := stored[block.Local]

		if isInUse := !entry.GetFreed(); isInUse {
			// An earlier repair may have quarantined the block, which would eventually delete it.
			r.protectFromExpiry(block.Local)
			hasOwnCopy := isStored && block.matches(ownCopy, r.shard)
			workers.Go(func() error { return r.reconcileBlock(ctx, block, hasOwnCopy, verify) })
			continue
		}

		// The block is unused because its object was deleted, so it is normally not worth fetching. A change of
		// encoding is the exception: it removes the old replicas, from which clients may still be reading the block.
		if r.changesEncoding && !isStored {
			const hasOwnCopy = false
			workers.Go(func() error { return r.copyUnused(ctx, block, hasOwnCopy) })
		}
	}
}

// protectFromExpiry takes a block that an object uses out of quarantine, where it would eventually be deleted.
func (r *reconcile) protectFromExpiry(blockID uint64) {
	// A partial copy from an earlier repair stays in quarantine, so that om does not take it for a good copy. Such a
	// quarantine never expires.
	isPartialCopy := r.repair.HasRemains(blockID)
	if !isPartialCopy {
		r.repair.EndQuarantine(blockID)
	}
}

// withoutListed returns a copy of blocks, which is keyed by block id, without those on a page of om's list.
func withoutListed(blocks map[uint64]store.Block, page *ompb.ContainerBlocks) map[uint64]store.Block {
	rest := maps.Clone(blocks)
	for _, entry := range page.GetBlocks() {
		delete(rest, entry.GetLocal())
	}
	return rest
}

// recordFreedAsDeleted writes deletion records for the freed blocks on a page of om's list, if the repair has dropped
// them. A block is freed when no object uses it any more.
func (r *reconcile) recordFreedAsDeleted(ctx context.Context, page *ompb.ContainerBlocks) error {
	if !r.repair.WritesNewLog() {
		return nil // the repair only adds to the existing file, where freed blocks stay until om orders their deletion
	}
	if r.changesEncoding {
		return nil // such a repair copies even the freed blocks, for clients that are still reading them
	}

	// The repair is building a new file, and has left the freed blocks out. Their absence is not enough: only a
	// deletion record keeps a late write or a later repair from storing them again.
	var freed []uint64
	for _, entry := range page.GetBlocks() {
		if entry.GetFreed() {
			freed = append(freed, entry.GetLocal())
		}
	}
	return r.repair.Delete(ctx, freed)
}

// storedBlocks returns the blocks with ids in (after, last] that the replica under repair already has. If the replica's
// index is unreadable but the repair can do without it, storedBlocks sets r.indexFailed and returns what it could read.
func (r *reconcile) storedBlocks(ctx context.Context, after, last uint64) (map[uint64]store.Block, error) {
	stored, err := r.repair.Blocks(ctx, after, last)
	if errors.Is(err, ozerr.DiskFailed) && r.repair.MayDoWithoutIndex() {
		// The blocks that we could not list will look missing, and be fetched from other datanodes.
		r.indexFailed = true
		return stored, nil
	}
	return stored, err
}
