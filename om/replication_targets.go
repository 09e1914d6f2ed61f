package om

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replicationLate is how old the oldest unsent change may be before the status warns.
const replicationLate = 15 * time.Minute

// outageTolerated is how long a sender may be unable to use its target before the status warns. It covers a restart.
const outageTolerated = 2 * time.Minute

// sealTarget prepares a request that sets the address of a replication target. It returns a copy in which, in secure
// mode, the target's secret key is encrypted. Any other request is returned unchanged.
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

// completeTargets fills in the details of replication targets that the tables cannot supply. Two kinds of responses
// contain targets; all other responses are left unchanged.
func (s *Server) completeTargets(resp *ompb.Response) error {
	if list := resp.GetTargets(); list != nil {
		s.addSenderErrors(list.Targets)
	}
	if unsent := resp.GetUnsent(); unsent != nil {
		// A gateway has asked for the changes to send, and needs the secret to sign in to the target.
		return s.unsealTarget(unsent.Target)
	}
	return nil
}

// addSenderErrors adds to each replication target the last error, if any, of the gateway that sends to it.
func (s *Server) addSenderErrors(targets []*ompb.ReplicationTarget) {
	if len(targets) == 0 {
		return
	}
	reports := s.reportedJobs()
	for _, target := range targets {
		if target.Enabled() { // nobody probes the others, so their last error would stay for ever
			target.Trouble = jobOf(target, reports).Report.Error
		}
	}
}

// unsealTarget decrypts the secret of an enabled replication target, if the secret is stored encrypted.
func (s *Server) unsealTarget(target *ompb.ReplicationTarget) (err error) {
	address := target.GetAddress()
	if !target.Enabled() || address.SealedSecret == nil {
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
	resp, _ := s.node.Read(func(tx *table.Txn) *ompb.Response { // fails only during shutdown
		return state.Read(tx, ompb.New(&ompb.ListTargets{}))
	})
	for _, j := range reports {
		if !strings.HasPrefix(j.Job, ompb.ReplicationJobs) {
			all = append(all, j)
		}
	}
	for _, t := range resp.GetTargets().GetTargets() {
		if t.Enabled() {
			job := jobOf(t, reports)
			completeReplicationJob(job, t)
			all = append(all, job)
		}
	}
	return all
}

// completeReplicationJob updates the status of the job that replicates a bucket to target. It replaces the gateway's
// own report with a fuller one, which says how far the target lags behind, and why.
func completeReplicationJob(job *ompb.JobStatus, target *ompb.ReplicationTarget) {
	lag := replicationLag(target, job)
	isBehind := lag > replicationLate || outageOf(job) > outageTolerated
	// A recovery or an undo marks the target as unchecked: versions that count as sent may not have arrived.
	mayLackSentVersions := target.Unchecked != 0 || target.LeftOut > 0
	failed := target.Failed - target.Awaited // an awaited version may be on its way from another site

	report := &ompb.JobReport{
		Title:       "Replication",
		Text:        describeReplication(target),
		Error:       replicationError(target, job),
		LateAfterNs: int64(replicationLate),
		Waiting:     target.Waiting - failed, // the target's count includes the failed versions
		Failed:      failed,
	}
	// Operators take AgeNs to mean that everything older has reached the target. So set it only if that is certain.
	mayLackOldVersions := isSendingExistingObjects(target) || mayLackSentVersions
	if !mayLackOldVersions {
		report.AgeNs = new(int64(lag))
	}

	job.Late = isBehind || mayLackSentVersions
	job.Report = report
}

// outageOf returns for how long the gateway that runs a replication job has been unable to use the target, or 0.
func outageOf(job *ompb.JobStatus) time.Duration {
	if job.Report.Error == "" {
		return 0
	}
	return time.Duration(job.Report.GetAgeNs()) // with an error, a gateway reports how long the error has lasted
}

// replicationLag returns how far a target is behind its source bucket. That is the longest of three times: the
// current outage of the target, the age of the oldest unsent change, and the age of a stalled scan.
func replicationLag(target *ompb.ReplicationTarget, job *ompb.JobStatus) time.Duration {
	lag := outageOf(job)
	if target.OldestNs != 0 {
		lag = max(lag, time.Since(time.Unix(0, target.OldestNs)))
	}
	// The scan for existing objects advances only while a gateway runs the job.
	isScanStalled := target.Scan != nil && !job.Running
	if isScanStalled {
		lag = max(lag, time.Since(time.Unix(0, target.ScanBeganNs)))
	}
	return lag
}

// replicationError says what is wrong with the replication to a target, or returns "".
func replicationError(target *ompb.ReplicationTarget, job *ompb.JobStatus) string {
	failure := target.Failure
	if job.Report.Error != "" { // an outage of the whole target matters more than the failure of single versions
		failure = "nothing can be sent: " + job.Report.Error
	}
	// The target may lack versions that count as sent.
	if warning := cmp.Or(target.UncheckedWarning(), target.LeftOutWarning()); warning != "" {
		return strings.TrimSuffix(warning+"; "+failure, "; ")
	}
	return failure
}

// describeReplication names a target for the status, and says how it may differ from the bucket.
func describeReplication(t *ompb.ReplicationTarget) string {
	text := describeTarget(t)
	if isSendingExistingObjects(t) {
		text += ", with existing objects"
	}
	if t.LostDeletions {
		text += "; the target may still have versions that were deleted here"
	}
	return text
}

func describeTarget(t *ompb.ReplicationTarget) string {
	return fmt.Sprintf("%s to %s/%s", t.SourceBucket, t.Address.Url, t.Address.Bucket)
}

// isSendingExistingObjects reports whether a target is being sent the objects that the bucket already had, and not only
// new changes. A scan queues these objects, and the queue may take longer to drain than the scan takes.
func isSendingExistingObjects(target *ompb.ReplicationTarget) bool {
	if isScanning := target.Scan != nil; isScanning {
		return true
	}
	isOldestQueuedByScan := target.OldestNs != 0 && target.OldestNs <= target.ScanEndedNs
	hasVersionsToSend := target.Waiting > target.Failed // Waiting includes the failed versions
	return isOldestQueuedByScan && hasVersionsToSend
}

// resyncs returns the progress of each running resync. Replication normally sends only new changes. In a resync, which
// an operator or a new rule starts, the bucket is scanned and its existing versions are sent to the target too.
func resyncs(tx *table.Txn, reports []*ompb.JobStatus) (all []*ompb.Work) {
	targets := state.Read(tx, ompb.New(&ompb.ListTargets{})).GetTargets().GetTargets()
	for _, target := range targets {
		if !target.Enabled() || !isSendingExistingObjects(target) {
			continue
		}

		stillToSend := target.Waiting - target.Failed // Waiting includes the failed versions
		total := target.Sent + stillToSend
		if target.Scan != nil {
			// The scan is still finding versions, so the total is unknown. Assume that the whole bucket will be sent.
			objectsInBucket := state.BucketUsage(tx, &ompb.BucketInfo{Id: target.BucketId}).GetObjects()
			total = max(total, objectsInBucket)
		}

		work := &ompb.Work{
			Kind:     ompb.WorkResync,
			Job:      target.Job(),
			Subjects: map[string]string{target.Job(): describeTarget(target)},
			Done:     target.Sent,
			Total:    total,
		}
		if job := jobOf(target, reports); !job.Running {
			work.WaitsFor = "a gateway to send the objects"
		} else if job.Report.Error != "" {
			work.WaitsFor = "the target: " + job.Report.Error
		}
		all = append(all, work)
	}
	return all
}
