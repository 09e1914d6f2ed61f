package client

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// minLocal is the least size of a piece for which it is worth opening a file.
const minLocal = 1 << 20

// localBlock is a block in an open file of a datanode on the same machine.
type localBlock struct {
	node *commonpb.Node
	file *os.File
	resp *dnpb.ReadResponse // location and checksums of the whole block
}

// openLocal opens the block of p, if one of its datanodes is on the same machine.
func (f *fetcher) openLocal(ctx context.Context, p piece) {
	ctx, cancel := context.WithTimeout(ctx, f.c.cfg.HedgeAfter)
	defer cancel()
	for _, n := range f.order(p) {
		node, ok := f.c.nodes.Node(n).(LocalBlocks)
		if !ok || f.c.health.isSlow(n.GetId()) {
			continue
		}
		req := &dnpb.ReadRequest{Block: p.block.GetId(), Offset: p.from, Token: p.block.GetToken()}
		resp, file, err := node.OpenFile(ctx, req)
		if errors.Is(err, errors.ErrUnsupported) {
			continue
		}
		if errors.Is(err, ozerr.Timeout) {
			f.c.health.nodeSlow(n.GetId())
		}
		if err == nil {
			f.local = &localBlock{node: n, file: file, resp: resp}
		}
		return
	}
}

// closeLocal closes the file of the current block.
func (f *fetcher) closeLocal() {
	if f.local != nil {
		_ = f.local.file.Close() // was only read
		f.local = nil
	}
}

// readLocal returns the verified bytes of p from the open file, nil if that is not possible. It
// reads only what is in the page cache: the disk is left to the datanode, which notices when it
// hangs. Wrong bytes do not prove a fault, because the block may have been deleted. So the
// client reads the bytes from the datanode next, and blames it if they are wrong there too.
func (f *fetcher) readLocal(ctx context.Context, p piece) *chunk {
	b := f.local
	if b == nil {
		return nil
	}
	f.first = b.node
	ctx, span := tracing.Start(ctx, "read from the page cache")
	defer span.End(nil)
	from, room := p.from/usualUnit*usualUnit, p.payloadRoom()
	ch := f.c.chunks.get(room)
	payload := ch.mem[:room]
	if !f.readInTime(ctx, ch, payload, from) {
		ch.release()
		return nil
	}
	data, list, err := p.verify(&dnpb.ReadResponse{
		PayloadOffset: from,
		BlockLength:   b.resp.GetBlockLength(),
		Unit:          b.resp.GetUnit(),
		Checksums:     b.resp.GetChecksums(),
	}, payload, f.list)
	if err != nil {
		ch.release()
		f.closeLocal()
		return nil
	}
	f.list, ch.data = list, data
	return ch
}

// readInTime fills buf, which is memory of ch, with the block's bytes from offset from on, and reports
// whether it did. If the read waits for the disk after all, the file is not used any more.
func (f *fetcher) readInTime(ctx context.Context, ch *chunk, buf []byte, from uint64) bool {
	b, done := f.local, make(chan bool, 1)
	ch.hold()
	f.c.start(func() {
		ok := b.read(f.c.readCached, buf, from)
		ch.release()
		done <- ok
	})
	late := time.NewTimer(f.c.cfg.HedgeAfter)
	defer late.Stop()
	select {
	case ok := <-done:
		return ok
	case <-late.C:
		f.c.health.nodeSlow(b.node.GetId())
	case <-ctx.Done():
	}
	f.closeLocal()
	return false
}

// read fills buf with the block's bytes from offset from on, if they are in the page cache.
func (b *localBlock) read(readCached func(*os.File, []byte, int64) bool, buf []byte, from uint64) bool {
	for _, p := range b.resp.GetLocation().GetPieces() {
		n := uint64(p.GetLength())
		if from >= n {
			from -= n
			continue
		}
		piece := buf[:min(uint64(len(buf)), n-from)]
		if !readCached(b.file, piece, int64(p.GetOffset()+from)) {
			return false
		}
		buf, from = buf[len(piece):], 0
		if len(buf) == 0 {
			return true
		}
	}
	return false
}
