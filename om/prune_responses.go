package om

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pruneResults removes the responses that are kept for retries of clients, once a client has been idle
// for Config.ResultsKept. It also removes the results of completed uploads.
func (s *Server) pruneResults(ctx context.Context, _ *leaderState) error {
	began := s.node.TermStart()
	if began.At.IsZero() {
		return nil
	}
	before := idleSince(began, s.member.Clocks.Now().Earliest, time.Since(began.At), s.cfg.ResultsKept).UnixNano()
	op := &ompb.PruneResults{BeforeNs: before}
	_, err := s.node.Change(ctx, ompb.New(op))
	return err
}

// idleSince returns the limit for pruneResults: a client whose last request has an earlier time stamp
// has been idle for longer than kept. now is the time of this leader's clock, and elapsed is the true
// time since its term began. The responses for retries must not be lost because a clock is a day ahead.
// So time stamps of earlier leaders are compared with the latest of them, until this term is older
// than kept. Later ones are compared with the clock at the beginning of the term.
func idleSince(began raftnode.TermStart, now time.Time, elapsed, kept time.Duration) time.Time {
	reference := began.Stamped
	if elapsed >= kept {
		reference = began.At
	}
	if then := reference.Add(elapsed); then.Before(now) {
		now = then
	}
	return now.Add(-kept)
}
