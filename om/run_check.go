// The leader runs the checks of the store (om/check), and keeps their results in a row.

package om

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/tasks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// checkAfterStart is how long a leader waits before a scheduled check, so that the datanodes have started too.
	checkAfterStart = 10 * time.Minute
	// reportWait gives an operator time to fetch a report before om exits because of its findings.
	reportWait = 2 * time.Second
	// recordedFindings limits the findings in the stored report, and the objects listed for each finding.
	recordedFindings = 10
)

func (s *Server) checkIsRequested(time.Time) bool {
	t := s.currentTerm()
	return t != nil && t.checks.Next() != nil
}

// checkStore runs a check that an operator has requested, or else the scheduled one if it is due.
func (s *Server) checkStore(ctx context.Context, t *leaderState) error {
	began := time.Now()
	if r := t.checks.Next(); r != nil {
		return s.runRequestedCheck(ctx, t, r, began)
	}
	if due, err := s.checkIsDue(ctx, t); err != nil || !due {
		return err
	}
	return s.runScheduledCheck(ctx, t)
}

// runRequestedCheck runs a check for an operator, who gets its progress and its result through r.
func (s *Server) runRequestedCheck(ctx context.Context, t *leaderState, r *check.Requested, began time.Time) error {
	throttle := &check.Throttle{Requests: s.clientRequests.Load} // rests only while clients are active
	report, err := s.runCheck(ctx, t, r.CheckStore, func(done float64) error {
		r.Advance(began, done)
		throttle.Rest(ctx)
		return nil
	})
	if ctx.Err() != nil || s.node.Failed() { // the next om begins again
		report = nil
		err = ozerr.New(ozerr.Unavailable, "the metadata server has stopped during the check")
	}
	r.End(report, err) // the operator gets the error
	return s.replaceWrongRows(ctx, report)
}

// runScheduledCheck runs the regular check in the background.
func (s *Server) runScheduledCheck(ctx context.Context, t *leaderState) error {
	throttle := &check.Throttle{} // always rests
	report, err := s.runCheck(ctx, t, &ompb.CheckStore{}, func(float64) error {
		throttle.Rest(ctx)
		if t.checks.Next() != nil {
			return tasks.ErrNotYet // the scheduled check yields to one that an operator waits for
		}
		return nil
	})
	return errors.Join(err, s.replaceWrongRows(ctx, report))
}

// isSettled reports whether all servers answer, and no repair is left. Datanodes that were replaced do not count.
func (s *Server) isSettled(ctx context.Context, t *leaderState) bool {
	isNewLeader := time.Since(t.since) < time.Minute // it may not have heard of all damage yet
	if isNewLeader || !t.repair.IsSettled() {
		return false
	}
	isAway := func(n fleet.Status) bool { return n.Health != fleet.Healthy && !t.repair.Replaced(n.ID) }
	if slices.ContainsFunc(s.view.Nodes(), isAway) {
		return false
	}
	return !slices.ContainsFunc(s.newCheckedStore(t).OMs(ctx), func(om check.OM) bool { return om.Silent })
}

// checkIsDue reports whether the scheduled check is due, or a failed check should be repeated early.
func (s *Server) checkIsDue(ctx context.Context, t *leaderState) (bool, error) {
	settled := func() bool { return s.isSettled(ctx, t) }
	if s.cfg.CheckInterval > 0 && t.retry.Due(t.lastCheck.Load(), time.Now(), settled) {
		return true, nil
	}
	if s.cfg.CheckInterval == 0 || time.Since(t.since) < min(checkAfterStart, s.cfg.CheckInterval) {
		return false, nil
	}
	// The first check is due one interval after the store began, which is when its oldest datanode registered.
	born := t.since
	for _, n := range t.nodes.All() {
		if registered := time.Unix(0, n.RegisteredNs); registered.Before(born) {
			born = registered
		}
	}
	record, err := s.checkRecord()
	if err != nil {
		return false, err
	}
	return check.Due(record, born, time.Now(), s.cfg.CheckInterval), nil
}

func (s *Server) checkRecord() (*ompb.CheckRecord, error) {
	return raftnode.Read(s.node, func(tx *table.Txn) *ompb.CheckRecord { return table.Check.Get(tx, nil) })
}

// runCheck runs one check, and records its result. step is called regularly with the progress, between 0 and 1, and can
// end the check with an error.
func (s *Server) runCheck(ctx context.Context, t *leaderState, req *ompb.CheckStore,
	step func(done float64) error) (*ompb.CheckReport, error) {
	began := time.Now()
	store := s.newCheckedStore(t)
	defer store.close()
	before, err := s.checkRecord()
	if err != nil {
		return nil, err
	}
	report, err := check.Run(ctx, store, check.Options{
		ReadData: req.ReadData, Last: before.GetLast(),
		Step: func(done float64) error {
			if s.currentTerm() != t {
				return ozerr.New(ozerr.NotLeader, "leadership changed during the check")
			}
			return errors.Join(step(done), ctx.Err())
		},
	})
	if err != nil {
		return nil, err
	}
	report.StartedNs = began.UnixNano()
	report.FinishedNs = time.Now().UnixNano()
	report.Progress = 1
	// Errors do not stop the deletions if an operator accepts them now, or has accepted the same ones before.
	if req.ResumeDeletions || isAccepted(before.GetLast(), report, req) {
		report.DeletionsStopped = false
	}
	t.lastCheck.Store(shorten(report))
	s.recordCheck(ctx, report)
	return report, nil
}

// isAccepted reports whether a scheduled check has found exactly the errors that an operator has already
// accepted by resuming deletions.
func isAccepted(last, now *ompb.CheckReport, req *ompb.CheckStore) bool {
	isScheduled := req.Id == ""
	// Such errors stop the deletions. If the last report has them and deletions ran, an operator has accepted them.
	deletionsWereRunning := last != nil && !last.DeletionsStopped
	if !isScheduled || !deletionsWereRunning {
		return false
	}
	errorsOf := func(r *ompb.CheckReport) (texts []string) {
		for _, f := range shorten(r).Findings {
			if check.SuspectsMetadata(f) {
				texts = append(texts, f.Text)
			}
		}
		return texts
	}
	return len(errorsOf(now)) > 0 && slices.Equal(errorsOf(last), errorsOf(now))
}

// recordCheck logs a result and stores it in the metadata. A failure to store it is only logged, so
// that a read-only store can still be checked.
func (s *Server) recordCheck(ctx context.Context, report *ompb.CheckReport) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	short := shorten(report)
	for _, f := range short.Findings {
		s.log.Warn().Stringer("severity", f.Severity).Strs("objects", f.Objects).Msg("check: " + f.Text)
	}
	s.log.Info().Bool("passed", report.Passed).Uint64("versions", report.Versions).Msg("the store was checked")
	if t := s.currentTerm(); t != nil {
		_ = t.repair.SaveBadBlocks(ctx) // the next round of repairs tries again, and logs an error
	}
	if _, err := s.node.Change(ctx, ompb.New(&ompb.RecordCheck{Report: short})); err != nil {
		s.log.Warn().Err(err).Msg("the result of the check could not be recorded")
	}
}

// shorten returns the part of a report that is stored in the metadata.
func shorten(r *ompb.CheckReport) *ompb.CheckReport {
	short := &ompb.CheckReport{
		StartedNs: r.StartedNs, FinishedNs: r.FinishedNs, ReadData: r.ReadData, Passed: r.Passed,
		DeletionsStopped: r.DeletionsStopped, DamagedContainers: r.DamagedContainers,
		OmittedFindings: r.OmittedFindings,
	}
	for i, f := range r.Findings {
		if i >= recordedFindings {
			short.OmittedFindings++
			continue
		}
		short.Findings = append(short.Findings, &ompb.Finding{
			Severity: f.Severity, Kind: f.Kind, Text: f.Text,
			Objects:     f.Objects[:min(len(f.Objects), recordedFindings)],
			MoreObjects: f.MoreObjects || len(f.Objects) > recordedFindings,
		})
	}
	return short
}

// replaceWrongRows makes om exit if the check found that its rows do not match their checksum, so that the tables are
// rebuilt from the journal or from the other oms. It does so by running an export, which detects the same mismatch.
func (s *Server) replaceWrongRows(ctx context.Context, report *ompb.CheckReport) error {
	if !slices.ContainsFunc(report.GetFindings(), func(f *ompb.Finding) bool { return f.Kind == check.KindRowSum }) {
		return nil
	}
	ticks.Sleep(ctx, reportWait)
	return s.node.View(func(tx *table.Txn) error { return tx.Export(io.Discard) })
}

// withoutUnsafeDeletions removes the deletions that are unsafe after the last check. They stay pending. If the
// metadata is suspect, nothing is deleted. A damaged container only keeps its surplus replicas and shards, because
// they may have the last good copy of a block.
func withoutUnsafeDeletions(orders []*dnpb.Order, last *ompb.CheckReport) []*dnpb.Order {
	return slices.DeleteFunc(orders, func(o *dnpb.Order) bool {
		if removal := o.GetDeleteContainer(); removal != nil {
			return last.GetDeletionsStopped() || check.FoundDamage(last, removal.Container)
		}
		return last.GetDeletionsStopped() && o.GetDeleteBlocks() != nil
	})
}
