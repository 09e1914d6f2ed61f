package replication

import (
	"context"
	"encoding/xml"
	"net/http"
	"strings"

	minio "github.com/minio/minio-go/v7/pkg/replication"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const maxDocument = 256 << 10 // bytes

// Operations are the operations of S3, of MinIO and of the console on the replication of a bucket.
type Operations struct {
	Store   Store
	Access  *access.Control
	Service *Service
}

// GetBucketReplication returns the handler of GET ?replication. The handler delegates to asStored for all
// clients except mc, which recognises a rule's target only by an ARN in MinIO's format.
func (s Operations) GetBucketReplication(asStored request.Handler) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		agent := r.UserAgent()
		isMC := strings.Contains(agent, "minio-go/") && strings.Contains(agent, " mc")
		if !isMC {
			return asStored(w, r, on)
		}
		forMC := s.Access.WithBucket(s.getRulesForMC)
		return forMC(w, r, on)
	}
}

// getRulesForMC responds with the replication rules of a bucket, in the form that MinIO's client mc understands.
func (s Operations) getRulesForMC(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	config, err := readRules(r.Context(), s.Store, r.BucketRef()) // converts the targets' ARNs to MinIO's format
	if err != nil {
		return err
	}
	if config.Rules == nil {
		return s3err.ReplicationConfigurationNotFound
	}
	doc, err := xml.Marshal(config)
	if err != nil {
		return err
	}
	return request.WriteDocument(w, http.StatusOK, request.XMLType, doc)
}

// PutBucketReplication handles PUT ?replication.
func (s Operations) PutBucketReplication(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc, err := request.ReadDocument(r, maxDocument)
	if err != nil {
		return err
	}
	if err := setRules(r.Context(), s.Store, r.BucketRef(), doc, r.ExpectedOwner(on)); err != nil {
		return err
	}
	return request.WriteEmpty(w)
}

// DeleteBucketReplication handles DELETE ?replication. It deletes the rules, but the targets stay registered.
//
// The unused argument is the bucket as it was when the request's access was checked.
func (s Operations) DeleteBucketReplication(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	if err := deleteRules(r.Context(), s.Store, r.BucketRef()); err != nil {
		return err
	}
	if strings.Contains(r.UserAgent(), "minio-go/") { // minio-go expects 200, and treats AWS's 204 as an error
		return request.WriteEmpty(w)
	}
	return request.WriteNoContent(w)
}

// deleteRules deletes the replication rules of a bucket, if it currently has any.
func deleteRules(ctx context.Context, store Store, ref client.BucketRef) error {
	bucket, err := store.GetBucket(ctx, ref, anyOwner)
	if err != nil {
		return err
	}
	if hasRules := bucket.Documents[client.DocumentReplication] != 0; !hasRules {
		return nil
	}
	// om keeps the rules both as an XML document and in parsed form. Passing nil for each deletes them.
	return store.SetReplicationRules(ctx, ref, nil, nil, bucket.Owner)
}

// GetMetrics handles MinIO's GET ?replication-metrics. It fills in those of MinIO's counters that this store keeps, for
// each target and in total.
func (s Operations) GetMetrics(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	targets, err := s.Store.ListTargets(r.Context(), r.BucketRef())
	if err != nil {
		return err
	}

	metrics := minio.Metrics{Stats: map[string]minio.TargetMetrics{}}
	for _, target := range targets {
		// After a restore or an undo in this store, a target is "unverified": it may lack objects although no change
		// is queued for it. The counters would look healthy, so report the warning as an error instead.
		if target.Enabled && target.WhyUnverified != "" {
			return ozerr.New(ozerr.InvalidRequest, "%s/%s: %s", target.URL, target.Bucket, target.WhyUnverified)
		}
		metrics.Stats[ARN(target)] = minio.TargetMetrics{
			ReplicatedCount: target.Sent,
			ReplicatedSize:  target.SentBytes,
			PendingCount:    target.Waiting,
			FailedCount:     target.Failed,
			Failed:          failures(target.Failed),
		}
		metrics.ReplicatedCount += int64(target.Sent)
		metrics.ReplicatedSize += target.SentBytes
		metrics.PendingCount += target.Waiting
		metrics.FailedCount += target.Failed
	}
	metrics.Errors = failures(metrics.FailedCount)
	metrics.QStats.Curr.Count = float64(metrics.PendingCount) // the current length of the queue

	if r.Query.Get("replication-metrics") == "2" {
		return request.WriteJSON(w, minio.MetricsV2{CurrentStats: metrics})
	}
	return request.WriteJSON(w, metrics)
}

// failures returns MinIO's counters for changes that fail again each minute.
func failures(n uint64) minio.TimedErrStats {
	all := minio.RStat{Count: float64(n)}
	return minio.TimedErrStats{LastMinute: all, LastHour: all, Totals: all}
}

// resyncState returns MinIO's word for the state of the target's last resync, or "" if there is nothing to report.
//
// A resync scans the bucket, and queues a change for each object. It is over when each of those changes has either been
// sent or has failed.
func resyncState(target client.Target) string {
	hasLeftovers := hasUnsentChangesFromScan(target)
	isSending := hasLeftovers && target.Waiting > 0 // Waiting does not count failed changes
	if target.Scanning || isSending {
		return "Ongoing"
	}

	neverRan := target.ScanEnded.IsZero()
	isOutdated := target.WhyUnverified != "" // a later restore or undo has invalidated the result
	if neverRan || isOutdated {
		return ""
	}

	if hasLeftovers {
		return "Failed"
	}
	return "Completed"
}

// hasUnsentChangesFromScan reports whether the target's backlog still has a change, waiting or failed, that was queued
// by the time the last scan of the bucket ended.
func hasUnsentChangesFromScan(target client.Target) bool {
	oldestQueuedAt := target.Oldest
	if oldestQueuedAt.IsZero() { // the backlog is empty
		return false
	}
	return !oldestQueuedAt.After(target.ScanEnded)
}

// Resync handles MinIO's PUT ?replication-reset, which begins a resync, and GET ?replication-reset-status.
func (s Operations) Resync(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	targets, err := s.Store.ListTargets(r.Context(), r.BucketRef())
	if err != nil {
		return err
	}
	begins := r.Method == http.MethodPut
	// A resync needs exactly one target. A request for the status without an ARN is about all targets.
	if arn := r.Query.Get("arn"); arn != "" || begins {
		t, err := Find(targets, arn) // fails for an empty ARN
		if err != nil {
			return err
		}
		targets = []client.Target{t}
	}
	if begins {
		if err := s.Store.ResyncTarget(r.Context(), r.BucketRef(), targets[0].ID); err != nil {
			return err
		}
		targets[0].Scanning = true // the listing predates the resync, which the response must show as ongoing
	}
	var out minio.ResyncTargetsInfo
	for _, t := range targets {
		state := resyncState(t)
		if state == "" { // the target has had no resync, or its result is outdated
			continue
		}
		out.Targets = append(out.Targets, minio.ResyncTarget{Arn: ARN(t), ResetID: r.Query.Get("reset-id"),
			StartTime: t.ScanBegan, EndTime: t.ScanEnded, ResyncStatus: state, Bucket: r.Bucket,
			ReplicatedCount: int64(t.Sent), ReplicatedSize: int64(t.SentBytes), FailedCount: int64(t.Failed)})
	}
	return request.WriteJSON(w, out)
}

// ListTargets handles the console's GET ?ozone-targets.
func (s Operations) ListTargets(w http.ResponseWriter, r *request.Request, _ client.Bucket) error {
	targets, err := s.Store.ListTargets(r.Context(), r.BucketRef())
	if err != nil {
		return err
	}
	list := []map[string]string{}
	for _, t := range targets {
		list = append(list, map[string]string{"ARN": ARN(t), "Name": t.URL + "/" + t.Bucket, "Summary": Summary(t)})
	}
	return request.WriteJSON(w, list)
}

// ChangeTargets handles the console's POST ?ozone-targets, which adds a target with a rule, or removes one.
func (s Operations) ChangeTargets(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	// The route has checked the permission to change targets. This operation also changes the bucket's rules.
	if err := s.Access.Allow(r, on, "s3:PutReplicationConfiguration", r.KeyRef()); err != nil {
		return err
	}
	var in struct {
		client.TargetAddress
		RuleOptions
		Remove string // an ARN
	}
	if err := request.ReadJSON(r, &in); err != nil {
		return err
	}
	targets, err := s.Store.ListTargets(r.Context(), r.BucketRef())
	if err != nil {
		return err
	}
	if in.Remove != "" {
		t, err := Find(targets, in.Remove)
		if err != nil {
			return err
		}
		if err := Remove(r.Context(), s.Store, t); err != nil {
			return err
		}
		return request.WriteJSON(w, struct{}{})
	}
	const noTargetID = 0
	t, err := s.Service.Register(r.Context(), s.Store, r.BucketRef(), noTargetID, in.TargetAddress)
	if err != nil {
		return err
	}
	if err := AddRule(r.Context(), s.Store, t, in.RuleOptions); err != nil {
		return err
	}
	return request.WriteJSON(w, struct{}{})
}
