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

// pruneResults removes a batch of the responses that are stored for retries: those of clients that have been idle
// for Config.ResultsKept, and those of uploads completed that long ago. It reports whether there may be more.
func (s *Server) pruneResults(ctx context.Context, node *raftnode.Node) (bool, error) {
	began := node.TermStart()
	if began.At.IsZero() {
		return false, tasks.ErrNotYet
	}
	before := idleCutoff(began, s.member.Clocks.Now().Earliest, time.Since(began.At), s.cfg.ResultsKept).UnixNano()
	some, err := raftnode.Read(node, func(tx *table.Txn) bool { return state.HasResultsBefore(tx, before) })
	if some && err == nil {
		_, err = node.Change(ctx, ompb.New(&ompb.PruneResults{BeforeNs: before}))
	}
	return some, err
}

// idleCutoff returns the limit for pruneResults: a client whose last request has an earlier time stamp has been idle
// for longer than kept. now is the time of this leader's clock, and elapsed is the true time since its term began.
func idleCutoff(began raftnode.TermStart, now time.Time, elapsed, kept time.Duration) time.Time {
	// The responses for retries must not be lost because this clock is a day ahead. So now is capped at a reference
	// time plus elapsed. At first, the reference is the last time stamp of earlier leaders.
	reference := began.Stamped
	if elapsed >= kept {
		// All requests to earlier leaders are old enough by now, so this leader's clock at the start of the term will
		// do.
		reference = began.At
	}
	if latest := reference.Add(elapsed); latest.Before(now) {
		now = latest
	}
	return now.Add(-kept)
}
