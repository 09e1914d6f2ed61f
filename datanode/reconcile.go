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
	return o.repairAndHeal(ctx, what)
}

// repairLog repairs the blocks that the order names, or all blocks if it names none. A healthy log is repaired in
// place. Otherwise a new log is built.
func (o *orders) repairLog(ctx context.Context, what *dnpb.ReconcileContainer) error {
	log := logOf(what)
	start := time.Now()
	repair, err := o.s.set.Repair(ctx, log, o.throttle)
	if err != nil {
		return err
	}
	err = o.newReconcile(what, repair).run(ctx)
	if len(what.GetLocals()) == 0 {
		err = o.concludeFullRepair(ctx, what, err)
	} else if err == nil {
		o.s.bad.repaired(what.GetContainer(), what.GetLocals())
	}
	o.s.log.Info().Err(err).Uint64("container", log.Container).Stringer("log", log.Shard).
		Bool("new_log", repair.WritesNewLog()).Dur("took", time.Since(start)).Msg("container reconciled")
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
	closeErr := o.s.set.CloseLog(ctx, log)
	err := cmp.Or(closeErr, repairErr)
	if errors.Is(err, ozerr.BlockNotFound) {
		o.s.compare.rememberIncomplete(what.GetContainer()) // a later leader must be told too
	}
	if err != nil {
		return err
	}
	o.s.bad.repaired(what.GetContainer(), what.GetLocals())
	o.s.compare.setIncomplete(what.GetContainer(), false)
	if err := o.s.set.RemoveSpares(log); err != nil {
		o.s.log.Warn().Err(err).Uint64("container", what.GetContainer()).Msg("removing a spare log failed")
	}
	return nil
}

// reconcile is a running ReconcileContainer order of om/repair. It copies blocks from other datanodes until the
// replica or shard has everything that om lists.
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

	mu         sync.Mutex
	slow       map[string]bool      // sources that failed to answer, which are asked last
	lost       []uint64             // listed by om, without good bytes at any source that answered
	suspicions map[uint64]suspicion // by the id of a lost block, or anyUnlisted
	retryable  error                // the first error that may not occur again
}

func (o *orders) newReconcile(what *dnpb.ReconcileContainer, repair *store.Repair) *reconcile {
	return &reconcile{
		order: what, leader: o.s.cfg.Leader, nodes: sourceNodes{o.s}, repair: repair, slow: map[string]bool{},
		suspicions: map[uint64]suspicion{}, shard: logOf(what).Shard, reader: o.s.reader,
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

// repairBlocks repairs the blocks of the order. Blocks without a good copy end up in r.lost. If a new log is being
// written, nil means that it may replace the old one.
func (r *reconcile) repairBlocks(ctx context.Context) error {
	err := r.reconcileAll(ctx)
	if err != nil {
		return err
	}
	// A block that no source has is not lost if it was deleted meanwhile.
	if r.lost, err = stillUsed(ctx, r.leader, r.order.GetContainer(), r.lost); err != nil {
		return err
	}
	if r.retryable != nil { // a temporary failure of one block, which has not stopped the others
		return r.retryable
	}
	if r.repair.WritesNewLog() {
		return r.checkOldLogMayGo()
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

// reconcilePage makes the log agree with one page of om's list of blocks. The page covers the ids in (after, last].
// There are three kinds of blocks:
//   - Used blocks are kept or fetched.
//   - Freed blocks are still listed, but await their deletion. Only a conversion copies them.
//   - Unlisted blocks are kept too. They go into quarantine once om has fenced the container.
func (r *reconcile) reconcilePage(ctx context.Context, page *ompb.ContainerBlocks, after, last uint64,
	verify bool) error {
	// The order is a conversion if this log has another scheme than the container, such as a shard made from replicas.
	r.converts = page.GetContainer().Stripes() != ompb.SchemeOfShard(r.shard)
	stored, err := r.storedBlocks(ctx, after, last)
	if err != nil {
		return err
	}
	r.fenced = page.GetContainer().GetFenced()
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(fetchers)
	var freed []uint64
	for _, b := range page.GetBlocks() {
		own, inOldLog := stored[b.GetLocal()]
		delete(stored, b.GetLocal()) // what remains are the blocks that om does not list
		if b.GetFreed() {
			// A freed block may still have readers. om orders its deletion after the grace period.
			switch {
			case r.converts && !inOldLog: // the readers need a copy, because the logs of the old scheme will go
				g.Go(func() error { return r.copyUnlisted(gctx, fromList(b), nil) })
			case !r.converts && r.repair.WritesNewLog(): // not copied, but recorded as deleted in the new log
				freed = append(freed, b.GetLocal())
			}
			continue
		}
		// om lists the block, so it counts as live. Only a partial copy stays in quarantine until it is repaired.
		if !r.repair.HasRemains(b.GetLocal()) {
			r.repair.EndQuarantine(b.GetLocal())
		}
		g.Go(func() error { return r.reconcileBlock(gctx, fromList(b), own, inOldLog, verify) })
	}
	unlistedToCopy, err := r.unlistedBlocks(ctx, after, last, page, stored)
	if err != nil {
		return errors.Join(err, g.Wait())
	}
	for _, b := range unlistedToCopy {
		g.Go(func() error { return r.copyUnlisted(gctx, b, stored) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if r.fenced { // no object can claim the unlisted blocks any more
		for local := range stored {
			r.repair.Quarantine(local)
		}
	}
	return r.repair.Delete(ctx, freed)
}

// storedBlocks returns the blocks of the old log with ids in (after, last]. If the start could not read the log, or a
// failed disk cannot read the index, a new log is filled from the sources alone.
func (r *reconcile) storedBlocks(ctx context.Context, after, last uint64) (map[uint64]store.Block, error) {
	stored, err := r.repair.Blocks(ctx, after, last)
	if errors.Is(err, ozerr.DiskFailed) && r.repair.MayDoWithoutIndex() {
		r.indexFailed = true
		return stored, nil
	}
	return stored, err
}

// reconcileBlock makes sure that the replica holds the block w of om's list. It uses the local copy if that is good,
// and otherwise fetches the block from the sources. own describes the local copy, and is valid only with inOldLog.
func (r *reconcile) reconcileBlock(ctx context.Context, w wantedBlock, own store.Block, inOldLog, verify bool) error {
	hasOwnCopy := inOldLog && w.matches(own, r.shard)
	if hasOwnCopy {
		err := r.useOwnCopy(ctx, w.Local, verify)
		if err == nil {
			r.repair.EndQuarantine(w.Local)
			return nil
		}
		if ctx.Err() != nil || !isUnreadable(err) {
			return err
		}
	}
	err := r.fetch(ctx, w, hasOwnCopy, r.put) // a damaged own copy can still contribute its intact units
	switch {
	case err == nil:
		r.repair.EndQuarantine(w.Local)
		return nil
	case ctx.Err() != nil, errors.Is(err, errLocalStore):
		return err
	case isLost(err): // no source has the whole block intact
		return r.keepRemains(ctx, w, hasOwnCopy)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retryable = cmp.Or(r.retryable, err) // the order fails in the end, but the other blocks go on
	return nil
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

// keepRemains records a block as lost, and saves its intact units (its remains). A repair in place leaves them where
// they are. A new log gets them from the old log, or else from the sources.
//
// Invariant: a unit of a listed block that could be read here before a repair can be read after it.
func (r *reconcile) keepRemains(ctx context.Context, w wantedBlock, inOldLog bool) error {
	local := w.Local
	var err error
	if inOldLog {
		if err = r.repair.KeepDamaged(ctx, local); err != nil && !isUnreadable(err) {
			return err
		}
	}
	keptOwnRemains := inOldLog && err == nil
	newLogLacksRemains := !keptOwnRemains && r.repair.WritesNewLog()
	if newLogLacksRemains && w.Length > format.Unit { // a lost block of one unit has no good unit left
		const withOwnCopy = false
		if err := r.fetch(ctx, w, withOwnCopy, r.putRemains); err != nil && !isLost(err) {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = append(r.lost, local)
	// If the old log may still hide bytes of the block, checkOldLogMayGo will refuse to replace it.
	r.suspicions[local] = r.suspicionAbout(keptOwnRemains, err)
	return nil
}

// isUnreadable reports whether err means that the stored bytes of a block are bad.
func isUnreadable(err error) bool {
	return isLost(err) || errors.Is(err, ozerr.DiskFailed)
}

// isLost reports whether err means that a source will never have good bytes of a block.
func isLost(err error) bool {
	return errors.Is(err, ozerr.ChecksumMismatch) || errors.Is(err, ozerr.BlockNotFound)
}

// unlistedBlocks returns the blocks to copy in addition to om's page, with ids in (after, last]. There are two kinds.
// A new log takes over the unlisted blocks of the old log (stored). And the sources may have blocks that a writer has
// yet to commit at om.
func (r *reconcile) unlistedBlocks(ctx context.Context, after, last uint64, page *ompb.ContainerBlocks,
	stored map[uint64]store.Block) ([]wantedBlock, error) {
	all := map[uint64]wantedBlock{}
	if r.repair.WritesNewLog() {
		for _, b := range stored {
			all[b.Local] = unlisted(b, r.shard)
		}
	}
	// Until om has fenced the container, a writer may still commit a block that only the sources have. This replica
	// would then lack it for a long time, so such blocks are copied too, unless the order is only about single blocks.
	coversWholeLog := r.repair.WritesNewLog() || len(r.order.GetLocals()) == 0
	if coversWholeLog && !r.fenced {
		listed := make(map[uint64]bool, len(page.GetBlocks()))
		for _, b := range page.GetBlocks() {
			listed[b.GetLocal()] = true
		}
		addIfUnknown := func(b store.Block, in dnpb.Shard) {
			_, isAdded := all[b.Local]
			_, isStored := stored[b.Local]
			isKnown := isStored || listed[b.Local]
			if !isAdded && !isKnown {
				all[b.Local] = unlisted(b, in)
			}
		}
		if err := r.listSources(ctx, after, last, addIfUnknown); err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b wantedBlock) int { return cmp.Compare(a.Local, b.Local) }), nil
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

// listSources calls visit with the blocks of the sources with ids in (after, last]. A source is a datanode or the
// backup, and only datanodes can be listed. It returns an error if too few have answered. With replicas, one answer is
// enough. With shards, all datanodes must answer, or a block could end up with too few pieces.
func (r *reconcile) listSources(ctx context.Context, after, last uint64, visit func(store.Block, dnpb.Shard)) error {
	var noAnswerErr, diskErr error
	nobodyToAsk := !slices.ContainsFunc(r.order.GetSources(), isDatanode)
	answered := nobodyToAsk
	for i, n := range r.order.GetSources() {
		if !isDatanode(n) {
			continue
		}
		src, ok := r.nodes.Node(n).(lister)
		if !ok {
			noAnswerErr = ozerr.New(ozerr.Unavailable, "datanode %s does not support listing its blocks", n.GetId())
			continue
		}
		switch err := r.listSource(ctx, src, n.GetId(), r.sourceShard(i), after, last, visit); {
		case err == nil:
			answered = true
		case errors.Is(err, ozerr.DiskFailed):
			diskErr = err
		default:
			noAnswerErr = err
		}
	}
	mayHaveMissedBlocks := cmp.Or(noAnswerErr, diskErr) != nil || nobodyToAsk
	if r.indexFailed && mayHaveMissedBlocks {
		r.suspectUnlisted() // only the old log, whose index is unreadable, may have them, so it may have to stay
	}
	hasBackup := slices.ContainsFunc(r.order.GetSources(), func(n *commonpb.Node) bool { return !isDatanode(n) })
	switch {
	case !answered && !hasBackup:
		return cmp.Or(noAnswerErr, diskErr)
	case !answered || r.hasShards():
		// The backup or the other shards can stand in for a failed disk. So diskErr is ignored: this order may be the
		// one that replaces that source.
		return noAnswerErr
	}
	return nil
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

// copyUnlisted tries to copy a block that no object uses now. It reads the old log first, and then the sources. stored
// are the blocks of the old log.
//
// An unreadable block is normally skipped. It is an error only if a later attempt may still save the block.
func (r *reconcile) copyUnlisted(ctx context.Context, w wantedBlock, stored map[uint64]store.Block) error {
	_, inOldLog := stored[w.Local]
	var oldLogErr error
	if inOldLog {
		oldLogErr = r.repair.Keep(ctx, w.Local)
		if oldLogErr == nil {
			return nil
		}
		if ctx.Err() != nil || !isUnreadable(oldLogErr) {
			return oldLogErr
		}
	}
	err := r.fetch(ctx, w, inOldLog, r.put)
	if err == nil {
		return nil
	}
	if r.indexFailed || errors.Is(oldLogErr, ozerr.DiskFailed) {
		r.suspectUnlisted() // the old log may have good bytes that are only unreadable now, so it may have to stay
	}
	isSourceSilent := errors.Is(err, ozerr.Unavailable) || errors.Is(err, ozerr.Timeout)
	// A conversion to another scheme removes its sources afterwards, and without a fence the block may yet be
	// committed.
	isLastChance := r.converts && !r.fenced
	switch {
	case ctx.Err() != nil, errors.Is(err, errLocalStore):
		return err
	case isSourceSilent && r.hasShards(): // the other sources may have too few pieces
		return err
	case isLastChance && errors.Is(err, ozerr.DiskFailed):
		return err
	}
	return nil // it was never acknowledged, or is deleted
}
