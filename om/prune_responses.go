package om

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/tasks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pruneResults removes a batch of the responses that om stores to answer retried requests. A response is removed when
// its client has been idle, or its upload has been complete, for Config.ResultsKept.
func (s *Server) pruneResults(ctx context.Context, node *raftnode.Node) (more bool, err error) {
	// The cutoff is measured from the start of the leader's term, so that a jump of the clock removes nothing early.
	termStart := node.TermStart()
	if termStart.At.IsZero() { // this om does not lead
		return false, tasks.ErrNotYet
	}
	cutoffNs := idleCutoff(termStart, s.member.Clocks.Now().Earliest, s.cfg.ResultsKept).UnixNano()

	hasExpired, err := raftnode.Read(node, func(tx *table.Txn) bool { return state.HasResultsBefore(tx, cutoffNs) })
	if err != nil || !hasExpired {
		return hasExpired, err
	}
	_, err = node.Change(ctx, ompb.New(&ompb.PruneResults{BeforeNs: cutoffNs}))
	return true, err
}

// idleCutoff returns a time such that any request with an earlier time stamp is certainly older than retention.
//
// Normally that is now minus retention. But if this leader's clock has jumped forward, or is ahead of the previous
// leader's, recent requests would look old. So now is capped by a second estimate of the present: the time at which
// the leader's term began, plus the time that has really passed since.
func idleCutoff(termStart raftnode.TermStart, now time.Time, retention time.Duration) time.Time {
	elapsed := time.Since(termStart.At) // by the monotonic clock, which does not jump

	var estimate time.Time
	if elapsed < retention {
		// Only requests to earlier leaders can be old enough, so count from the last time stamp of those leaders.
		estimate = termStart.Stamped.Add(elapsed)
	} else {
		// All requests to earlier leaders are old enough. The others were stamped by this leader, so use its own clock.
		estimate = termStart.At.Add(elapsed)
	}
	if estimate.Before(now) {
		return estimate.Add(-retention)
	}
	return now.Add(-retention)
}
