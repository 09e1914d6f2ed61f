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

// pruneResults removes a batch of expired results. om stores the result of a request so that a retry gets the same
// answer. A result expires when its client has been idle, or its upload has been complete, for Config.ResultsKept.
// more says that the caller should call again.
func (s *Server) pruneResults(ctx context.Context, node *raftnode.Node) (more bool, err error) {
	termStart := node.TermStart()
	if termStart.At.IsZero() { // this om does not lead
		return false, tasks.ErrNotYet
	}
	// The cutoff is about ResultsKept ago. idleCutoff uses termStart to guard against jumps of the clock.
	earliestNow := s.member.Clocks.Now().Earliest
	cutoffNs := idleCutoff(termStart, earliestNow, s.cfg.ResultsKept).UnixNano()

	// Look first, so that an idle store writes nothing to the raft log.
	hasExpired, err := node.Read(func(tx *table.Txn) bool { return state.HasResultsBefore(tx, cutoffNs) })
	if err != nil || !hasExpired {
		return hasExpired, err
	}
	_, err = node.Change(ctx, ompb.New(&ompb.PruneResults{BeforeNs: cutoffNs}))
	return true, err
}

// idleCutoff returns a time such that any request with an earlier time stamp is certainly older than retention.
//
// Normally that is now minus retention. But if the clock has jumped forward, recent requests would look old. So the
// present is also estimated in a way that ignores jumps, and the earlier of the two times counts.
func idleCutoff(termStart raftnode.TermStart, now time.Time, retention time.Duration) time.Time {
	if estimate := nowIgnoringJumps(termStart, retention); estimate.Before(now) {
		return estimate.Add(-retention)
	}
	return now.Add(-retention)
}

// nowIgnoringJumps returns the present time, for deciding which requests are older than retention. It adds the time
// that has really passed to the start of this leader's term, so a jump of the clock has no effect.
//
// The clocks of two leaders may disagree, so it goes by the leader that stamped the requests which are expiring now.
func nowIgnoringJumps(termStart raftnode.TermStart, retention time.Duration) time.Time {
	startByOwnClock := termStart.At
	startByPreviousLeader := termStart.Stamped // the last time stamp that the previous leader has logged
	termAge := time.Since(startByOwnClock)     // by the monotonic clock, which does not jump

	if termAge < retention { // the requests that are expiring now are from before this term
		return startByPreviousLeader.Add(termAge)
	}
	return startByOwnClock.Add(termAge)
}
