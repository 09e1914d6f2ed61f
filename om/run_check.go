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

// checkStore runs a check of the store if an operator has requested one, if the last check has failed and is worth
// repeating, or if the schedule calls for one.
func (s *Server) checkStore(ctx context.Context, leader *leaderState) error {
	began := time.Now()
	if request := leader.checks.Next(); request != nil {
		return s.runRequestedCheck(ctx, leader, request, began)
	}
	if s.claimEarlyRetry(ctx, leader) {
		return s.runScheduledCheck(ctx, leader)
	}
	if isDue, err := s.isScheduledCheckDue(leader); err != nil || !isDue {
		return err
	}
	return s.runScheduledCheck(ctx, leader)
}

// runRequestedCheck runs a check of the store for an operator, who gets the progress and the result through request.
// If the check finds om's own tables corrupt, om then exits so that they are rebuilt.
func (s *Server) runRequestedCheck(ctx context.Context, leader *leaderState, request *check.Requested,
	began time.Time) error {
	// The operator is waiting, so the check pauses between its steps only while clients are active.
	throttle := &check.Throttle{CountRequests: s.clientRequests.Load}
	report, err := s.runCheck(ctx, leader, request.CheckStore, func(done float64) error {
		request.Advance(began, done)
		throttle.Rest(ctx)
		return nil
	})
	if ctx.Err() != nil || s.node.Failed() {
		// After Unavailable, the operator's command starts the check again on the next leader.
		request.End(nil, ozerr.New(ozerr.Unavailable, "the metadata server has stopped during the check"))
		return nil
	}

	request.End(report, err)
	if err != nil {
		return nil // the error has gone to the operator
	}
	return s.exitIfTablesCorrupt(ctx, report)
}

// runScheduledCheck runs the periodic check of the store. If the check finds om's own tables corrupt, om then exits so
// that they are rebuilt.
func (s *Server) runScheduledCheck(ctx context.Context, leader *leaderState) error {
	// Nobody waits for this check, so it rests after every step, and does not report its progress.
	var throttle check.Throttle
	afterEachStep := func(progress float64) error {
		throttle.Rest(ctx)
		if leader.checks.Next() != nil {
			return tasks.ErrNotYet // give way to a check that an operator has requested
		}
		return nil
	}

	report, err := s.runCheck(ctx, leader, &ompb.CheckStore{}, afterEachStep)
	if err != nil {
		return err
	}
	return s.exitIfTablesCorrupt(ctx, report)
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

// claimEarlyRetry decides whether to repeat a failed check ahead of the schedule. If it returns true, it has recorded
// the retry, and the caller must run the check.
func (s *Server) claimEarlyRetry(ctx context.Context, leader *leaderState) bool {
	if s.cfg.CheckInterval <= 0 { // automatic checks are turned off
		return false
	}
	// A check often fails only because a server is down or a repair is under way. The retry waits until that is over.
	isSettled := func() bool { return s.isSettled(ctx, leader) }
	return leader.retry.TryBegin(leader.lastCheck.Load(), time.Now(), isSettled)
}

// isScheduledCheckDue reports whether it is time for the periodic check of the store.
func (s *Server) isScheduledCheckDue(leader *leaderState) (bool, error) {
	interval := s.cfg.CheckInterval
	if interval == 0 { // automatic checks are turned off
		return false, nil
	}
	// A new leader gives the datanodes time to start, but does not delay the check by more than one interval.
	timeAsLeader := time.Since(leader.since)
	if timeAsLeader < min(checkAfterStart, interval) {
		return false, nil
	}

	storeCreated := leader.estimateStoreCreation() // the very first check is due one interval after this time
	pastChecks, err := s.checkRecord()
	if err != nil {
		return false, err
	}
	return check.Due(pastChecks, storeCreated, time.Now(), interval), nil
}

// estimateStoreCreation returns the earliest time at which the store is known to have existed: when its oldest datanode
// registered, or else when this leader's term began.
func (t *leaderState) estimateStoreCreation() time.Time {
	earliest := t.since
	for _, node := range t.nodes.All() {
		if registered := time.Unix(0, node.RegisteredNs); registered.Before(earliest) {
			earliest = registered
		}
	}
	return earliest
}

func (s *Server) checkRecord() (*ompb.CheckRecord, error) {
	return s.node.Read(func(tx *table.Txn) *ompb.CheckRecord { return table.Check.Get(tx, nil) })
}

// runCheck runs one check, and records its result. step is called regularly with the progress, between 0 and 1, and can
// end the check with an error.
func (s *Server) runCheck(ctx context.Context, leader *leaderState, req *ompb.CheckStore,
	step func(done float64) error) (*ompb.CheckReport, error) {
	began := time.Now()
	store := s.newCheckedStore(leader)
	defer store.close()
	before, err := s.checkRecord()
	if err != nil {
		return nil, err
	}
	report, err := check.Run(ctx, store, check.Options{
		ReadData: req.ReadData, Last: before.GetLast(),
		Step: func(done float64) error {
			if s.currentTerm() != leader {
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
	// check.Run sets DeletionsStopped if the metadata has errors, because deleting blocks could then destroy needed
	// data. An operator can overrule that, either in this request or by having accepted the same errors before.
	if req.ResumeDeletions || isAccepted(before.GetLast(), report, req) {
		report.DeletionsStopped = false
	}
	// The caller gets all findings. The leader keeps only the first few, as the record in the metadata does.
	leader.lastCheck.Store(shorten(report))
	s.recordCheck(ctx, report)
	return report, nil
}

// isAccepted reports whether a scheduled check has found exactly the metadata errors that an operator has already
// accepted.
//
// A check that finds errors in the metadata stops the deletion of blocks. An operator can accept the errors and resume
// the deletions. The next scheduled check finds the same errors again, and must not overrule that decision.
func isAccepted(previous, current *ompb.CheckReport, req *ompb.CheckStore) bool {
	if isRequested := req.Id != ""; isRequested {
		return false // an operator's request says itself whether to resume the deletions
	}
	if previous == nil || previous.DeletionsStopped {
		return false // nothing has been accepted
	}
	currentErrors := metadataErrors(current)
	return len(currentErrors) > 0 && slices.Equal(metadataErrors(previous), currentErrors)
}

// metadataErrors returns the texts of the findings that suggest wrong metadata. Reports are shortened when they are
// stored, so it looks only at the shortened report. That makes a fresh report comparable with a stored one.
func metadataErrors(report *ompb.CheckReport) (texts []string) {
	for _, finding := range shorten(report).Findings {
		if check.SuspectsMetadata(finding) {
			texts = append(texts, finding.Text)
		}
	}
	return texts
}

// recordCheck logs the result of a check, and saves it in om's tables along with the list of bad blocks. A failure to
// save is not an error, so that a read-only store can still be checked.
func (s *Server) recordCheck(ctx context.Context, report *ompb.CheckReport) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	short := shorten(report)
	for _, finding := range short.Findings {
		s.log.Warn().Stringer("severity", finding.Severity).Strs("objects", finding.Objects).
			Msg("check: " + finding.Text)
	}
	s.log.Info().Bool("passed", report.Passed).Uint64("versions", report.Versions).Msg("the store was checked")

	// So far the bad blocks may be only in the leader's memory, where a restart would lose them.
	if leader := s.currentTerm(); leader != nil {
		_ = leader.repair.SaveBadBlocks(ctx) // the next round of repairs tries again, and logs an error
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

// exitIfTablesCorrupt makes om exit if the check found that its rows do not match their checksum, so that the tables
// are rebuilt from the journal or from the other oms. It does so by running an export, which detects the same mismatch.
func (s *Server) exitIfTablesCorrupt(ctx context.Context, report *ompb.CheckReport) error {
	if !slices.ContainsFunc(report.GetFindings(), func(f *ompb.Finding) bool { return f.Kind == check.KindRowSum }) {
		return nil
	}
	ticks.Sleep(ctx, reportWait) // lets the operator fetch the report first
	return s.node.View(func(tx *table.Txn) error { return tx.Export(io.Discard) })
}

// withoutUnsafeDeletions filters the orders that are about to be sent to a datanode. It leaves out deletions that could
// destroy needed data, given the findings of the last check. These orders remain queued, and can be sent later.
func withoutUnsafeDeletions(orders []*dnpb.Order, lastCheck *ompb.CheckReport) []*dnpb.Order {
	isMetadataSuspect := lastCheck.GetDeletionsStopped()
	return slices.DeleteFunc(orders, func(order *dnpb.Order) bool {
		if order.GetDeleteBlocks() != nil {
			return isMetadataSuspect
		}
		if deletion := order.GetDeleteContainer(); deletion != nil {
			// If a container is damaged, even a surplus replica or shard may have the last good copy of a block.
			return isMetadataSuspect || check.FoundDamage(lastCheck, deletion.Container)
		}
		return false
	})
}
