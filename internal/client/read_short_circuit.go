// This file makes short-circuit reads: a datanode on this machine streams the wanted range of a block from its page
// cache, without a request for each piece.
//
// Invariant: a failure here has no effect but that the rest of the block is read over the network. Even wrong bytes
// prove no damage, because a deletion can erase them on their way.

package client

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// minShortCircuit is the shortest range of a block that is worth a connection of its own.
const minShortCircuit = 1 << 20

// shortCircuit is the state of a fetcher's short-circuit read of its current block.
type shortCircuit struct {
	stream io.ReadCloser      // nil if none is open
	resp   *dnpb.ReadResponse // its PayloadOffset follows the stream
	failed bool
}

// close ends the stream, if there is one. The next piece opens another.
func (s *shortCircuit) close() {
	if s.stream != nil {
		_ = s.stream.Close() // it was only read
		s.stream = nil
	}
}

// readShortCircuit returns the verified bytes of a piece, or false if they must be read over the network.
func (f *fetcher) readShortCircuit(ctx context.Context, wanted piece) (response, bool) {
	s := &f.shortCircuit
	if isNext := s.resp.GetPayloadOffset() == wanted.from/checksumUnit*checksumUnit; !isNext {
		s.close()
	}
	if s.stream == nil && !s.failed && wanted.rangeEnd >= wanted.from+minShortCircuit {
		s.resp, s.stream = f.c.openShortCircuit(ctx, wanted)
		s.failed = s.stream == nil
	}
	if s.stream == nil {
		return response{}, false
	}

	buffer := f.c.chunks.get(wanted.widenedSize())
	var checksums *blockChecksums
	_, err := io.ReadFull(s.stream, buffer.mem)
	if err == nil {
		buffer.data, checksums, err = wanted.verify(s.resp, buffer.mem, f.checksums)
	}
	if err != nil {
		buffer.release()
		s.close()
		s.failed = true
		return response{}, false
	}
	s.resp.PayloadOffset += uint64(len(buffer.mem))
	if wanted.to == wanted.rangeEnd {
		s.close()
	}
	return response{chunk: buffer, checksums: checksums}, true
}

// openShortCircuit asks the replicas for a stream from the piece to the end of its range. It returns nil without one.
func (c *Client) openShortCircuit(ctx context.Context, wanted piece) (*dnpb.ReadResponse, io.ReadCloser) {
	req := &dnpb.ReadRequest{
		Block:         wanted.block.GetId(),
		Offset:        wanted.from,
		Length:        wanted.rangeEnd - wanted.from,
		WantChecksums: true,
		Token:         wanted.block.GetToken(),
	}
	for _, n := range c.readOrder(wanted.replicas.GetNodes()) {
		node, ok := c.nodes.Node(n).(ShortCircuitBlocks)
		if !ok || c.health.isSlow(n) {
			continue
		}
		resp, stream, err := node.OpenShortCircuit(ctx, req, c.cfg.HedgeAfter)
		if err == nil {
			return resp, stream
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.health.nodeSlow(n.GetId()) // or a frozen datanode would delay every block
			break
		}
	}
	return nil, nil
}

// closeIdleShortCircuit lets go of the pages that wait in the stream of a paused download. r.mu is held, so no fetch
// can begin.
func (r *objectReader) closeIdleShortCircuit() {
	select {
	case <-r.lastFetchDone[0]: // the other fetcher reads only stripes
		r.fetchers[0].shortCircuit.close()
	default:
	}
}
