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
	minAcks  int    // the write fails with fewer acknowledgements
	size     uint64 // most bytes in the block
	startBy  time.Time
	token    []byte    // sent with every write; secure mode only
	commitBy time.Time // the block must be complete before this time; zero: no limit
	// mayUseFailedNodes allows replicas on nodes that failed recently: om had no leases without them.
	mayUseFailedNodes   bool
	slowNodesConsidered []string // the nodes that were slow when om chose the replicas
}

// tokenExpiresSoon reports whether the block must be committed now, while its token is still valid.
func (l *lease) tokenExpiresSoon() bool { return !l.commitBy.IsZero() && time.Now().After(l.commitBy) }

// blockKind says how a block is to be stored. Blocks of different kinds are in different containers.
type blockKind struct {
	ReplicationConfig
	fixedScheme bool // the scheme was chosen for the object, and does not follow its bucket
	small       bool // the object has at most ompb.SmallBlock bytes, or see write_slow_sender.go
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

// pop takes a lease for writing a new block from the pool, and discards unusable leases on the way. When the pool runs
// low, pop fetches more from om in the background. If the pool is empty, it returns that fetch instead of a lease, and
// the caller must wait for the fetch and try again.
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

// usable reports whether a lease, which may have been in the pool for a while, is still good for starting a block.
func (p *leasePool) usable(candidate lease, now time.Time) bool {
	expired := !now.Before(candidate.startBy)
	if expired || p.c.health.closed.has(candidate.id.GetContainer()) {
		return false
	}

	// om chose the replicas in view of the datanodes that were slow at the time. If that set has changed, a new lease
	// may have better replicas.
	if !slices.Equal(candidate.slowNodesConsidered, p.c.Outliers().Slow()) {
		return false
	}

	if candidate.mayUseFailedNodes { // a last resort: om could not grant a lease that avoids failed datanodes
		return true
	}
	return !slices.ContainsFunc(candidate.replicas, p.c.health.hasFailed)
}

// forget drops all leases, so that the next writes get new ones.
func (p *leasePool) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, q := range p.queues {
		q.ready = nil
	}
}

// avoidFailedNodes makes the pool stop handing out leases that include a failed datanode. It is called whenever a write
// to a datanode fails.
//
// The pool accepts such leases as a last resort, for example during an election, and marks them with mayUseFailedNodes.
// om may have better leases by now. Clearing the mark makes the pool drop the bad leases and ask om again.
func (p *leasePool) avoidFailedNodes() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, queue := range p.queues {
		for i := range queue.ready {
			queue.ready[i].mayUseFailedNodes = false
		}
	}
}

// fill performs the pending fetch of q: it asks om for count block leases, adds them to q, and wakes the writers that
// wait for q.fetch.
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

// allocate asks om for count block leases, preferably on datanodes that have not failed recently. If om cannot grant
// such leases quickly, allocate accepts leases on any datanodes, because a failed datanode may be back by now.
func (p *leasePool) allocate(ctx context.Context, kind blockKind, count int) ([]lease, error) {
	for {
		op := p.newAllocateRequest(kind, count)
		if len(op.ExcludeNodes) == 0 { // no datanode has failed, so there is nothing to fall back to
			return p.request(ctx, op, false /* mayUseFailedNodes */)
		}

		briefCtx, cancel := context.WithTimeout(ctx, excludeTimeout)
		leases, err := p.request(briefCtx, op, false /* mayUseFailedNodes */)
		cancel()
		switch {
		case err == nil:
			return leases, nil
		case err == errNoUsableLease && p.isOutdated(op):
			continue // further failures became known while om was answering, so ask again with an up-to-date request
		case isAnyOf(err, ozerr.Unavailable, ozerr.Timeout, ozerr.DiskFull):
			// The remaining datanodes may be too few or too full.
			op.ExcludeNodes = nil
			return p.request(ctx, op, true /* mayUseFailedNodes */)
		default:
			return nil, err
		}
	}
}

// newAllocateRequest builds a request for count block leases. The request tells om which datanodes and containers this
// client has recently had trouble with, so that om can avoid them.
func (p *leasePool) newAllocateRequest(kind blockKind, count int) *ompb.AllocateBlocks {
	health := p.c.health
	failedNodes := health.failed.keys()
	return &ompb.AllocateBlocks{
		Count:       uint32(count),
		Replication: kind.Replication,
		Scheme:      kind.Scheme,
		FixedScheme: kind.fixedScheme,
		Small:       kind.small,

		ExcludeNodes:      failedNodes,
		FailedAgoNs:       health.failedAgo(failedNodes),
		ExcludeContainers: health.closed.keys(),
		ExcludesFullNodes: slices.ContainsFunc(failedNodes, health.full.has),
		UnreachableNodes:  health.unreachableNodes(),
		SlowNodes:         p.c.Outliers().Slow(),
	}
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

// request sends op to om, and returns those of the granted leases that are usable, or errNoUsableLease if none is. A
// lease that includes a recently failed datanode counts as usable only if mayUseFailedNodes is set.
func (p *leasePool) request(ctx context.Context, op *ompb.AllocateBlocks, mayUseFailedNodes bool) ([]lease, error) {
	requestedAt := time.Now()
	resp, err := p.c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, err
	}
	batch := resp.GetLeases()
	for _, id := range batch.GetRestartedNodes() { // om has seen these datanodes start again since they failed
		p.c.health.nodeWorks(id)
	}

	now := time.Now()
	startBy, commitBy := leaseDeadlines(requestedAt, time.Duration(batch.GetValidNs()),
		time.Duration(batch.GetTokenValidNs()))
	blockSize := batch.GetBlockSize()
	if blockSize > checksumUnit {
		blockSize -= blockSize % checksumUnit // keeps writes aligned when a body continues in the next block
	}

	var leases []lease
	for _, granted := range batch.GetLeases() {
		replicas := granted.GetReplicas()
		minAcks := max(int(granted.GetMinReplicas()), 1)
		candidate := lease{
			id:                  granted.GetId(),
			replicas:            replicas,
			scheme:              ompb.SchemeOf(granted.GetEncoding()),
			minAcks:             min(minAcks, len(replicas)),
			size:                blockSize,
			token:               granted.GetToken(),
			startBy:             startBy,
			commitBy:            commitBy,
			mayUseFailedNodes:   mayUseFailedNodes,
			slowNodesConsidered: op.SlowNodes, // om already knew these to be slow when it chose the replicas
		}
		hasEnoughNodes := len(replicas) > 0 && len(replicas) >= candidate.scheme.Shards()
		wellFormed := hasEnoughNodes && blockSize > 0
		if wellFormed && p.usable(candidate, now) {
			leases = append(leases, candidate)
		}
	}
	if len(leases) == 0 {
		return nil, errNoUsableLease
	}
	return leases, nil
}

// leaseDeadlines returns by when a leased block must be started, and by when it must be committed.
//
// The lease itself limits only the start. In secure mode, every write also needs the block's access token, which has a
// lifetime of its own. Without a token, tokenLifetime is 0, and commitBy is the zero time, which means no limit.
func leaseDeadlines(requestedAt time.Time, leaseLifetime, tokenLifetime time.Duration) (startBy, commitBy time.Time) {
	if tokenLifetime <= 0 {
		return requestedAt.Add(leaseLifetime), time.Time{}
	}
	// Start within the first half of the token's life, to leave time for writing. Keep the last quarter as a margin,
	// because the datanodes' clocks may differ.
	startBy = requestedAt.Add(min(leaseLifetime, tokenLifetime/2))
	commitBy = requestedAt.Add(tokenLifetime / 4 * 3)
	return startBy, commitBy
}
