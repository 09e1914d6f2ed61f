// Reads of blocks in encoded containers. Every datanode with a shard answers for all blocks.

package datanode

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// locationAge is how long the datanodes of an encoded container are remembered while reads succeed.
	locationAge = 30 * time.Second
	// locateTimeout bounds the request for them while a client waits.
	locateTimeout = 2 * time.Second
	// maxLocations is of how many containers they are remembered.
	maxLocations = 4096
)

// readBlock answers a read from a replica, from a shard, or with the help of other datanodes. During a
// conversion a datanode can have a replica and shards of several epochs. A block is the same in all.
func (s *Server) readBlock(ctx context.Context, req *dnpb.ReadRequest, mem []byte) (store.Response, error) {
	r, err := s.set.Read(ctx, req, mem)
	if err == nil || ctx.Err() != nil || errors.Is(err, ozerr.InProgress) {
		return r, err
	}
	elsewhere := false
	for _, sh := range s.set.Shards(req.GetBlock().GetContainer()) {
		if r, err = sh.Read(ctx, req, mem); err == nil || errors.Is(err, ozerr.InProgress) {
			return r, err
		}
		elsewhere = elsewhere || err == store.ErrElsewhere
	}
	if !elsewhere {
		return r, err
	}
	return s.gather(ctx, req, mem)
}

// gather answers a read with bytes of other shards. It answers before the client's deadline, and marks errors that
// are not this datanode's fault, so that the client does not avoid it.
func (s *Server) gather(ctx context.Context, req *dnpb.ReadRequest, mem []byte) (store.Response, error) {
	if ms := req.GetProgressMs(); ms > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
		defer cancel()
	}
	id := req.GetBlock().GetContainer()
	known, ok := s.locations.Get(id)
	var r store.Response
	var err error
	if ok && time.Since(known.at) < locationAge {
		if r, err = s.gatherFrom(ctx, known, req, mem); err == nil {
			return r, nil
		}
	}
	briefly, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	switch now, lerr := s.locate(briefly, id); {
	case lerr == nil && (err == nil || !proto.Equal(now.info, known.info)):
		r, err = s.gatherFrom(ctx, now, req, mem)
	case err == nil && ok: // om does not answer, and the shards may still be where they were
		r, err = s.gatherFrom(ctx, known, req, mem)
	case err == nil:
		err = lerr
	}
	if errors.Is(err, erasure.ErrTooFew) || errors.Is(err, ozerr.Unavailable) || errors.Is(err, ozerr.Timeout) {
		err = &ozerr.Error{Code: ozerr.Unavailable, Message: err.Error(), Detail: ozerr.OtherShards}
	}
	return r, err
}

func (s *Server) gatherFrom(ctx context.Context, l location, req *dnpb.ReadRequest,
	mem []byte) (store.Response, error) {
	sh, stream, err := s.streamOf(l.info, erasure.ForClient)
	if err != nil {
		return store.Response{}, err
	}
	start := time.Now()
	r, err := sh.Gather(ctx, req, mem, stream)
	s.metrics.count(s.metrics.gathers, len(r.Payload), start, err)
	return r, err
}

// location is what om has said about a container.
type location struct {
	info *ompb.ContainerBlocks // without blocks
	at   time.Time
}

// locate asks om where the shards of a container are.
func (s *Server) locate(ctx context.Context, id uint64) (location, error) {
	if s.cfg.Leader == nil {
		return location{}, ozerr.New(ozerr.Unavailable, "finding the shards of container %d needs a connection to om",
			id)
	}
	page, err := listBlocksAtOM(ctx, s.cfg.Leader, id, 0, 1)
	if err != nil {
		return location{}, err
	}
	l := location{&ompb.ContainerBlocks{Container: page.GetContainer(), Nodes: page.GetNodes()}, time.Now()}
	s.locations.Add(id, l)
	return l, nil
}

// streamOf returns this datanode's shard of the encoding that om names in page, and the stream of all shards.
func (s *Server) streamOf(page *ompb.ContainerBlocks, patience erasure.Patience) (*store.Shard, erasure.Stream, error) {
	c := page.GetContainer()
	for _, sh := range s.set.Shards(c.GetId()) {
		if sh.Epoch() == c.GetEncoding().GetEpoch() && sh.ShardLen() > 0 {
			g, err := s.coder.Group(c.GetId(), c.GetEncoding(), holders(page))
			return sh, erasure.Stream{Group: g, ShardLen: sh.ShardLen(), Patience: patience}, err
		}
	}
	return nil, erasure.Stream{}, ozerr.New(ozerr.ContainerNotFound, "no current shard of container %d is here",
		c.GetId())
}

// holders returns the datanode of each shard of a container; nil for one that is not registered.
func holders(page *ompb.ContainerBlocks) []*commonpb.Node {
	nodes := make([]*commonpb.Node, len(page.GetContainer().GetNodes()))
	for _, n := range page.GetNodes() {
		if i := slices.Index(page.GetContainer().GetNodes(), n.GetId()); i >= 0 {
			nodes[i] = n
		}
	}
	return nodes
}
