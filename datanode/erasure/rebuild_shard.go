package erasure

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Rebuild writes a shard of the group with write, and returns when it is durable and verified. It copies the
// good units of that shard, if it has a datanode, and calculates the others. The error wraps ErrTooFew if that
// is not possible.
func (g *Group) Rebuild(ctx context.Context, number int, write WriteFunc, throttle Throttle) error {
	if number < 0 || number >= len(g.nodes) {
		return ozerr.New(ozerr.InvalidArgument, "shard %d of %d", number, len(g.nodes))
	}
	m, err := g.findMetadata(ctx, number)
	if err != nil {
		return err
	}
	w := &draft{Group: g, number: number, to: write, size: m.header.Size()}
	if err = g.rebuild(ctx, m, w, throttle); err != nil {
		w.abort(ctx)
	}
	return err
}

func (g *Group) rebuild(ctx context.Context, m metadata, w *draft, throttle Throttle) error {
	if err := g.rebuildShard(ctx, m, w, throttle); err != nil {
		return err
	}
	if err := w.append(ctx, m.bytes); err != nil {
		return err
	}
	m.header.Written = max(m.header.Written+1, uint64(time.Now().UnixMilli()))
	return w.commit(ctx, m.header)
}

// rebuildShard writes each step of the shard while it reads the next one.
func (g *Group) rebuildShard(ctx context.Context, m metadata, w *draft, throttle Throttle) error {
	size := m.header.ShardLen
	var read, next []byte // the steps before and at off
	var sums []uint32     // of read
	write := func(ctx context.Context) error {
		if len(read) == 0 {
			return nil
		}
		defer failpoint.Hit("dn/rebuild-mid")
		return w.appendStep(ctx, read, sums)
	}
	for off := uint64(0); off < size; off += step {
		n := int(min(step, size-off))
		if err := throttle(ctx, n); err != nil {
			return err
		}
		next = slices.Grow(next[:0], n)[:n]
		both, bothCtx := errgroup.WithContext(ctx)
		both.Go(func() error { return write(bothCtx) })
		both.Go(func() error { return g.readChecked(bothCtx, w.number, next, off, m.sums[off/unit:]) })
		if err := both.Wait(); err != nil {
			return err
		}
		read, next, sums = next, read, m.sums[off/unit:][:(n+unit-1)/unit]
	}
	return write(ctx)
}

// readChecked fills buf with units of a shard that match sums. If one does not, it is read again from shards that
// verify their bytes, so that a damaged shard is left out, and reports itself.
func (g *Group) readChecked(ctx context.Context, number int, buf []byte, off uint64, sums []uint32) error {
	all := fetch{Group: g, want: number, dst: buf, off: off, patience: ForUpkeep}
	failed := all.run(ctx) != nil
	for i := 0; i*unit < len(buf); i++ {
		data := buf[i*unit : min((i+1)*unit, len(buf))]
		if !failed && crc32c.Sum(data) == sums[i] {
			continue
		}
		one := fetch{Group: g, want: number, dst: data, off: off + uint64(i)*unit, verify: true, patience: ForUpkeep}
		if err := one.run(ctx); err != nil {
			return err
		}
		if crc32c.Sum(data) != sums[i] {
			return ozerr.New(ozerr.ChecksumMismatch, "unit %d of shard %d differs from its checksum",
				one.off/unit, number)
		}
	}
	return nil
}

// metadata is what the file of a shard contains besides the shard's bytes.
type metadata struct {
	header shardfile.Header
	bytes  []byte
	sums   []uint32 // of the units of the shard
}

// findMetadata returns the metadata for a shard, from the first shard in which it is good.
func (g *Group) findMetadata(ctx context.Context, number int) (metadata, error) {
	last := "no datanode is known"
	for _, from := range (&fetch{Group: g, want: number}).order() {
		m, err := g.readMetadata(ctx, from, number)
		if err == nil || ctx.Err() != nil {
			return m, err
		}
		last = err.Error()
	}
	return metadata{}, fmt.Errorf("%w: no shard of container %d has a good index (%s)", ErrTooFew, g.container, last)
}

func (g *Group) readMetadata(ctx context.Context, from, number int) (m metadata, err error) {
	page := make([]byte, shardfile.HeaderSize)
	if err := g.readShard(ctx, from, page, 0, false); err != nil {
		return m, err
	}
	h, err := shardfile.ParseHeader(page)
	if err != nil {
		return m, err
	}
	if h.Container != g.container || h.Epoch != g.epoch || h.Data != g.data || h.Parity != g.parity {
		return m, fmt.Errorf("shard %d belongs to another encoding", from)
	}
	h.Number = number
	m = metadata{header: h, bytes: make([]byte, h.Size()-h.MetaAt())}
	for off := 0; off < len(m.bytes); off += step {
		piece := m.bytes[off:min(off+step, len(m.bytes))]
		if err := g.readShard(ctx, from, piece, h.MetaAt()+uint64(off), false); err != nil {
			return m, err
		}
	}
	m.sums, err = shardfile.ShardSums(h, m.bytes)
	return m, err
}
