// This file finds and copies the blocks that no object uses, but that a repair must preserve all the same.

package datanode

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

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
	// will be incomplete after that commit.
	omAcceptsCommits := !r.fenced
	// An order can limit the repair to a few named blocks. But a new log starts out empty, and so needs every block.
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

// unlisted describes a block that om does not list, from what a replica or shard stores of it.
func unlisted(stored store.Block, foundIn dnpb.Shard) wantedBlock {
	if isReplica := foundIn == 0; isReplica {
		return wantedBlock{Block: stored, hasCRC: true}
	}
	// A shard holds only a piece, whose length and checksum are not those of the block.
	return wantedBlock{Local: stored.Local}
}

// hasShards reports whether the order writes or reads shards. Then no source may be skipped for a block that om does
// not list yet: once the block is committed, the other sources may have too few pieces, or be gone after a conversion.
func (r *reconcile) hasShards() bool {
	return r.shard != 0 || slices.ContainsFunc(r.order.GetSourceShards(), func(s uint32) bool { return s != 0 })
}

// isDatanode reports whether a source is not the backup, which has only some of the blocks that om lists.
func isDatanode(source *commonpb.Node) bool { return source.GetId() != ompb.BackupNode }

// listSources asks the datanodes that this repair copies from for their blocks with ids in (after, last], and calls
// visit for each block.
//
// It also deals with missing answers. It returns an error if the repair cannot do without them. And if they could make
// the repair overlook a block, it protects our old log file, which the repair would otherwise discard.
func (r *reconcile) listSources(ctx context.Context, after, last uint64, visit func(store.Block, dnpb.Shard)) error {
	answers := r.listEachSource(ctx, after, last, visit)

	// A block that is not committed at om yet can be discovered in only two ways: through our own index, or through
	// these answers. If both have gaps, our old log file may hold a block that the repair will never copy.
	if r.indexFailed && !answers.isComplete() {
		r.keepOldLogForUncommitted()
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
func (r *reconcile) checkEnoughAnswers(answers sourceAnswers) error {
	// Without erasure coding, the list of a single replica is enough.
	if answers.anyListed && !r.hasShards() {
		return nil
	}

	// Otherwise, a datanode that has not answered is worth waiting for.
	if answers.noAnswerErr != nil {
		return answers.noAnswerErr
	}

	// Waiting for a datanode with a failed disk would be futile, since this very repair may be meant to replace it. Go
	// on if there is anything else to copy from: another datanode, or the cluster's backup.
	isBackup := func(source *commonpb.Node) bool { return !isDatanode(source) }
	if answers.anyListed || slices.ContainsFunc(r.order.GetSources(), isBackup) {
		return nil
	}
	return answers.diskErr
}

// listSource pages through the blocks that another datanode has of the container, and calls visit for each block with
// an id in (after, last]. A datanode without the container counts as having no blocks.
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
// about to commit it, or a client may still be reading a deleted object. The block comes from this datanode's old log
// file if possible, and otherwise from other datanodes.
func (r *reconcile) copyUnused(ctx context.Context, block wantedBlock, hasOwnCopy bool) error {
	ownDiskFailed := false
	if hasOwnCopy {
		err := r.repair.Keep(ctx, block.Local) // copies the block from the old log to the new one
		if err == nil {
			return nil
		}
		// Other datanodes can help only if the problem is that our copy is unreadable.
		if ctx.Err() != nil || !isUnreadable(err) {
			return err
		}
		ownDiskFailed = errors.Is(err, ozerr.DiskFailed)
	}

	// Even a damaged copy of our own remains a source, because fetch combines the intact parts of all copies.
	err := r.fetch(ctx, block, hasOwnCopy, r.storeBlock)
	if err == nil {
		return nil
	}

	// Nobody could supply the block. If our disk has failed to read the block or the index, the old log may still hold
	// a good copy, so the repair must not discard that file.
	if ownDiskFailed || r.indexFailed {
		r.keepOldLogForUncommitted()
	}
	// Usually, though, such a block was never acknowledged or has been deleted, and the repair can do without it.
	if ctx.Err() == nil && r.maySkipUnused(err) {
		return nil
	}
	return err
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

	// A source with a failing disk may still have the block intact. But a change of encoding ends by deleting the
	// container from the sources, so a skipped block would be gone for good. That is acceptable only if the block can
	// no longer be committed.
	mayBeIntactAtSource := errors.Is(fetchErr, ozerr.DiskFailed)
	if mayBeIntactAtSource && r.changesEncoding {
		return r.fenced // om accepts no commits for a fenced container
	}
	return true // most likely, the block was never acknowledged or has been deleted
}
