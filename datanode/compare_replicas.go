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

	mu                 sync.Mutex
	mustCompareAll     bool          // all containers have to be compared
	newLogs            []store.LogID // these logs have to be compared
	fullPassUnfinished bool
	leader             leadership
	incomplete         map[uint64]bool // containers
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
	c.newLogs = append(c.newLogs, log)
}

// startOverIfNoOMAnswers asks for all replicas to be compared again if no om answers heartbeats.
func (c *comparison) startOverIfNoOMAnswers() {
	lostAllOMs := !c.s.connected() // they may come back with other metadata
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mustCompareAll = c.mustCompareAll || lostAllOMs
}

// handleResponse reacts to the leader's answer to a heartbeat. It tells a new leader which replicas are known to be
// incomplete. It also wakes the loop that compares our replicas with om's block lists, if that loop has work to do.
func (c *comparison) handleResponse(om *link, response *dnpb.HeartbeatResponse) {
	if !response.GetLeader() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	// A leader asks for a full report after it has restarted, and its block lists may be different now.
	if response.GetWantFullReport() {
		c.mustCompareAll = true
	}

	leader := leadership{om: om, term: response.GetTerm()}
	if c.leader != leader { // a new leader does not know what the old one was told
		c.leader = leader
		for container := range c.incomplete {
			c.report(container)
		}
	}

	hasUncheckedReplicas := c.mustCompareAll || len(c.newLogs) > 0
	if hasUncheckedReplicas {
		signal(c.wake)
	}
}

// report tells om that a replica is incomplete, in the form of a bad block without a local id.
func (c *comparison) report(container uint64) {
	if c.s.badBlocks.add(&commonpb.BlockID{Container: container}, errIncomplete) {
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
	return c.mustCompareAll || c.fullPassUnfinished, c.leader.term
}

// run is the background loop that compares this datanode's logs (its replicas and shards) with om's block lists. Each
// time it is woken, it compares either all logs or just the newly created ones. It returns when ctx ends.
func (c *comparison) run(ctx context.Context) {
	if c.s.cfg.Leader == nil { // there is no om to ask for the lists
		return
	}
	for {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}

		fullPass, newLogs := c.takeWork()
		if fullPass {
			c.compareAllLogs(ctx) // includes the new logs
			continue
		}
		for _, id := range newLogs {
			c.compareLog(ctx, id)
		}
	}
}

// takeWork returns and clears the pending work: whether a full pass over all logs is due, and which logs were created
// since the last call.
func (c *comparison) takeWork() (fullPass bool, newLogs []store.LogID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fullPass = c.mustCompareAll
	newLogs = c.newLogs
	c.mustCompareAll = false
	c.newLogs = nil
	// Heartbeats tell om that a full pass is under way, until compareAllLogs clears this flag.
	c.fullPassUnfinished = fullPass
	return fullPass, newLogs
}

// compareAllLogs makes a full pass: it compares every replica and shard of this datanode with om's block lists.
func (c *comparison) compareAllLogs(ctx context.Context) {
	reports, _, _ := c.s.store.Reports(sinceBeginning)
	start := time.Now()
	for _, report := range reports {
		c.compareLog(ctx, store.LogID{Container: report.GetId(), Shard: dnpb.Shard(report.GetShard())})
	}

	c.mu.Lock()
	wasInterrupted := ctx.Err() != nil
	c.fullPassUnfinished = wasInterrupted // heartbeats must not report an interrupted pass as finished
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

// lacksBlocks reports whether a replica or shard lacks a block that om lists for its container. Writes in progress
// cause no false alarms, because om lists a block only once it is durable here.
func (c *comparison) lacksBlocks(ctx context.Context, id store.LogID) (bool, error) {
	// Each page covers a range of block ids. The range of the final page ends at MaxUint64.
	for after := uint64(0); after < math.MaxUint64; {
		start := time.Now()
		page, err := listBlocksAtOM(ctx, c.s.cfg.Leader, id.Container, after, defaultPageSize)
		if err != nil {
			return false, err
		}
		if !c.s.isInReplicaSet(page.GetContainer(), id.Shard) { // om does not count on our copy
			return false, nil
		}
		responseTime := time.Since(start)

		if lacks, err := c.lacksBlocksOfPage(ctx, id, after, page); lacks || err != nil {
			return lacks, err
		}
		after = lastOf(page)

		// Pausing for as long as om took to respond leaves it half of its time for other work.
		if !ticks.Sleep(ctx, responseTime) {
			return false, ctx.Err()
		}
	}
	return false, nil
}

// lacksBlocksOfPage reports whether a block on one page of om's list is missing from a replica or shard, or is stored
// with different content. The page lists the block ids above after.
func (c *comparison) lacksBlocksOfPage(ctx context.Context, id store.LogID, after uint64,
	page *ompb.ContainerBlocks) (bool, error) {
	stored, err := c.s.storedBlocks(ctx, id, after, lastOf(page))
	if err != nil {
		return false, err
	}
	isAbsent := func(listed *ompb.ContainerBlock) bool {
		ownCopy, ok := stored[listed.GetLocal()]
		return !ok || !fromList(listed).matches(ownCopy, id.Shard)
	}
	// An absent block may simply have been deleted since om listed it, so usedButAbsent asks om to confirm.
	absent, err := usedButAbsent(ctx, c.s.cfg.Leader, id.Container, after, page, isAbsent)
	return len(absent) > 0, err
}
