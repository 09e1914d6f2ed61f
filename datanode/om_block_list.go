// This file fetches om's list of a container's blocks, with which replicas and shards are compared.

package datanode

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listTimeout bounds the request for a page of om's list.
const listTimeout = 30 * time.Second

// listBlocksAtOM returns a page of om's current list of a container's blocks.
func listBlocksAtOM(ctx context.Context, leader client.Submitter, id, after uint64,
	limit uint32) (*ompb.ContainerBlocks, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list := &ompb.ListContainerBlocks{Container: id, AfterLocal: after, Limit: limit}
	resp, err := leader.Submit(ctx, ompb.New(list))
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Unavailable, err, "asking the metadata server for the blocks of container %d", id)
	}
	page := resp.GetContainerBlocks()
	cannotBeContinued := page.GetTruncated() && len(page.GetBlocks()) == 0
	if page == nil || cannotBeContinued {
		return nil, ozerr.New(ozerr.Internal, "invalid block list of container %d from the metadata server", id)
	}
	return page, nil
}

// defaultPageSize is the limit of listBlocksAtOM that leaves the size of the page to om.
const defaultPageSize = 0

// lastOf returns the last block id that a page of om's list covers.
func lastOf(page *ompb.ContainerBlocks) uint64 {
	if !page.GetTruncated() {
		return math.MaxUint64
	}
	return page.GetBlocks()[len(page.GetBlocks())-1].GetLocal()
}

// wantedBlock describes a block as om lists it, or as a source has it if om does not know the block.
// Its length is 0 if only pieces of it are known.
type wantedBlock struct {
	store.Block
	hasCRC bool
}

func fromList(b *ompb.ContainerBlock) wantedBlock {
	return wantedBlock{store.Block{Local: b.GetLocal(), Length: b.GetLength(), CRC: b.GetCrc32C()}, b.GetHasCrc()}
}

// matches reports whether the stored block b matches w. Of a piece, only the length can be compared.
func (w wantedBlock) matches(b store.Block, in dnpb.Shard) bool {
	if in != 0 {
		return b.Length == stripe.PieceLength(ompb.SchemeOfShard(in), w.Length)
	}
	crcDiffers := w.hasCRC && w.CRC != b.CRC
	return w.Length == b.Length && !crcDiffers
}

// stillUsed returns, in ascending order, those of a container's blocks that om still lists and has not freed. It tells
// blocks that are really missing from those that were deleted in the meantime.
func stillUsed(ctx context.Context, leader client.Submitter, container uint64,
	blockIDs []uint64) (used []uint64, err error) {
	for _, id := range slices.Sorted(slices.Values(blockIDs)) {
		// Look up the block with a listing of one entry that starts just before it.
		after := id - 1
		page, err := listBlocksAtOM(ctx, leader, container, after, 1 /* limit */)
		if err != nil {
			return nil, err
		}
		blocks := page.GetBlocks()
		isListed := len(blocks) > 0 && blocks[0].GetLocal() == id
		if isListed && !blocks[0].GetFreed() {
			used = append(used, id)
		}
	}
	return used, nil
}

// lostError lists the blocks that a repair could read nowhere. Its code is BlockNotFound if the repair has
// finished, and DiskFailed if the damaged log had to stay.
type lostError struct {
	locals []uint64
	error
}

func (e *lostError) Unwrap() error { return e.error }

// usedButAbsent returns the ids of the blocks that an object uses, but that this datanode lacks according to isAbsent.
// It examines one page of om's block list. after is the cursor with which that page was fetched.
func usedButAbsent(ctx context.Context, leader client.Submitter, containerID, after uint64,
	page *ompb.ContainerBlocks, isAbsent func(*ompb.ContainerBlock) bool) (blockIDs []uint64, err error) {
	absent := map[uint64]bool{}
	for _, block := range page.GetBlocks() {
		// A freed block belongs to no object any more, so nobody misses it.
		if !block.GetFreed() && isAbsent(block) {
			absent[block.GetLocal()] = true
		}
	}
	if len(absent) == 0 {
		return nil, nil
	}
	// A block may be absent merely because it was deleted after the page was fetched. Fetch the page again, and keep
	// only the blocks that are still in use.
	freshPage, err := listBlocksAtOM(ctx, leader, containerID, after, defaultPageSize)
	if err != nil {
		return nil, err
	}
	for _, block := range freshPage.GetBlocks() {
		if absent[block.GetLocal()] && !block.GetFreed() {
			blockIDs = append(blockIDs, block.GetLocal())
		}
	}
	return blockIDs, nil
}

// storedBlocks returns the blocks of a container with ids in (after, last].
func (s *Server) storedBlocks(ctx context.Context, id store.LogID,
	after, last uint64) (map[uint64]store.Block, error) {
	blocks := map[uint64]store.Block{}
	for {
		req := &dnpb.ListBlocksRequest{Container: id.Container, Shard: uint32(id.Shard), AfterLocal: after}
		page, err := s.store.List(ctx, req)
		if err != nil {
			return nil, err
		}
		for _, b := range page.GetBlocks() {
			blockID := b.GetLocal()
			if blockID > last {
				return blocks, nil
			}
			blocks[blockID] = store.Block{Local: blockID, Length: b.GetLength(), CRC: b.GetCrc32C()}
			after = blockID
		}
		if !page.GetTruncated() {
			return blocks, nil
		}
	}
}

// isInReplicaSet reports whether om lists this datanode's replica or shard for the container.
func (s *Server) isInReplicaSet(c *ompb.ContainerInfo, shard dnpb.Shard) bool {
	i := slices.Index(c.GetNodes(), s.id.node)
	return i >= 0 && c.Stripes().Shard(i) == shard
}

// isFenced implements store.Options.IsFenced.
func (s *Server) isFenced(ctx context.Context, container uint64) bool {
	if s.cfg.Leader == nil {
		return false
	}
	page, err := listBlocksAtOM(ctx, s.cfg.Leader, container, 0, 1)
	return err == nil && page.GetContainer().GetFenced()
}
