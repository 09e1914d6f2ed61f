package datanode

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// encode carries out an EncodeContainer order, whose id is the epoch.
func (o *orders) encode(ctx context.Context, epoch uint64, what *dnpb.EncodeContainer) error {
	id, start := what.GetContainer(), time.Now()
	encoding := &commonpb.Encoding{
		Epoch: epoch, Data: what.GetEncoding().GetData(), Parity: what.GetEncoding().GetParity(),
	}
	group, err := o.s.coder.Group(id, encoding, what.GetNodes())
	if err != nil {
		return err
	}
	l, err := o.s.locate(ctx, id)
	if err != nil {
		return err
	}
	switch c := l.info.GetContainer(); {
	case c.GetEncoding().GetEpoch() == epoch:
		return nil // the order is repeated
	case !c.GetFenced() || c.GetPreserved() || c.GetEncoding().GetEpoch() > epoch:
		return ozerr.New(ozerr.InvalidRequest, "container %d is not fenced, is preserved, or has a later encoding", id)
	}
	src, err := o.s.sourceOf(l.info)
	if err != nil {
		return err
	}
	blocks, err := src.blocks(ctx)
	if err != nil {
		return err
	}
	err = group.Encode(ctx, blocks, src.open, o.paced(group.Served))
	if _, lost := errors.AsType[*lostError](err); lost && src.shard != nil {
		err = cmp.Or(src.unreadable(ctx, blocks, o.throttle), err)
	}
	if bad, ok := errors.AsType[*erasure.BadBlockError](err); ok {
		o.s.badBlock(&commonpb.BlockID{Container: id, Local: bad.Local}, bad)
	}
	o.s.log.Info().Err(err).Uint64("container", id).Uint64("epoch", epoch).Dur("took", time.Since(start)).
		Msg("container encoded")
	return err
}

// encodeSource holds the blocks of a container that is encoded: in a replica, or in the shards of an earlier
// encoding.
type encodeSource struct {
	s      *Server
	id     uint64
	shard  *store.Shard // nil: the replica is read
	stream erasure.Stream
}

// sourceOf returns what the container consists of according to om.
func (s *Server) sourceOf(info *ompb.ContainerBlocks) (src *encodeSource, err error) {
	src = &encodeSource{s: s, id: info.GetContainer().GetId()}
	if info.GetContainer().GetEncoding() != nil {
		src.shard, src.stream, err = s.streamOf(info, erasure.ForUpkeep)
	}
	return src, err
}

// blocks returns the blocks that om lists. Freed ones are among them while they are here, because they may
// still be read.
func (e *encodeSource) blocks(ctx context.Context) (blocks []erasure.Block, err error) {
	list := e.s.set.List
	if e.shard != nil {
		list = e.shard.List
	}
	var lost []uint64
	for after := uint64(0); after < math.MaxUint64; {
		page, err := listBlocksAtOM(ctx, e.s.cfg.Leader, e.id, after, 0)
		if err != nil {
			return nil, err
		}
		// After the page, because om lists a block until it is deleted here.
		stored, err := storedBlocks(list, e.id, after, lastOf(page))
		if err != nil {
			return nil, err
		}
		for _, listed := range page.GetBlocks() {
			b, here := stored[listed.GetLocal()]
			delete(stored, listed.GetLocal())
			if here && fromList(listed).is(b) {
				blocks = append(blocks, erasure.Block(b))
			} else if !listed.GetFreed() {
				lost = append(lost, listed.GetLocal())
			}
		}
		if len(stored) > 0 && e.shard == nil { // in a shard, these are deletions that it does not know yet
			return nil, ozerr.New(ozerr.InvalidRequest, "container %d has blocks that om does not list", e.id)
		}
		after = lastOf(page)
	}
	if err := e.missing(ctx, lost...); err != nil {
		return nil, err
	}
	if len(blocks) == 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d has no blocks", e.id)
	}
	return blocks, nil
}

// missing returns the error for blocks that are not here; nil if om confirms that they were deleted meanwhile.
func (e *encodeSource) missing(ctx context.Context, locals ...uint64) error {
	lost, err := stillUsed(ctx, e.s.cfg.Leader, e.id, locals)
	if err != nil || len(lost) == 0 {
		return err
	}
	return &lostError{lost, ozerr.New(ozerr.BlockNotFound, "container %d lacks %d blocks, such as %d", e.id, len(lost),
		lost[0])}
}

// unreadable reads all blocks, and returns an error that lists those that objects use and too few shards have.
func (e *encodeSource) unreadable(ctx context.Context, blocks []erasure.Block, throttle erasure.Throttle) error {
	var lost []uint64
	read, buf := e.open(), make([]byte, fetchStep)
	for _, b := range blocks {
		var err error
		for off := uint64(0); off < b.Length && err == nil; off += fetchStep {
			piece := buf[:min(fetchStep, b.Length-off)]
			if err = throttle(ctx, len(piece)); err == nil {
				_, err = read(ctx, b.Local, off, piece)
			}
		}
		if _, ok := errors.AsType[*lostError](err); ok {
			lost = append(lost, b.Local)
		} else if err != nil && !errors.Is(err, erasure.ErrDeleted) {
			return err
		}
		if len(lost) == maxLost {
			break
		}
	}
	return e.missing(ctx, lost...)
}

// open returns a reader of blocks for one goroutine.
func (e *encodeSource) open() erasure.Source {
	stream := &erasure.ReadAhead{Stream: e.stream}
	return func(ctx context.Context, local, off uint64, buf []byte) (sums []uint32, err error) {
		req := &dnpb.ReadRequest{
			Block:         &commonpb.BlockID{Container: e.id, Local: local},
			Offset:        off,
			Length:        uint64(len(buf)),
			WantChecksums: true,
		}
		var r store.Response
		if e.shard != nil {
			r, err = e.shard.Gather(ctx, req, buf, stream)
		} else {
			r, err = e.s.set.Read(ctx, req, buf)
		}
		switch {
		case errors.Is(err, ozerr.BlockNotFound), errors.Is(err, erasure.ErrTooFew):
			return nil, cmp.Or(e.missing(ctx, local), erasure.ErrDeleted)
		case err != nil:
			return nil, ozerr.Wrap(ozerr.Unavailable, err, "reading block %d", local)
		}
		payloadIn(buf, r)
		return r.GetChecksums(), nil
	}
}
