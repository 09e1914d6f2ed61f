package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	firstBatch = 4 // leases fetched at first; doubles up to Config.LeaseBatch
	// excludeTimeout bounds the request for leases without failed nodes. If om cannot grant such
	// leases, the client accepts others. om needs most of this time if its journal is on the disk that has failed.
	excludeTimeout = 2 * time.Second
)

// lease is the right to write one new block.
type lease struct {
	id       *commonpb.BlockID
	replicas []*commonpb.Node
	scheme   Scheme // unless it is zero, replicas[i] gets piece i
	min      int    // the write fails with fewer acknowledgements
	size     uint64 // most bytes in the block
	expires  time.Time
	token    []byte    // sent with every write; secure mode only
	commitBy time.Time // the block must be complete before this time; zero: no limit
	// onFailedNodes allows replicas on nodes that failed recently: om had no leases without them.
	onFailedNodes bool
	knownSlow     []string // the nodes that were slow when om chose the replicas
}

// tokenExpiresSoon reports whether the block must be committed now, while its token is still valid.
func (l *lease) tokenExpiresSoon() bool { return !l.commitBy.IsZero() && time.Now().After(l.commitBy) }

// blockKind says how a block is to be stored. Blocks of different kinds are in different containers.
type blockKind struct {
	ReplicationConfig
	fixed bool // the scheme was chosen for the object, and does not follow its bucket
	small bool // the object has at most ompb.SmallBlock bytes, or see write_slow_sender.go
}

// leasePool keeps a supply of leases for each kind of block, so that most writes need not ask om.
// For each kind, at most one request to om runs at a time.
type leasePool struct {
	c      *Client
	mu     sync.Mutex
	queues map[blockKind]*leaseQueue
}

type leaseQueue struct {
	ready []lease
	batch int
	fetch *leaseFetch // running request; nil: none
}

type leaseFetch struct {
	done chan struct{}
	err  error
}

// take returns a lease for a block that may be written now.
func (p *leasePool) take(ctx context.Context, kind blockKind) (lease, error) {
	failures := 0
	for {
		l, fetch := p.pop(kind) // either a lease, or a request to om to wait for
		if fetch == nil {
			return l, nil
		}
		select {
		case <-fetch.done:
		case <-ctx.Done():
			return lease{}, ozerr.Ended(ctx, "allocating a block")
		}
		if fetch.err != nil {
			failures++
			// Only unusable leases are worth another request: their container may have closed while om was being asked.
			if fetch.err != errNoUsableLease || failures == p.c.cfg.Attempts {
				return lease{}, fetch.err
			}
		}
	}
}

// peek returns the lease that take would return now, and leaves the lease in the pool.
func (p *leasePool) peek(ctx context.Context, kind blockKind) (lease, error) {
	l, err := p.take(ctx, kind)
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.queues[kind].ready = slices.Insert(p.queues[kind].ready, 0, l)
	}
	return l, err
}

// pop returns a usable lease, or the fetch to wait for. It starts one when few
// leases are left.
func (p *leasePool) pop(kind blockKind) (lease, *leaseFetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[kind]
	if q == nil {
		q = &leaseQueue{batch: min(firstBatch, p.c.cfg.LeaseBatch)}
		p.queues[kind] = q
	}
	var got *lease
	now := time.Now()
	for got == nil && len(q.ready) > 0 {
		l := q.ready[0]
		q.ready = q.ready[1:]
		if p.usable(l, now) {
			got = &l
		}
	}
	runsLow := got == nil || len(q.ready) < q.batch/4 // refill early, so that writes need not wait for om
	if q.fetch == nil && runsLow {
		q.fetch = &leaseFetch{done: make(chan struct{})}
		count := q.batch
		p.c.wg.Go(func() { p.fill(q, kind, count) })
		q.batch = min(2*q.batch, p.c.cfg.LeaseBatch) // only a client that keeps writing gets large batches
	}
	if got != nil {
		return *got, nil
	}
	return lease{}, q.fetch
}

// usable reports whether a new block may still begin with a lease.
func (p *leasePool) usable(l lease, now time.Time) bool {
	if !now.Before(l.expires) || p.c.health.closed.has(l.id.GetContainer()) {
		return false
	}
	// If other datanodes are slow by now, om may choose better replicas.
	if !slices.Equal(l.knownSlow, p.c.Outliers().Slow()) {
		return false
	}
	// Datanodes that have failed recently are accepted only if om had no lease without them.
	return l.onFailedNodes || !slices.ContainsFunc(l.replicas, p.c.health.hasFailed)
}

// forget drops all leases, so that the next writes get new ones.
func (p *leasePool) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, q := range p.queues {
		q.ready = nil
	}
}

// avoidFailedNodes withdraws the permission to use failed nodes from the leases in the pool, after another failure. om
// may have had no better leases only because it was electing a leader, so it is asked again.
func (p *leasePool) avoidFailedNodes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, q := range p.queues {
		for i := range q.ready {
			q.ready[i].onFailedNodes = false
		}
	}
}

// fill asks om for leases and adds them to q.
func (p *leasePool) fill(q *leaseQueue, kind blockKind, count int) {
	ctx, cancel := p.c.omContext(p.c.ctx)
	defer cancel()
	leases, err := p.allocate(ctx, kind, count)
	p.mu.Lock()
	defer p.mu.Unlock()
	q.ready = append(q.ready, leases...)
	q.fetch.err = err
	close(q.fetch.done)
	q.fetch = nil
}

// allocate asks om for leases without recently failed nodes. If there are none, it asks for any leases.
func (p *leasePool) allocate(ctx context.Context, kind blockKind, count int) ([]lease, error) {
	nodes := p.c.health.failed.keys()
	op := &ompb.AllocateBlocks{
		Count: uint32(count), Replication: kind.Replication, Scheme: kind.Scheme, FixedScheme: kind.fixed,
		ExcludeNodes: nodes, FailedAgoNs: p.c.health.failedAgo(nodes), ExcludeContainers: p.c.health.closed.keys(),
		ExcludesFullNodes: slices.ContainsFunc(nodes, p.c.health.full.has), Small: kind.small,
		UnreachableNodes: p.c.health.unreachableNodes(), SlowNodes: p.c.Outliers().Slow(),
	}
	if len(nodes) > 0 {
		short, cancel := context.WithTimeout(ctx, excludeTimeout)
		leases, err := p.request(short, op, false)
		cancel()
		if err == nil {
			return leases, nil
		}
		if err == errNoUsableLease && p.isOutdated(op) { // ask again, with the failures that became known meanwhile
			return p.allocate(ctx, kind, count)
		}
		mayNeedFailedNodes := isAnyOf(err, ozerr.Unavailable, ozerr.Timeout, ozerr.DiskFull)
		if !mayNeedFailedNodes {
			return nil, err
		}
		op.ExcludeNodes = nil
	}
	onFailedNodes := len(nodes) > 0
	return p.request(ctx, op, onFailedNodes)
}

// isOutdated reports whether the client has learnt more about the datanodes since it made a request.
func (p *leasePool) isOutdated(op *ompb.AllocateBlocks) bool {
	return !slices.Equal(op.SlowNodes, p.c.Outliers().Slow()) ||
		hasOthers(p.c.health.failed.keys(), op.ExcludeNodes) ||
		hasOthers(p.c.health.unreachableNodes(), op.UnreachableNodes) ||
		hasOthers(p.c.health.closed.keys(), op.ExcludeContainers)
}

// hasOthers reports whether now has an element that before lacks.
func hasOthers[E comparable](now, before []E) bool {
	return slices.ContainsFunc(now, func(e E) bool { return !slices.Contains(before, e) })
}

// errNoUsableLease also occurs if another writer has found a container closed while om was asked for blocks in it.
var errNoUsableLease = ozerr.New(ozerr.Unavailable, "the metadata server grants no block that can be written")

// request asks om for leases, and returns the usable ones. If there are none, the error is errNoUsableLease.
func (p *leasePool) request(ctx context.Context, op *ompb.AllocateBlocks, onFailedNodes bool) ([]lease, error) {
	asked := time.Now()
	resp, err := p.c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, err
	}
	granted := resp.GetLeases()
	for _, id := range granted.GetRestartedNodes() {
		p.c.health.nodeWorks(id)
	}
	var out []lease
	now := time.Now()
	size := granted.GetBlockSize()
	if size > usualUnit {
		size -= size % usualUnit // all chunks of a block but the last are whole units
	}
	for _, g := range granted.GetLeases() {
		l := lease{
			id: g.GetId(), replicas: g.GetReplicas(), size: size, scheme: ompb.SchemeOf(g.GetEncoding()),
			min:     min(max(int(g.GetMinReplicas()), 1), len(g.GetReplicas())),
			expires: asked.Add(time.Duration(granted.GetValidNs())), onFailedNodes: onFailedNodes, token: g.GetToken(),
			knownSlow: op.SlowNodes,
		}
		if valid := time.Duration(granted.GetTokenValidNs()); valid > 0 {
			// A block begins in the first half of its token's life. The last quarter is spare, as clocks may differ.
			l.expires = asked.Add(min(time.Duration(granted.GetValidNs()), valid/2))
			l.commitBy = asked.Add(valid / 4 * 3)
		}
		wellFormed := len(l.replicas) >= max(l.scheme.Shards(), 1) && l.size > 0
		if wellFormed && p.usable(l, now) {
			out = append(out, l)
		}
	}
	if len(out) == 0 {
		return nil, errNoUsableLease
	}
	return out, nil
}
