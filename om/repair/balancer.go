package repair

import (
	"cmp"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// balancer is the progress of the container balancer, whose moves package planner chooses.
// An administrator or startBalancerIfDue starts it. It stops when all nodes are within
// the threshold of the mean, when nothing more can be moved, or when the term ends. Each start creates a
// new balancer.
type balancer struct {
	threshold float64
	maxBytes  uint64 // per iteration

	mu          sync.Mutex
	stopReason  string // the reason; "": it is running
	moved       uint64 // bytes
	count       uint64 // containers
	iteration   uint32
	budget      uint64    // bytes left in this iteration
	pausedUntil time.Time // no iteration before this time
}

// newBalancer returns a running balancer with the requested settings. Settings that are zero default to those in cfg.
func newBalancer(cfg *Config, requested *ompb.Balancer) (*balancer, error) {
	// The configuration gives the threshold in percent, while the request and the balancer use a fraction.
	threshold := cmp.Or(requested.GetThreshold(), cfg.BalancerThreshold/100)
	isInRange := threshold > 0 && threshold < 1 // false for NaN too
	if !isInRange {
		return nil, ozerr.New(ozerr.InvalidArgument, "the threshold must be between 0 and 100 percent")
	}
	maxBytes := cmp.Or(requested.GetMaxBytes(), cfg.BalancerMaxBytes)
	return &balancer{threshold: threshold, maxBytes: maxBytes, budget: maxBytes, iteration: 1}, nil
}

// status describes the balancer. b is nil if it was never started.
func (b *balancer) status() *ompb.Balancer {
	if b == nil {
		return &ompb.Balancer{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return &ompb.Balancer{
		Running:         b.stopReason == "",
		Threshold:       b.threshold,
		MaxBytes:        b.maxBytes,
		MovedBytes:      b.moved,
		MovedContainers: b.count,
		Iterations:      b.iteration,
		Stopped:         b.stopReason,
	}
}

// stop stops the balancer. One that has stopped already keeps its first reason. b may be nil.
func (b *balancer) stop(why string) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.stopReason = cmp.Or(b.stopReason, why)
	}
}

// endPause lets the next iteration begin at once.
func (b *balancer) endPause() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pausedUntil = time.Time{}
}

// countFinishedMove counts a finished move. b may be nil.
func (b *balancer) countFinishedMove(bytes uint64) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.moved += bytes
		b.count++
	}
}

// request returns what the balancer asks of a plan, or nil if the balancer is stopped or pauses between iterations. b
// may be nil.
func (b *balancer) request(now time.Time, offers *planner.Offers) *planner.Balance {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopReason != "" || now.Before(b.pausedUntil) {
		return nil
	}
	return &planner.Balance{Offers: offers, Threshold: b.threshold, Bytes: b.budget}
}

// recordRound updates the balancer after a repair round has planned its moves.
//
// The balancer works in iterations, each of which may move maxBytes and usually takes many rounds. An iteration ends
// when a round finds the balancer idle: no move is running, and no further move is possible. The balancer then pauses
// until nextIteration, or stops if there is nothing left to gain.
func (b *balancer) recordRound(outcome planner.Outcome, nextIteration time.Time, log zerolog.Logger) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.budget -= outcome.OrderedBytes // the size of the moves that this round has started
	if b.stopReason != "" {
		return
	}

	iterationMovedNothing := b.budget == b.maxBytes
	switch {
	case outcome.Balanced:
		b.stopReason = "balanced"
	case outcome.Idle && iterationMovedNothing:
		b.stopReason = "nothing more can be moved"
	case outcome.Idle:
		b.iteration++
		b.budget = b.maxBytes
		b.pausedUntil = nextIteration
	}
	if b.stopReason != "" {
		log.Info().Str("why", b.stopReason).Uint64("bytes", b.moved).Uint64("containers", b.count).
			Msg("container balancer stopped")
	}
}
