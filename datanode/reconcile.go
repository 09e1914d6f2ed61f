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
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// lister is implemented by every client.Blocks of a datanode.
type lister interface {
	ListBlocks(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error)
}

const (
	sourceTimeout = 10 * time.Second // for one page of another datanode's list of blocks
	fetchers      = 4                // concurrent blocks of one container, with the memory of a stripe or 1 MiB each
	fetchStep     = 1 << 20
	upkeepHedge   = 2 * time.Second // see client.Config.HedgeAfter; a disk that is only busy gets no further reads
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
	return o.repairWithFallback(ctx, what)
}

// repairLog carries out om's order to repair a log, the file that holds a replica or shard. It repairs the blocks that
// the order names, or all blocks if it names none.
func (o *orders) repairLog(ctx context.Context, order *dnpb.ReconcileContainer) error {
	id := logOf(order)
	start := time.Now()

	// The store decides where the repaired blocks go: into the existing log if it is healthy, or else into a new one.
	destination, err := o.s.store.Repair(ctx, id, o.throttle)
	if err != nil {
		return err
	}
	// The reconciliation compares the log with om's block list, and fetches whatever is missing or damaged.
	err = o.newReconcile(order, destination).run(ctx)

	namedBlocks := order.GetLocals()
	if len(namedBlocks) == 0 {
		err = o.concludeFullRepair(ctx, order, err)
	} else if err == nil {
		o.s.badBlocks.repaired(id.Container, namedBlocks)
	}

	o.s.log.Info().Err(err).Uint64("container", id.Container).Stringer("log", id.Shard).
		Bool("new_log", destination.WritesNewLog()).Dur("took", time.Since(start)).Msg("container reconciled")
	return err
}

// concludeFullRepair closes a log after a repair of all its blocks, and records whether it is complete now. It returns
// the result of the order. repairErr is BlockNotFound if the repair has finished, but some blocks are lost.
func (o *orders) concludeFullRepair(ctx context.Context, what *dnpb.ReconcileContainer, repairErr error) error {
	if repairErr != nil && !errors.Is(repairErr, ozerr.BlockNotFound) {
		return repairErr
	}
	log := logOf(what)
	// om orders a full repair only for closed containers. Yet this replica may be open if om did not know of it, for
	// example because the datanode came back with another id.
	closeErr := o.s.store.CloseLog(ctx, log)
	err := cmp.Or(closeErr, repairErr)
	if errors.Is(err, ozerr.BlockNotFound) {
		o.s.comparison.rememberIncomplete(what.GetContainer()) // a later leader must be told too
	}
	if err != nil {
		return err
	}
	o.s.badBlocks.repaired(what.GetContainer(), what.GetLocals())
	o.s.comparison.setIncomplete(what.GetContainer(), false)
	if err := o.s.store.RemoveSpares(log); err != nil {
		o.s.log.Warn().Err(err).Uint64("container", what.GetContainer()).Msg("removing a spare log failed")
	}
	return nil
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

	indexFailed bool // the old log may have more blocks than storedBlocks returns
	converts    bool // the log is of another scheme than the container
	fenced      bool // no writer could commit a further block when om listed the current page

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
		throttle: o.throttle, fetched: o.s.metrics.fetched, indexFailed: repair.MayLackRows(),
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
	if locals := r.order.GetLocals(); len(locals) > 0 && !r.repair.WritesNewLog() {
		return r.reconcileNamedBlocks(ctx, slices.Sorted(slices.Values(locals)))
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

// reconcileNamedBlocks reconciles the blocks of the order. They are always verified, because a
// reader has reported them.
func (r *reconcile) reconcileNamedBlocks(ctx context.Context, locals []uint64) error {
	for _, local := range locals {
		page, err := r.listOne(ctx, local)
		if err != nil {
			return err
		}
		const verify = true
		// The range (local-1, local] holds only this block.
		if err := r.reconcilePage(ctx, page, local-1, local, verify); err != nil {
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

// reconcilePage makes the replica agree with one page of om's block list, which covers the ids in (after, last].
// With verify, the blocks that are already here are read and checked.
//
// Blocks that om does not list are preserved too, because their writers may yet commit them. That possibility ends when
// om "fences" the container.
func (r *reconcile) reconcilePage(ctx context.Context, page *ompb.ContainerBlocks, after, last uint64,
	verify bool) error {
	// The repair is a conversion if it changes the container's encoding, for example from replicas to shards.
	r.converts = page.GetContainer().Stripes() != ompb.SchemeOfShard(r.shard)
	stored, err := r.storedBlocks(ctx, after, last)
	if err != nil {
		return err
	}
	r.fenced = page.GetContainer().GetFenced()

	workers, workerCtx := errgroup.WithContext(ctx)
	workers.SetLimit(fetchers)
	r.startListedBlocks(workerCtx, workers, page, stored, verify)

	ownUnlisted := withoutListed(stored, page)
	unlistedToCopy, err := r.unlistedBlocks(ctx, after, last, page, ownUnlisted)
	if err != nil {
		return errors.Join(err, workers.Wait())
	}
	for _, block := range unlistedToCopy {
		_, isStored := ownUnlisted[block.Local]
		workers.Go(func() error { return r.copyUnused(workerCtx, block, isStored) })
	}
	if err := workers.Wait(); err != nil {
		return err
	}

	if r.fenced { // the unlisted blocks are garbage now, and will be deleted after a time in quarantine
		for blockID := range ownUnlisted {
			r.repair.Quarantine(blockID)
		}
	}
	return r.recordFreedAsDeleted(ctx, page)
}

// startListedBlocks hands the blocks on a page of om's list to workers for repair. stored holds the blocks that this
// datanode already has. With verify, those are read and checked.
func (r *reconcile) startListedBlocks(ctx context.Context, workers *errgroup.Group, page *ompb.ContainerBlocks,
	stored map[uint64]store.Block, verify bool) {
	for _, entry := range page.GetBlocks() {
		block := fromList(entry)
		ownCopy, isStored := stored[block.Local]

		if entry.GetFreed() {
			// A freed block only awaits its deletion, so it is normally not worth copying. But it may still have
			// readers, and a conversion to another encoding is about to remove the replicas that they read from.
			if r.converts && !isStored {
				workers.Go(func() error { return r.copyUnused(ctx, block, isStored) })
			}
			continue
		}

		// An object uses the block, so it must not expire in quarantine. A partial copy from an earlier repair is the
		// exception: it stays there until it is complete, so that om does not take it for a good copy.
		isPartialCopy := r.repair.HasRemains(block.Local)
		if !isPartialCopy {
			r.repair.EndQuarantine(block.Local)
		}
		hasOwnCopy := isStored && block.matches(ownCopy, r.shard)
		workers.Go(func() error { return r.reconcileBlock(ctx, block, hasOwnCopy, verify) })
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

// recordFreedAsDeleted handles the freed blocks on a page of om's list, which no object uses any more. A repair that
// builds a new log leaves them out, and records them there as deleted.
func (r *reconcile) recordFreedAsDeleted(ctx context.Context, page *ompb.ContainerBlocks) error {
	// A repair in place and a conversion keep freed blocks for their last readers. om orders the deletion later.
	if !r.repair.WritesNewLog() || r.converts {
		return nil
	}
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

// reconcileBlock gives the repaired replica a good copy of a block that om lists. It uses this datanode's own copy if
// there is one and it is intact, and otherwise fetches the block from other datanodes. A good copy is released from
// quarantine, where a partial copy from an earlier repair may have been.
//
// An error aborts the whole repair. Failures that affect only this block are recorded in r instead.
func (r *reconcile) reconcileBlock(ctx context.Context, block wantedBlock, hasOwnCopy, verify bool) error {
	if hasOwnCopy {
		err := r.useOwnCopy(ctx, block.Local, verify)
		if err == nil {
			r.repair.EndQuarantine(block.Local)
			return nil
		}
		if ctx.Err() != nil || !isUnreadable(err) {
			return err
		}
		// Our copy is damaged, but fetch can still use its intact parts.
	}

	err := r.fetch(ctx, block, hasOwnCopy, r.storeBlock)
	switch {
	case err == nil:
		r.repair.EndQuarantine(block.Local)
		return nil
	case ctx.Err() != nil, errors.Is(err, errLocalStore):
		return err
	case isLost(err): // nobody has the whole block intact, so save what is left of it
		return r.keepRemains(ctx, block, hasOwnCopy)
	default:
		r.noteTransientError(err)
		return nil
	}
}

// noteTransientError remembers the first failure of a block that a retry may cure. The repair goes on with the other
// blocks, and fails with this error at the end.
func (r *reconcile) noteTransientError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.transientErr = cmp.Or(r.transientErr, err)
}

// useOwnCopy keeps this datanode's copy of a block, or returns why it cannot. A new log gets a verified copy. A repair
// in place trusts the block, unless verify is set or an earlier repair could store only parts of it.
func (r *reconcile) useOwnCopy(ctx context.Context, local uint64, verify bool) error {
	switch {
	case r.repair.WritesNewLog():
		return r.repair.Keep(ctx, local)
	case verify, r.repair.HasRemains(local):
		return r.repair.Verify(ctx, local)
	}
	return nil
}

// keepRemains handles a block that cannot be made whole. It saves the parts that are still intact (the remains), and
// records the block as lost.
//
// A repair must never make things worse: whatever could be read on this datanode before must stay readable. So the
// remains of our own copy are preferred to those of other datanodes.
func (r *reconcile) keepRemains(ctx context.Context, block wantedBlock, hasOwnCopy bool) error {
	var ownCopyErr error
	if hasOwnCopy {
		ownCopyErr = r.repair.KeepDamaged(ctx, block.Local)
		if ownCopyErr != nil && !isUnreadable(ownCopyErr) {
			return ownCopyErr
		}
	}

	keptOwnCopy := hasOwnCopy && ownCopyErr == nil
	if !keptOwnCopy {
		if err := r.fetchRemains(ctx, block); err != nil {
			return err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = append(r.lost, block.Local)
	// The log file under repair may hold more of the block than we could read. If so, it must not be replaced.
	r.keepReasons[block.Local] = r.reasonToKeepOldLog(keptOwnCopy, ownCopyErr)
	return nil
}

// fetchRemains copies the intact parts of a lost block from other datanodes into the new log that the repair is
// building. It does nothing in a repair in place. Finding no intact part is not an error.
func (r *reconcile) fetchRemains(ctx context.Context, block wantedBlock) error {
	if !r.repair.WritesNewLog() {
		return nil
	}
	if block.Length <= format.Unit { // one checksum covers the whole block, so no part of it can be verified alone
		return nil
	}
	const withOwnCopy = false
	err := r.fetch(ctx, block, withOwnCopy, r.storeRemains)
	if isLost(err) {
		return nil
	}
	return err
}

// isUnreadable reports whether err means that the stored bytes of a block are bad.
func isUnreadable(err error) bool {
	return isLost(err) || errors.Is(err, ozerr.DiskFailed)
}

// isLost reports whether err means that a source will never have good bytes of a block.
func isLost(err error) bool {
	return errors.Is(err, ozerr.ChecksumMismatch) || errors.Is(err, ozerr.BlockNotFound)
}

// unlistedBlocks returns the blocks with ids in (after, last] that the repair should copy although om does not list
// them, sorted by id. page is om's list for that range. ownUnlisted holds this datanode's blocks that are not on it.
func (r *reconcile) unlistedBlocks(ctx context.Context, after, last uint64, page *ompb.ContainerBlocks,
	ownUnlisted map[uint64]store.Block) ([]wantedBlock, error) {
	var toCopy []wantedBlock
	if r.repair.WritesNewLog() { // our own blocks have to move to the new file
		for _, block := range ownUnlisted {
			toCopy = append(toCopy, unlisted(block, r.shard))
		}
	}

	// Other datanodes may hold a block that its writer has yet to commit at om. Unless we copy it now, this replica
	// will lack it for a long time.
	omAcceptsCommits := !r.fenced
	namedBlocks := r.order.GetLocals()
	repairsWholeReplica := r.repair.WritesNewLog() || len(namedBlocks) == 0
	if omAcceptsCommits && repairsWholeReplica {
		remote, err := r.blocksOnlyAtSources(ctx, after, last, page, ownUnlisted)
		if err != nil {
			return nil, err
		}
		toCopy = append(toCopy, remote...)
	}

	slices.SortFunc(toCopy, func(a, b wantedBlock) int { return cmp.Compare(a.Local, b.Local) })
	return toCopy, nil
}

// blocksOnlyAtSources returns the blocks with ids in (after, last] that other datanodes have, but that are neither on
// the page of om's list nor among our own blocks. Each block is returned once.
func (r *reconcile) blocksOnlyAtSources(ctx context.Context, after, last uint64, page *ompb.ContainerBlocks,
	own map[uint64]store.Block) ([]wantedBlock, error) {
	seen := make(map[uint64]bool, len(page.GetBlocks()))
	for _, entry := range page.GetBlocks() {
		seen[entry.GetLocal()] = true
	}
	for blockID := range own {
		seen[blockID] = true
	}

	var found []wantedBlock
	err := r.listSources(ctx, after, last, func(block store.Block, shard dnpb.Shard) {
		if !seen[block.Local] {
			seen[block.Local] = true
			found = append(found, unlisted(block, shard))
		}
	})
	return found, err
}

// unlisted describes a block that om does not list. A shard reveals only the block's id, not its length or checksum.
func unlisted(b store.Block, in dnpb.Shard) wantedBlock {
	if in != 0 {
		return wantedBlock{Block: store.Block{Local: b.Local}}
	}
	return wantedBlock{b, true}
}

// hasShards reports whether the order writes or reads shards. Then no source may be skipped for a block that om does
// not list yet: once the block is committed, the other sources may have too few pieces, or be gone after a conversion.
func (r *reconcile) hasShards() bool {
	return r.shard != 0 || slices.ContainsFunc(r.order.GetSourceShards(), func(s uint32) bool { return s != 0 })
}

// isDatanode reports whether a source is not the backup, which has only some of the blocks that om lists.
func isDatanode(source *commonpb.Node) bool { return source.GetId() != ompb.BackupNode }

// listSources asks the datanodes that this repair copies from for their blocks with ids in (after, last], and calls
// visit for each block. It returns an error if too few datanodes have answered for the repair to go on.
func (r *reconcile) listSources(ctx context.Context, after, last uint64, visit func(store.Block, dnpb.Shard)) error {
	answers := r.listEachSource(ctx, after, last, visit)

	// If our own index is unreadable too, the log under repair may hold blocks that nobody has told us about.
	// Replacing that log would lose them.
	if r.indexFailed && !answers.isComplete() {
		r.keepOldLogForUnlisted()
	}
	return r.checkEnoughAnswers(answers)
}

// sourceAnswers sums up how the sources of a repair have responded when asked for their blocks.
type sourceAnswers struct {
	anyListed   bool  // at least one datanode has listed its blocks
	diskErr     error // from the last datanode that has reported a failed disk
	noAnswerErr error // from the last datanode that has failed in any other way
}

// isComplete reports whether there were datanodes to ask, and all of them have listed their blocks.
func (a sourceAnswers) isComplete() bool {
	anyFailed := a.diskErr != nil || a.noAnswerErr != nil
	return a.anyListed && !anyFailed
}

// listEachSource calls visit for the blocks with ids in (after, last] on each datanode that this repair copies from.
// It carries on after a failure, and returns a summary of the results.
func (r *reconcile) listEachSource(ctx context.Context, after, last uint64,
	visit func(store.Block, dnpb.Shard)) (answers sourceAnswers) {
	for i, node := range r.order.GetSources() {
		if !isDatanode(node) { // the cluster's backup can be a source too, but cannot be listed
			continue
		}
		source, ok := r.nodes.Node(node).(lister)
		if !ok {
			answers.noAnswerErr = ozerr.New(ozerr.Unavailable, "datanode %s does not support listing its blocks",
				node.GetId())
			continue
		}

		err := r.listSource(ctx, source, node.GetId(), r.sourceShard(i), after, last, visit)
		switch {
		case err == nil:
			answers.anyListed = true
		case errors.Is(err, ozerr.DiskFailed):
			answers.diskErr = err
		default:
			answers.noAnswerErr = err
		}
	}
	return answers
}

// checkEnoughAnswers decides whether the repair can go on although some datanodes may have failed to list their blocks.
// If it cannot, the result is the error of such a datanode.
//
// A datanode with a failed disk is tolerated whenever another source can stand in for it. Waiting for that datanode
// would be futile, since this very repair may be meant to replace it.
func (r *reconcile) checkEnoughAnswers(answers sourceAnswers) error {
	if answers.anyListed {
		if r.hasShards() {
			// An erasure-coded block needs pieces from several datanodes, so every working datanode must answer.
			return answers.noAnswerErr
		}
		return nil // one whole replica is enough
	}

	isBackup := func(source *commonpb.Node) bool { return !isDatanode(source) }
	if slices.ContainsFunc(r.order.GetSources(), isBackup) {
		return answers.noAnswerErr // the cluster's backup stands in for failed disks
	}
	return cmp.Or(answers.noAnswerErr, answers.diskErr)
}

// listSource calls visit with the blocks of one source with ids in (after, last]. A source without the log has none.
func (r *reconcile) listSource(ctx context.Context, src lister, node string, shard dnpb.Shard, after, last uint64,
	visit func(store.Block, dnpb.Shard)) error {
	for {
		resp, err := listBlocks(ctx, src, &dnpb.ListBlocksRequest{
			Container: r.order.GetContainer(), AfterLocal: after, Limit: 10_000, Token: r.order.GetToken(), Node: node,
			Shard: uint32(shard),
		})
		if errors.Is(err, ozerr.ContainerNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, b := range resp.GetBlocks() {
			if b.GetLocal() > last {
				return nil
			}
			visit(store.Block{Local: b.GetLocal(), Length: b.GetLength(), CRC: b.GetCrc32C()}, shard)
			after = b.GetLocal()
		}
		if !resp.GetTruncated() || len(resp.GetBlocks()) == 0 {
			return nil
		}
	}
}

func listBlocks(ctx context.Context, src lister, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	return src.ListBlocks(ctx, req)
}

// copyUnused tries to copy a block that no object uses at present. Such a block can still matter: its writer may be
// about to commit it, or a client may still be reading a deleted object. The block comes from this datanode's own copy
// if possible, and otherwise from other datanodes.
//
// A block that cannot be read anywhere is usually skipped, because it was never acknowledged or has been deleted.
func (r *reconcile) copyUnused(ctx context.Context, block wantedBlock, hasOwnCopy bool) error {
	var ownCopyErr error
	if hasOwnCopy {
		ownCopyErr = r.repair.Keep(ctx, block.Local)
		if ownCopyErr == nil {
			return nil
		}
		if ctx.Err() != nil || !isUnreadable(ownCopyErr) {
			return ownCopyErr
		}
	}

	fetchErr := r.fetch(ctx, block, hasOwnCopy, r.storeBlock)
	if fetchErr == nil {
		return nil
	}

	// If our disk is failing, the log under repair may have a good copy that is only unreadable for now.
	ownDiskFailed := r.indexFailed || errors.Is(ownCopyErr, ozerr.DiskFailed)
	if ownDiskFailed {
		r.keepOldLogForUnlisted()
	}
	if ctx.Err() == nil && r.maySkipUnused(fetchErr) {
		return nil
	}
	return fetchErr
}

// maySkipUnused reports whether the repair may go on without a block that no object uses, after failing to fetch it.
// The risk is that the block's writer commits it later. If the result is false, the repair fails, and om can retry it.
func (r *reconcile) maySkipUnused(fetchErr error) bool {
	if errors.Is(fetchErr, errLocalStore) { // the problem is this datanode, not the block
		return false
	}

	// With erasure coding, the block could end up with too few pieces. So wait for the source to come back.
	sourceIsUnreachable := errors.Is(fetchErr, ozerr.Unavailable) || errors.Is(fetchErr, ozerr.Timeout)
	if sourceIsUnreachable && r.hasShards() {
		return false
	}

	// A conversion to another encoding removes its sources afterwards, so a skipped block is gone for good. That is
	// acceptable only if om has fenced the container, which rules out further commits.
	if r.converts && errors.Is(fetchErr, ozerr.DiskFailed) {
		return r.fenced
	}
	return true
}
