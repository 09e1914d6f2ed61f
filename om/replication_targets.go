package om

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replicationLate is how old the oldest unsent change may be before the status warns.
const replicationLate = 15 * time.Minute

// outageTolerated is how long a sender may be unable to use its target before the status warns. It covers a restart.
const outageTolerated = 2 * time.Minute

// sealTarget returns a request in which the secret of a target is encrypted, in secure mode.
func (s *Server) sealTarget(req *ompb.Request) *ompb.Request {
	if req.GetChangeTargets().GetAddress() == nil {
		return req
	}
	req = proto.CloneOf(req)
	a := req.GetChangeTargets().GetAddress()
	a.SealedSecret = nil // only om may set it
	if s.cfg.Secure {
		a.SealedSecret = s.secrets.Sealer.Seal(a.SealedAs(), a.Secret)
		a.Secret = ""
	}
	return req
}

// completeTargets adds to the replication targets in a response what is not in the tables. A list of targets gets the
// errors that the sending gateways have reported. The target of unsent changes gets its decrypted secret, which the
// gateway needs to send them.
func (s *Server) completeTargets(resp *ompb.Response) (err error) {
	if all := resp.GetTargets().GetTargets(); len(all) > 0 {
		reports := s.reportedJobs()
		for _, t := range all {
			t.Trouble = jobOf(t, reports).Report.Error
		}
	}
	t := resp.GetUnsent().GetTarget() // nil in any other response
	address := t.GetAddress()
	if !t.Enabled() || address.SealedSecret == nil {
		return nil
	}
	if !s.cfg.Secure {
		return ozerr.New(ozerr.InvalidRequest, "the secret of the target is from secure mode: add the target again")
	}
	address.Secret, err = s.secrets.Sealer.Open(address.SealedAs(), address.SealedSecret)
	return err
}

// jobOf returns what the sender to a target has reported.
func jobOf(t *ompb.ReplicationTarget, reports []*ompb.JobStatus) *ompb.JobStatus {
	if i := slices.IndexFunc(reports, func(j *ompb.JobStatus) bool { return j.Job == t.Job() }); i >= 0 {
		return reports[i]
	}
	return &ompb.JobStatus{Job: t.Job(), Report: &ompb.JobReport{}}
}

// withReplications replaces the gateways' reports on bucket replication with figures from the tables, which
// are correct even while no gateway runs. If sending is stuck, the reports still supply the reason and the start time.
func (s *Server) withReplications(reports []*ompb.JobStatus) (all []*ompb.JobStatus) {
	resp, _ := raftnode.Read(s.node, func(tx *table.Txn) *ompb.Response { // fails only during shutdown
		return state.Read(tx, ompb.New(&ompb.ListTargets{}))
	})
	for _, j := range reports {
		if !strings.HasPrefix(j.Job, ompb.ReplicationJobs) {
			all = append(all, j)
		}
	}
	for _, t := range resp.GetTargets().GetTargets() {
		if t.Enabled() {
			all = append(all, replicationStatus(t, reports))
		}
	}
	return all
}

// replicationStatus describes how far the replication to a target lags behind, and why.
// It returns the target's job from reports, with a new report in place of the gateway's.
func replicationStatus(t *ompb.ReplicationTarget, reports []*ompb.JobStatus) *ompb.JobStatus {
	j := jobOf(t, reports)
	failure := t.Failure
	outage := int64(0) // for how long the sender has been unable to use the target
	if j.Report.Error != "" {
		outage = j.Report.GetAgeNs()
		failure = "nothing can be sent: " + j.Report.Error
	}
	age := outage // of the oldest unsent change, but at least as long as the outage
	if t.OldestNs != 0 {
		age = max(time.Now().UnixNano()-t.OldestNs, outage)
	}
	// The scan for existing objects advances only while a gateway sends. Without one, the age of the scan counts.
	if t.Scan != nil && !j.Running {
		age = max(age, time.Now().UnixNano()-t.ScanBeganNs)
	}
	isBehind := age > int64(replicationLate) || outage > int64(outageTolerated)
	// After a recovery or an undo, the target may lack versions that count as sent.
	isUnchecked := t.Unchecked != 0
	if isUnchecked {
		failure = strings.TrimSuffix(t.UncheckedWarning()+"; "+failure, "; ")
	}

	j.Late = isBehind || isUnchecked
	j.Report = &ompb.JobReport{
		Title: "Replication", Text: describeReplication(t), Error: failure,
		LateAfterNs: int64(replicationLate), Waiting: t.Waiting - t.Failed, Failed: t.Failed,
	}
	// An age promises that the target has all older versions, so it is left out while some of them may be lacking.
	if !sendsExisting(t) && !isUnchecked {
		j.Report.AgeNs = &age
	}
	return j
}

// describeReplication names a target for the status, and says how it may differ from the bucket.
func describeReplication(t *ompb.ReplicationTarget) string {
	text := describeTarget(t)
	if sendsExisting(t) {
		text += ", with existing objects"
	}
	if t.LeftOut > 0 {
		text += fmt.Sprintf("; %d versions were received by replication or import, and not forwarded", t.LeftOut)
	}
	if t.LostDeletions {
		text += "; the target may still have versions that were deleted here"
	}
	return text
}

func describeTarget(t *ompb.ReplicationTarget) string {
	return fmt.Sprintf("%s to %s/%s", t.SourceBucket, t.Address.Url, t.Address.Bucket)
}

// sendsExisting reports whether a scan of the existing versions is running, or some of what it has marked still waits.
func sendsExisting(t *ompb.ReplicationTarget) bool {
	isOldestFromScan := t.OldestNs != 0 && t.OldestNs <= t.ScanEndedNs
	hasRest := isOldestFromScan && t.Waiting > t.Failed
	return t.Scan != nil || hasRest
}

// resyncs returns the progress of the targets that get existing versions, after a resync or a new rule.
func resyncs(tx *table.Txn, reports []*ompb.JobStatus) (all []*ompb.Work) {
	for _, t := range state.Read(tx, ompb.New(&ompb.ListTargets{})).GetTargets().GetTargets() {
		if !t.Enabled() || !sendsExisting(t) {
			continue
		}
		w := &ompb.Work{
			Kind:     ompb.WorkResync,
			Job:      t.Job(),
			Subjects: map[string]string{t.Job(): describeTarget(t)},
			Done:     t.Sent,
			Total:    t.Sent + t.Waiting - t.Failed,
		}
		if t.Scan != nil { // the rules may select all versions that the scan has not reached
			w.Total = max(w.Total, state.BucketUsage(tx, &ompb.BucketInfo{Id: t.BucketId}).GetObjects())
		}
		if j := jobOf(t, reports); !j.Running {
			w.WaitsFor = "a gateway to send the objects"
		} else if j.Report.Error != "" {
			w.WaitsFor = "the target: " + j.Report.Error
		}
		all = append(all, w)
	}
	return all
}
