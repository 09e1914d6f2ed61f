// Copying a block from other datanodes, for a reconciliation.

package datanode

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// errLocalStore marks a failure of this datanode. Trying another source would not help.
var errLocalStore = errors.New("storing the block failed")

// fetch copies a block from the first source with good bytes. If all fail, it prefers an
// error that may not occur again.
func (r *reconcile) fetch(ctx context.Context, w wantedBlock) error {
	if len(r.order.GetSources()) == 0 {
		return ozerr.New(ozerr.BlockNotFound, "no source for block %d", w.Local)
	}
	var best error
	for _, n := range r.sources(w.Local) {
		err := r.fetchFrom(ctx, n, w)
		if err == nil || ctx.Err() != nil || errors.Is(err, errLocalStore) {
			return err
		}
		r.demote(n, !isLost(err))
		if best == nil || isLost(best) {
			best = ozerr.Wrap(ozerr.Unavailable, err, "block %d from datanode %s", w.Local, n.GetId())
		}
	}
	return best
}

// sources returns the sources of a block. If they have shards, the one in which it begins is first. Those that
// failed to answer are last, so that not every block waits for them.
func (r *reconcile) sources(local uint64) []*commonpb.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	good, slow := []*commonpb.Node{}, []*commonpb.Node{}
	first := r.container.GetEncoding().GetFirstBlocks()
	home := sort.Search(len(first), func(i int) bool { return first[i] > local }) - 1
	for _, n := range r.order.GetSources() {
		switch {
		case r.slow[n.GetId()]:
			slow = append(slow, n)
		case home >= 0 && slices.Index(r.container.GetNodes(), n.GetId()) == home:
			good = slices.Insert(good, 0, n)
		default:
			good = append(good, n)
		}
	}
	return append(good, slow...)
}

func (r *reconcile) demote(n *commonpb.Node, slow bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.slow[n.GetId()] = slow
}

func (r *reconcile) fetchFrom(ctx context.Context, n *commonpb.Node, w wantedBlock) error {
	s := &sourceReader{r: r, src: r.nodes.Node(n), node: n.GetId(), w: w, buf: make([]byte, min(fetchStep, w.Length))}
	first, err := s.read(ctx, 0, len(s.buf))
	if err != nil {
		return err
	}
	err = r.repair.Put(ctx, store.Block{Local: w.Local, Length: w.Length, CRC: s.crc},
		func(off uint64, size int) ([]byte, error) {
			if off == 0 {
				return first, nil
			}
			data, err := s.read(ctx, off, size)
			s.sourceErr = err
			return data, err
		})
	if err != nil && s.sourceErr == nil && !errors.Is(err, ozerr.ChecksumMismatch) {
		return errors.Join(errLocalStore, err)
	}
	if err == nil {
		r.fetched(int(w.Length))
	}
	return err
}

// sourceReader reads a block from one source. It verifies each unit against its checksum, the
// list of these checksums against the block's checksum, and the latter against om's.
type sourceReader struct {
	r         *reconcile
	src       client.Blocks
	node      string
	w         wantedBlock
	buf       []byte
	sums      []uint32 // of the whole block, from the first response
	crc       uint32
	sourceErr error
}

func (s *sourceReader) read(ctx context.Context, off uint64, n int) ([]byte, error) {
	if err := s.r.throttle(ctx, n); err != nil {
		return nil, err
	}
	var resp *dnpb.ReadResponse
	var data []byte
	err := client.Attempt(ctx, sourceTimeout, nil, func(ctx context.Context) (err error) {
		resp, data, err = s.src.Read(ctx, &dnpb.ReadRequest{
			Block:  &commonpb.BlockID{Container: s.r.order.GetContainer(), Local: s.w.Local},
			Offset: off, Length: uint64(n), WantChecksums: off == 0, Token: s.r.order.GetToken(), Node: s.node,
			ProgressMs: client.ProgressMs(sourceTimeout),
		}, s.buf)
		return err
	})
	if err != nil {
		return nil, err
	}
	if off == 0 {
		if err := s.checkSums(resp); err != nil {
			return nil, err
		}
	}
	if resp.GetPayloadOffset() != off || len(data) != n {
		return nil, s.mismatch("sent %d bytes from %d, not %d from %d", len(data), resp.GetPayloadOffset(), n, off)
	}
	for i, got := range crc32c.Units(nil, data, format.Unit) {
		if at := int(off/format.Unit) + i; got != s.sums[at] {
			return nil, s.mismatch("unit %d sums to %08x, not %08x", at, got, s.sums[at])
		}
	}
	return data, nil
}

// checkSums stores the list of unit checksums if it belongs to the block that om lists.
func (s *sourceReader) checkSums(resp *dnpb.ReadResponse) error {
	units := int((s.w.Length + format.Unit - 1) / format.Unit)
	if resp.GetBlockLength() != s.w.Length || resp.GetUnit() != format.Unit || len(resp.GetChecksums()) != units {
		return s.mismatch("has %d bytes in %d units, not %d in %d", resp.GetBlockLength(), len(resp.GetChecksums()),
			s.w.Length, units)
	}
	s.sums, s.crc = slices.Clone(resp.GetChecksums()), crc32c.Whole(resp.GetChecksums(), format.Unit, int64(s.w.Length))
	if s.w.hasCRC && s.crc != s.w.CRC {
		return s.mismatch("sums to %08x, not %08x", s.crc, s.w.CRC)
	}
	return nil
}

func (s *sourceReader) mismatch(format string, args ...any) error {
	return ozerr.Wrap(ozerr.ChecksumMismatch, ozerr.New(ozerr.ChecksumMismatch, format, args...),
		"block %d at datanode %s", s.w.Local, s.node)
}
