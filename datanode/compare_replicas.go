package datanode

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// comparison finds replicas that lack blocks that om lists, for example after a data directory
// was restored from an older copy. It compares all containers, including open ones, after the
// datanode starts, and after om restarts, possibly with a different state. A new leader only
// receives the replicas that are already known to be incomplete.
//
// It requests one page at a time from om, and then pauses for as long as the response took. So om
// keeps half of its time for other work, even if many datanodes start together.
type comparison struct {
	s    *Server
	wake chan struct{} // capacity 1

	mu             sync.Mutex
	mustCompareAll bool          // all containers have to be compared
	created        []store.LogID // these logs have to be compared
	running        bool
	leader         leadership
	incomplete     map[uint64]bool // containers
}

// leadership is one term of one om.
type leadership struct {
	om   *link
	term uint64
}

// comparisonRetry is the pause after an unanswered request.
const comparisonRetry = time.Second

var errIncomplete = errors.New("the replica lacks blocks that the metadata server lists")

func newComparison(s *Server) *comparison {
	return &comparison{s: s, wake: make(chan struct{}, 1), mustCompareAll: true, incomplete: map[uint64]bool{}}
}

// addCreated has a new log compared. om may list blocks of an earlier log, which was lost while the datanode was down.
func (c *comparison) addCreated(log store.LogID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.created = append(c.created, log)
}

// noResponse records that an om did not answer a heartbeat.
func (c *comparison) noResponse() {
	lostAllOMs := !c.s.connected() // they may come back with other metadata
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mustCompareAll = c.mustCompareAll || lostAllOMs
}

// handleResponse starts the comparisons that are due when the leader answers a heartbeat. A leader that wants a full
// report has restarted, possibly with other metadata, so all containers are compared again.
func (c *comparison) handleResponse(l *link, response *dnpb.HeartbeatResponse) {
	if !response.GetLeader() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mustCompareAll = c.mustCompareAll || response.GetWantFullReport()
	leader := leadership{om: l, term: response.GetTerm()}
	if c.leader != leader { // a new leader does not know what the old one was told
		c.leader = leader
		for id := range c.incomplete {
			c.report(id)
		}
	}
	if c.mustCompareAll || len(c.created) > 0 {
		signal(c.wake)
	}
}

// report tells om that a replica is incomplete, in the form of a bad block without a local id.
func (c *comparison) report(container uint64) {
	if c.s.bad.add(&commonpb.BlockID{Container: container}, errIncomplete) {
		c.s.heartbeatSoon()
	}
}

// setIncomplete records whether the replica of a container lacks blocks, and reports one that does.
func (c *comparison) setIncomplete(container uint64, incomplete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !incomplete {
		delete(c.incomplete, container)
		return
	}
	c.incomplete[container] = true
	c.report(container)
}

// rememberIncomplete records that a repair has left a replica incomplete. The leader knows that, but the next one does
// not.
func (c *comparison) rememberIncomplete(container uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.incomplete[container] = true
}

// progress returns whether a comparison is due or running, and the term whose leader gets the results.
func (c *comparison) progress() (comparing bool, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mustCompareAll || c.running, c.leader.term
}

// run compares the containers that are due, until ctx ends.
func (c *comparison) run(ctx context.Context) {
	if c.s.cfg.Leader == nil {
		return
	}
	for {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		all := c.mustCompareAll
		created := c.created
		c.mustCompareAll = false
		c.created = nil
		c.running = all // heartbeats tell om only of a comparison of all containers
		c.mu.Unlock()
		if all {
			c.allContainers(ctx)
			continue
		}
		for _, log := range created {
			c.compareLog(ctx, log)
		}
	}
}

// allContainers compares every replica and shard of this datanode with om's lists of blocks.
func (c *comparison) allContainers(ctx context.Context) {
	reports, _, _ := c.s.set.Reports(0)
	start := time.Now()
	for _, r := range reports {
		c.compareLog(ctx, store.LogID{Container: r.GetId(), Shard: dnpb.Shard(r.GetShard())})
	}
	c.mu.Lock()
	c.running = ctx.Err() != nil // an interrupted comparison must not be reported as finished
	c.mu.Unlock()
	c.s.log.Info().Int("containers", len(reports)).
		Dur("took", time.Since(start)).Msg("containers compared with the metadata server's list")
}

// compareLog compares one replica or shard with om's list of blocks, and records whether it is incomplete. It retries
// while om is unavailable.
func (c *comparison) compareLog(ctx context.Context, log store.LogID) {
	id := log.Container
	for ctx.Err() == nil {
		lacks, err := c.lacksBlocks(ctx, log)
		switch {
		case err == nil:
			if lacks {
				c.s.log.Error().Uint64("container", id).Msg("the replica lacks blocks that the metadata server lists")
			}
			c.setIncomplete(id, lacks)
			return
		case errors.Is(err, ozerr.ContainerNotFound):
			return // om or this datanode lacks the whole container, which om sees from the heartbeats
		case errors.Is(err, ozerr.DiskFailed): // om must not count on a replica whose index cannot be read
			c.setIncomplete(id, true)
			return
		case ozerr.CodeOf(err) != ozerr.Unavailable:
			c.s.log.Warn().Err(err).Uint64("container", id).Msg("replica not compared with the metadata server's list")
			return
		}
		ticks.Sleep(ctx, comparisonRetry)
	}
}

// lacksBlocks reports whether a replica or shard lacks a block that om lists. om lists a block only after it
// was durable here, so blocks that are being written do not count.
func (c *comparison) lacksBlocks(ctx context.Context, log store.LogID) (bool, error) {
	id := log.Container
	for after := uint64(0); after < math.MaxUint64; {
		start := time.Now()
		page, err := listBlocksAtOM(ctx, c.s.cfg.Leader, id, after, defaultPageSize)
		if err != nil {
			return false, err
		}
		if !c.s.isInReplicaSet(page.GetContainer(), log.Shard) { // om does not count on this log
			return false, nil
		}
		took := time.Since(start)
		stored, err := c.s.storedBlocks(ctx, log, after, lastOf(page))
		if err != nil {
			return false, err
		}
		absent, err := usedButAbsent(ctx, c.s.cfg.Leader, id, after, page, func(b *ompb.ContainerBlock) bool {
			own, here := stored[b.GetLocal()]
			return !here || !fromList(b).matches(own, log.Shard)
		})
		if err != nil || len(absent) > 0 {
			return len(absent) > 0, err
		}
		after = lastOf(page)
		if !ticks.Sleep(ctx, took) { // leaves om half of its time for other work
			return false, ctx.Err()
		}
	}
	return false, nil
}
