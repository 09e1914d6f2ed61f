package erasure

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// abortTimeout bounds the removal of an unfinished shard while this datanode stops.
const abortTimeout = time.Second

// WriteFunc is like Peer.WriteShard.
type WriteFunc func(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error

// draft writes the file of one shard.
type draft struct {
	*Group
	number  int
	to      WriteFunc
	size    uint64 // about that of the file
	written uint64 // after the header
}

// append appends data to the file.
func (w *draft) append(ctx context.Context, data []byte) error {
	for piece := range slices.Chunk(data, step) {
		if err := w.appendStep(ctx, piece, crc32c.Units(nil, piece, unit)); err != nil {
			return err
		}
	}
	return nil
}

// appendStep appends at most a step, with the checksums of its units in sums. The receiver verifies it against them.
func (w *draft) appendStep(ctx context.Context, data []byte, sums []uint32) error {
	req := &dnpb.WriteShardRequest{
		Offset: shardfile.HeaderSize + w.written, Size: w.size, Crc32C: crc32c.Whole(sums, unit, int64(len(data))),
	}
	w.written += uint64(len(data))
	return w.call(ctx, req, data)
}

// commit completes the shard. h is the header of any shard of the encoding.
func (w *draft) commit(ctx context.Context, h shardfile.Header) error {
	h.Number = w.number
	page := h.Encode()
	return w.call(ctx, &dnpb.WriteShardRequest{Commit: true, Crc32C: crc32c.Sum(page)}, page)
}

// abort removes the file unless it is complete, also if ctx has ended. If that fails, its datanode removes it later.
func (w *draft) abort(ctx context.Context) {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
	}
	_ = w.call(ctx, &dnpb.WriteShardRequest{Abort: true}, nil)
}

func (w *draft) call(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
	req.Shard = w.shardID(w.number)
	err := client.Attempt(ctx, callTimeout, nil, func(ctx context.Context) error {
		req.Token = w.coder.cluster.Token(w.container, true)
		return w.to(ctx, req, data)
	})
	if errors.Is(err, ozerr.BlockNotFound) || errors.Is(err, ozerr.ChecksumMismatch) { // would blame the source
		err = ozerr.New(ozerr.Unavailable, "%v", err)
	}
	return ozerr.Wrap(ozerr.CodeOf(err), err, "writing shard %d", w.number)
}
