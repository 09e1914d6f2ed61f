// Package erasure encodes containers as shards on several datanodes, reads them, and rebuilds lost shards.
// Package shardfile specifies the file of a shard, and package store keeps it. DESIGN.md lists the promises.
//
// The code is the default of github.com/klauspost/reedsolomon: systematic Reed-Solomon over GF(2^8), from a
// Vandermonde matrix. Stored shards depend on it, so it must never change.
package erasure

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/klauspost/reedsolomon"
	"golang.org/x/sync/semaphore"

	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// step is how many bytes of each shard are handled at a time: whole checksum units.
	step = 1 << 20
	// maxDecoding bounds the memory of the shards from which bytes are being calculated.
	maxDecoding = 128 << 20
	// callTimeout bounds a call of a datanode, which moves at most one step.
	callTimeout = 30 * time.Second
	// A datanode that did not answer in time is asked last for avoidSlow. One that could not be reached is
	// tried again sooner, because that costs little.
	avoidSlow        = 30 * time.Second
	avoidUnreachable = time.Second
)

// Peer stores shards. It is a *dnclient.Node over the network, or a *datanode.Server in the same process. Its
// methods return soon after ctx ends, and do not use data or buf afterwards.
type Peer interface {
	// WriteShard writes to the file of a new shard: see dnpb.WriteShardRequest.
	WriteShard(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error
	// ReadShard fills buf, whose length matches req: see dnpb.ReadShardRequest.
	ReadShard(ctx context.Context, req *dnpb.ReadShardRequest, buf []byte) error
	// Served returns a number that changes while the datanode serves clients. It does not call the datanode.
	Served() uint64
}

// Cluster connects a Coder to the datanodes.
type Cluster interface {
	// ID returns the id of this datanode.
	ID() string
	// Peer returns a datanode, which may be this one.
	Peer(n *commonpb.Node) (Peer, error)
	// Token returns a token to read or write the shards of a container; nil in open mode.
	Token(container uint64, write bool) []byte
}

// Coder holds what all encoded containers of a datanode share. It is safe for concurrent use.
type Coder struct {
	cluster Cluster
	memory  *semaphore.Weighted
	buffers sync.Pool // *[step]byte
	random  uint64    // see fetch.order

	mu    sync.Mutex
	codes map[[2]int]reedsolomon.Encoder // by the numbers of data and parity shards
	avoid map[string]time.Time           // datanodes, and until when
}

// NewCoder returns a Coder for a datanode.
func NewCoder(cluster Cluster) *Coder {
	return &Coder{
		cluster: cluster, memory: semaphore.NewWeighted(maxDecoding), random: rand.Uint64(),
		buffers: sync.Pool{New: func() any { return new([step]byte) }},
		codes:   map[[2]int]reedsolomon.Encoder{}, avoid: map[string]time.Time{},
	}
}

// Group is the shards of one encoding of a container. It is safe for concurrent use.
type Group struct {
	coder            *Coder
	code             reedsolomon.Encoder
	container, epoch uint64
	data, parity     int
	nodes            []*commonpb.Node
}

// Group returns the shards of a container. nodes[i] holds shard i; its id is empty if unknown. The error is
// InvalidArgument if they do not match the encoding.
func (c *Coder) Group(container uint64, e *commonpb.Encoding, nodes []*commonpb.Node) (*Group, error) {
	k, m := int(e.GetData()), int(e.GetParity())
	if k < 1 || m < 1 || k+m > shardfile.MaxShards || k+m != len(nodes) {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d data and %d parity shards on %d datanodes", k, m, len(nodes))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	code := c.codes[[2]int{k, m}]
	if code == nil {
		var err error
		if code, err = reedsolomon.New(k, m, reedsolomon.WithMaxGoroutines(1)); err != nil {
			return nil, ozerr.Wrap(ozerr.InvalidArgument, err, "%d data and %d parity shards", k, m)
		}
		c.codes[[2]int{k, m}] = code
	}
	return &Group{
		coder: c, code: code, container: container, epoch: e.GetEpoch(), data: k, parity: m, nodes: nodes,
	}, nil
}

// avoidNode makes reads ask a datanode last for the time d.
func (c *Coder) avoidNode(id string, d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.avoid[id] = time.Now().Add(d)
}

func (c *Coder) avoids(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	until, ok := c.avoid[id]
	if ok && time.Now().After(until) {
		delete(c.avoid, id)
		return false
	}
	return ok
}

// Served returns a number that changes while one of the datanodes with a shard serves clients.
func (g *Group) Served() (sum uint64) {
	for _, n := range g.nodes {
		if n.GetId() == "" {
			continue
		}
		if peer, err := g.coder.cluster.Peer(n); err == nil {
			sum += peer.Served()
		}
	}
	return sum
}

func (g *Group) shardID(number int) *dnpb.ShardID {
	return &dnpb.ShardID{Container: g.container, Epoch: g.epoch, Number: uint32(number)}
}

// readShard fills buf with bytes of the file of a shard.
func (g *Group) readShard(ctx context.Context, number int, buf []byte, off uint64, verify bool) error {
	node := g.nodes[number]
	peer, err := g.coder.cluster.Peer(node)
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		err = peer.ReadShard(limited, &dnpb.ReadShardRequest{
			Shard: g.shardID(number), Offset: off, Length: uint64(len(buf)), Verify: verify,
			Token: g.coder.cluster.Token(g.container, false),
		}, buf)
	}
	if ctx.Err() == nil && ozerr.CodeOf(err) == ozerr.Unavailable {
		g.coder.avoidNode(node.GetId(), avoidUnreachable)
	}
	return ozerr.Wrap(ozerr.CodeOf(err), err, "shard %d at datanode %s", number, node.GetId())
}
