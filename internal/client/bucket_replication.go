package client

import (
	"context"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/replicationrule"
	"github.com/mini-ozone/mini-ozone/internal/shorttext"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TargetAddress says how a bucket of another store is reached.
type TargetAddress struct {
	URL, Bucket, Region string
	Path                string // whether the bucket is in the path of URLs: "on", "off" or "" for automatic
	AccessKey, Secret   string
	Versions            bool // it gets all versions with their ids; otherwise the current state of each key
}

// Target is a bucket of another store, to which one bucket of this store is replicated.
type Target struct {
	TargetAddress // only ListUnsent returns the secret
	ID, SourceID  uint64
	Source        BucketRef
	Job           string // for RunWithLease
	Enabled       bool   // it has a rule that is enabled

	Waiting, Failed      uint64 // changes; Waiting does not include the failed ones
	Sent, SentBytes      uint64 // since ScanBegan
	Awaited              uint64 // versions that have arrived by replication, and that the target lacked; not in Failed
	LeftOut              string // why the target may lack versions from other stores, and what to do
	LostDeletions        bool   // it may have missed deletions that no undo can send any more
	Scanning             bool   // existing versions are being marked
	ScanBegan, ScanEnded time.Time
	Oldest               time.Time // of the oldest unsent change; zero: there is none
	Failure              string    // the key and the error of the first failed change
	Trouble              string    // why nothing can be sent at present
	WhyUnverified        string    // why the target may lack objects although nothing waits, and what to do

	row *ompb.ReplicationTarget
}

// Selects reports whether a rule selects a version, and returns the storage class of its copy. With anyTags, the tags
// do not matter.
func (t *Target) Selects(key string, tags map[string]string, anyTags bool) (class string, ok bool) {
	rule := replicationrule.Match(t.row, key, tags, anyTags)
	return rule.GetStorageClass(), rule != nil
}

// Covers reports whether the target is meant to have a version or a delete marker of a key. A rule may leave out the
// versions that are older than itself.
func (t *Target) Covers(key string, o *Object) bool {
	ignoreTags := o.DeleteMarker // a delete marker has no tags
	rule := replicationrule.Match(t.row, key, o.Meta.Tags, ignoreTags)
	if rule == nil {
		return false
	}
	// Generation and Since are positions in om's log: where the version was written, and where the rule took effect.
	isNewerThanRule := o.Generation > rule.Since
	coversAge := rule.Existing || isNewerThanRule
	coversKind := !o.DeleteMarker || rule.DeleteMarkers
	return coversAge && coversKind
}

// Prefix returns a prefix of all keys that the rules select.
func (t *Target) Prefix() string {
	if rules := t.row.GetRules(); len(rules) == 1 {
		return rules[0].Prefix
	}
	return ""
}

// SendsDeletions reports whether the rule for a key sends deletions of keys, and deletions of versions.
func (t *Target) SendsDeletions(key string) (ofKeys, ofVersions bool) {
	const ignoreTags = true
	rule := replicationrule.Match(t.row, key, nil, ignoreTags)
	return rule.GetDeleteMarkers(), rule.GetDeletes()
}

// ReplicationRule selects what is sent to a target. See ompb.ReplicationRule.
type ReplicationRule struct {
	Target                                                     uint64
	Prefix, StorageClass                                       string
	Tags                                                       map[string]string
	Disabled, DeleteMarkers, Deletes, Existing, ReplicaChanges bool
}

// Unsent is a change that a target may lack. See ompb.Unsent.
type Unsent struct {
	Position         []byte
	Key, VersionID   string
	Written, Removed bool
	Scanned, Resync  bool
	OnlyCheck        bool // the version is not sent, and the change fails for as long as the target lacks it
	Time, Date       time.Time
	Error            string
	Bytes            uint64 // that were sent, for FinishUnsent
}

// SetTarget registers a target of a bucket, or changes the address of the one with that id. With id 0, it changes the
// one with the same URL and bucket, if there is one.
func (c *Client) SetTarget(ctx context.Context, ref BucketRef, id uint64, a TargetAddress) (Target, error) {
	resp, err := c.submitOnce(ctx, ompb.New(&ompb.ChangeTargets{Ref: bucketRefTo(ref), Target: id,
		Change: &ompb.ChangeTargets_Address{Address: targetAddressTo(a)}}))
	if err != nil {
		return Target{}, err
	}
	return targetFrom(resp.GetTargets().GetTargets()[0]), nil
}

// RemoveTarget removes a target that no rule uses. What has not been sent to it is dropped.
func (c *Client) RemoveTarget(ctx context.Context, ref BucketRef, id uint64) error {
	_, err := c.submitOnce(ctx, ompb.New(&ompb.ChangeTargets{Ref: bucketRefTo(ref), Target: id,
		Change: &ompb.ChangeTargets_Remove{Remove: true}}))
	return err
}

// ResyncTarget makes the sender compare all selected versions with the target, and send those that the target lacks.
func (c *Client) ResyncTarget(ctx context.Context, ref BucketRef, id uint64) error {
	_, err := c.submitOnce(ctx, ompb.New(&ompb.ChangeTargets{Ref: bucketRefTo(ref), Target: id,
		Change: &ompb.ChangeTargets_Resync{Resync: true}}))
	return err
}

// SetReplicationRules replaces the rules of a bucket and their document. rules must be sorted by descending priority.
func (c *Client) SetReplicationRules(ctx context.Context, ref BucketRef, document []byte, rules []ReplicationRule,
	expectedOwner string) error {
	set := &ompb.ChangeTargets_Rules{Document: document}
	for _, r := range rules {
		set.Rules = append(set.Rules, &ompb.ReplicationRule{Target: r.Target, Disabled: r.Disabled, Prefix: r.Prefix,
			Tags: r.Tags, DeleteMarkers: r.DeleteMarkers, Deletes: r.Deletes, Existing: r.Existing,
			ReplicaChanges: r.ReplicaChanges, StorageClass: r.StorageClass})
	}
	_, err := c.submitOnce(ctx, ompb.New(&ompb.ChangeTargets{Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner,
		Change: &ompb.ChangeTargets_Rules_{Rules: set}}))
	return err
}

// ListTargets returns the targets of a bucket. With the zero BucketRef, it returns all targets for which there is work.
func (c *Client) ListTargets(ctx context.Context, ref BucketRef) ([]Target, error) {
	op := &ompb.ListTargets{}
	if ref != (BucketRef{}) {
		op.Ref = bucketRefTo(ref)
	}
	resp, err := c.submit(ctx, ompb.New(op))
	return mapSlice(resp.GetTargets().GetTargets(), targetFrom), err
}

// ListUnsent returns up to 1000 waiting or failed changes after a position, the oldest first. It also returns the
// target as it is now, with its secret; its ID is 0 if it no longer exists.
func (c *Client) ListUnsent(ctx context.Context, t *Target, failed bool, after []byte) (Target, []Unsent, error) {
	resp, err := c.submit(ctx,
		ompb.New(&ompb.ListUnsent{BucketId: t.SourceID, Target: t.ID, Failed: failed, After: after}))
	rows := mapSlice(resp.GetUnsent().GetRows(), func(r *ompb.Unsent) Unsent {
		return Unsent{Position: r.Position, Key: r.Key, VersionID: r.VersionId, Written: r.Written, Removed: r.Removed,
			Scanned: r.Scanned, Resync: r.Resync, OnlyCheck: r.OnlyCheck, Time: fromNS(r.TimeNs),
			Date: fromNS(r.DateNs), Error: r.Error}
	})
	return targetFrom(resp.GetUnsent().GetTarget()), rows, err
}

// FinishUnsent tells om the outcome of trying to send queued changes to a replication target. om removes the successful
// changes from the target's queue, and marks the changes that have an Error as failed. om accepts at most 1000 changes
// in one call.
//
// The same request refills the queue: if om is still scanning the bucket for existing objects to replicate, it queues
// the next batch of them.
func (c *Client) FinishUnsent(ctx context.Context, target *Target, attempted []Unsent) error {
	const maxErrorBytes = 200
	op := &ompb.FinishUnsent{BucketId: target.SourceID, Target: target.ID}
	for _, change := range attempted {
		op.Results = append(op.Results, &ompb.FinishUnsent_Result{
			Position: change.Position,
			Bytes:    change.Bytes,
			Error:    shorttext.Cut(change.Error, maxErrorBytes, ""),
		})
	}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// targetFrom converts om's record of a replication target to a Target.
func targetFrom(row *ompb.ReplicationTarget) Target {
	return Target{
		row: row,

		// What is replicated, and where to.
		ID:            row.GetId(),
		TargetAddress: targetAddressFrom(row.GetAddress()),
		SourceID:      row.GetBucketId(),
		Source:        BucketRef{Volume: row.GetSourceVolume(), Bucket: row.GetSourceBucket()},
		Job:           row.Job(),
		Enabled:       row.Enabled(),

		// The queue of changes. om counts failed changes as waiting too, whereas Target keeps the two apart.
		Waiting:   row.GetWaiting() - row.GetFailed(),
		Failed:    row.GetFailed() - row.GetAwaited(),
		Awaited:   row.GetAwaited(),
		Oldest:    fromNS(row.GetOldestNs()),
		Sent:      row.GetSent(),
		SentBytes: row.GetSentBytes(),

		// The scan for existing objects.
		Scanning:  row.GetScan() != nil,
		ScanBegan: fromNS(row.GetScanBeganNs()),
		ScanEnded: fromNS(row.GetScanEndedNs()),

		// Problems.
		Failure:       row.GetFailure(),
		Trouble:       row.GetTrouble(),
		LostDeletions: row.GetLostDeletions(),
		WhyUnverified: row.UncheckedWarning(),
		LeftOut:       row.LeftOutWarning(),
	}
}

func targetAddressFrom(a *ompb.TargetAddress) TargetAddress {
	return TargetAddress{URL: a.GetUrl(), Bucket: a.GetBucket(), Region: a.GetRegion(), Path: a.GetPath(),
		AccessKey: a.GetAccessKey(), Secret: a.GetSecret(), Versions: a.GetVersions()}
}

func targetAddressTo(a TargetAddress) *ompb.TargetAddress {
	return &ompb.TargetAddress{Url: a.URL, Bucket: a.Bucket, Region: a.Region, Path: a.Path,
		AccessKey: a.AccessKey, Secret: a.Secret, Versions: a.Versions}
}

// TargetTest asks the gateways whether they can use a target, or has the answer of one of them.
type TargetTest struct {
	ID      string
	Source  BucketRef
	Address TargetAddress // the gateway completes it
	Done    bool
	Failure string
}

// RelayTargetTest posts a connection test for a new replication target to om, and returns the test's current state.
//
// Before a command registers a target, a gateway must confirm that it can use the target. om acts as a mailbox between
// the two, and keeps each test for some seconds. The command posts the test repeatedly until it comes back Done. A
// gateway finds the test with AwaitTargetNews, runs it, and posts the result, also with this method.
func (c *Client) RelayTargetTest(ctx context.Context, test TargetTest) (TargetTest, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.RelayTargetTest{Test: &ompb.TargetTest{
		Id:      test.ID,
		Source:  bucketRefTo(test.Source),
		Address: targetAddressTo(test.Address),
		Done:    test.Done,
		Failure: strings.ToValidUTF8(test.Failure, "?"), // protobuf rejects invalid UTF-8
	}}))
	if err != nil {
		return test, err
	}
	if current := resp.GetTargetTests().GetTests(); len(current) > 0 {
		return targetTestFrom(current[0]), nil
	}
	return test, nil
}

// TargetNews is what a gateway learns from AwaitTargetNews.
type TargetNews struct {
	ID      uint64       // 0: om cannot wait for news, because it is of an earlier release
	Pending []TargetTest // that no gateway has done yet
}

// AwaitTargetNews waits until a test is posted or any target is changed, but at most for longest. seen is the ID of the
// previous result, or 0.
func (c *Client) AwaitTargetNews(ctx context.Context, seen uint64, longest time.Duration) (TargetNews, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.RelayTargetTest{SeenNews: seen, WaitMs: uint32(longest.Milliseconds())}))
	tests := resp.GetTargetTests()
	return TargetNews{ID: tests.GetNews(), Pending: mapSlice(tests.GetTests(), targetTestFrom)}, err
}

func targetTestFrom(t *ompb.TargetTest) TargetTest {
	return TargetTest{ID: t.Id, Source: BucketRef{Volume: t.Source.GetVolume(), Bucket: t.Source.GetBucket()},
		Address: targetAddressFrom(t.Address), Done: t.Done, Failure: t.Failure}
}
