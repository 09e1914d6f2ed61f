package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// History describes what a bucket keeps of its past.
type History struct {
	Window         time.Duration // for how long deleted and overwritten objects are kept; 0: they are not
	DefaultWindow  bool          // Window is the default of the cluster
	Oldest         time.Time     // the earliest time that can be read; zero: any
	Objects, Bytes uint64        // of the past versions; quotas do not count them
	Snapshots      int
	Schedule       SnapshotSchedule
	ForkedFrom     string    // volume/bucket; "" if the bucket is not a fork
	Expires        time.Time // when om deletes the fork; zero: never

	// The other fields are set for deleted buckets, and by UndeleteBucket.
	Deleted   time.Time
	DeletedBy string
	Full      PointInTime // before the deletions that emptied the bucket
}

// historyFrom converts om's description of a bucket's history. It returns nil for nil.
func historyFrom(info *ompb.HistoryInfo) *History {
	if info == nil {
		return nil
	}
	history := &History{
		Window:        time.Duration(info.GetWindowNs()),
		DefaultWindow: info.GetDefaultWindow(),
		Oldest:        fromNS(info.GetOldestNs()),
		Objects:       info.GetObjects(),
		Bytes:         info.GetBytes(),
		Snapshots:     int(info.GetSnapshots()),
		Schedule:      SnapshotSchedule{Hourly: info.GetSchedule().GetHourly(), Daily: info.GetSchedule().GetDaily()},
		ForkedFrom:    info.GetForkedFrom(),
		Expires:       fromNS(info.GetExpiresNs()),
		Deleted:       fromNS(info.GetDeletedNs()),
		DeletedBy:     info.GetDeletedBy(),
	}

	// A bucket has to be emptied before it can be deleted. om records the raft index just before the emptying began,
	// which is the last point at which the bucket was still full.
	if beforeEmptying := info.GetEmptiedIndex(); beforeEmptying != 0 {
		history.Full = PointInTime{Index: beforeEmptying, Emptied: true}
	}
	return history
}

// ChangeSet is a series of deletions and overwrites by one user, or a burst within such a series.
type ChangeSet struct {
	Description string // such as "alice deleted 48,112 objects (31 GiB) in holiday/"
	Began       time.Time
	At, Until   PointInTime // the period, as in UndoOptions
	By          string
	IsPart      bool // of a longer series, which counts these changes too
}

// ListChangeSets returns the latest and the largest change sets that can be undone, the latest first. Of the options,
// it uses Prefix, SingleKey, By, Until, ExpectedOwner and DeletedID. Its duration grows with the bucket's history.
func (c *Client) ListChangeSets(ctx context.Context, ref BucketRef, o UndoOptions) ([]ChangeSet, error) {
	op := &ompb.ListChangeSets{
		Ref: bucketRefTo(ref), ExpectedOwner: o.ExpectedOwner, DeletedId: o.DeletedID,
		Prefix: o.Prefix, SingleKey: o.SingleKey, By: o.By, Until: pointInTimeTo(o.Until),
	}
	// om reads a part of the history with each request, and continues the list that it gets back.
	for op.SoFar == nil || op.SoFar.More {
		resp, err := c.submit(ctx, ompb.New(op))
		if err != nil {
			return nil, err
		}
		op.SoFar = cmp.Or(resp.GetChangeSets(), &ompb.ChangeSetList{})
	}
	slices.Reverse(op.SoFar.ChangeSets)
	return mapSlice(op.SoFar.ChangeSets, func(a *ompb.ChangeSet) ChangeSet {
		return ChangeSet{
			Description: a.Describe(), Began: fromNS(a.FirstNs), IsPart: a.IsPart,
			At: PointInTime{Index: a.FirstIndex - 1}, Until: PointInTime{Index: a.LastIndex}, By: a.User,
		}
	}), nil
}

// UndoScope describes a folder or an object for an undo.
type UndoScope struct {
	Exists         bool        // in the bucket or in its history
	BeforeLastLoss PointInTime // before the object was last deleted or overwritten; zero: not in the history
}

// FindUndoScope looks for the keys that an undo selects. Of the options, it uses Prefix, SingleKey, By and DeletedID.
func (c *Client) FindUndoScope(ctx context.Context, ref BucketRef, o UndoOptions) (UndoScope, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.FindUndoScope{
		Ref: bucketRefTo(ref), DeletedId: o.DeletedID, Prefix: o.Prefix, SingleKey: o.SingleKey, By: o.By,
	}))
	scope := resp.GetUndoScope()
	return UndoScope{Exists: scope.GetExists(), BeforeLastLoss: PointInTime{Index: scope.GetBeforeLastLoss()}}, err
}

// HasChangesBy reports whether a bucket or its history has an object that a named user has written or removed.
// deletedID is the id of the bucket if it is deleted. A negative answer reads all versions.
func (c *Client) HasChangesBy(ctx context.Context, ref BucketRef, deletedID uint64, user string) (bool, error) {
	for from := []byte(nil); ; {
		resp, err := c.submit(ctx, ompb.New(&ompb.FindUndoScope{
			Ref: bucketRefTo(ref), DeletedId: deletedID, By: user, FindUser: true, From: from,
		}))
		if from = resp.GetUndoScope().GetNext(); err != nil || len(from) == 0 {
			return resp.GetUndoScope().GetExists(), err
		}
	}
}

// UndoOptions select what an undo brings back: the objects that were deleted or overwritten after At.
type UndoOptions struct {
	At            PointInTime
	Until         PointInTime // keys that have changed since then stay as they are; zero: the present
	Prefix        string
	SingleKey     bool   // Prefix is the key of one object
	By            string // only the changes that this user has made last to each key; "": all
	After         []byte // UndoPlan.Next of the previous page
	Limit         int    // 0: 1000
	ExpectedOwner string
	// AcceptIncomplete lets the undo restore what is left, even if some versions of the state At may be gone.
	AcceptIncomplete bool
	LockFiles        bool // also bring back lock files and Hadoop's _temporary/
	// Exact also deletes the keys that were created after At, and cuts off appends. If versions of
	// that state were evicted or purged, it deletes only what By has uploaded. An exact undo is
	// refused if At is outside the undo window.
	Exact bool
	// DeletedID names a deleted bucket with the same owner. Its history restores the keys that are missing,
	// or that have one of its later versions.
	DeletedID uint64
	// DeletedBy is History.DeletedBy of a bucket that was undeleted. The plan warns of keys that others have deleted.
	DeletedBy string
	// ByAdministrator lets the steps exceed quotas, and use the reserve of om's disk.
	ByAdministrator bool
}

// UndoPlan is a page of the steps of an undo, in order of keys. It may be empty although more pages follow.
type UndoPlan struct {
	Steps    []UndoStep
	Next     []byte // empty on the last page
	Warnings undowarning.List
	// Folders are those in which the whole undo restores objects. Only the last page has them, and only if the undo
	// can keep newer objects.
	Folders []undowarning.Folder
	// Began is when the first page was planned. As UndoOptions.Until, it limits an undo to what its preview has shown.
	Began PointInTime
}

// UndoStep brings back one version, or deletes one.
type UndoStep struct {
	Version    Object    // without parts, blocks and bucket
	Replaces   bool      // the key exists now
	Noncurrent bool      // the version only returns to the older versions of its key
	Deletes    bool      // the key is deleted; with Noncurrent, only this version, a copy from another store
	Resends    bool      // with Deletes: the version is gone already, and the targets of replication are told so
	Changed    time.Time // when the change that the step undoes was made
	ChangedBy  string
	Refusal    error // why Restore would fail; nil: no reason is known

	restore, fallback *ompb.KeyToRestore
	byAdministrator   bool
}

// Change names the event that the step undoes: "created", "overwritten", "deleted" or "unsent".
func (s *UndoStep) Change() string {
	switch {
	case s.Resends: // the step only tells replication targets about a deletion that they have missed
		return "unsent"
	case s.Deletes: // deleting a key undoes its creation
		return "created"
	case s.Noncurrent: // the step brings back an older version, and leaves the current version alone
		return "deleted"
	case s.Replaces: // the step replaces the current version
		return "overwritten"
	default: // the step brings back a key that no longer exists
		return "deleted"
	}
}

// PlanUndo returns one page of the steps that an undo would take. It changes nothing; Restore carries the steps out.
//
// An undo can leave restored files next to newer files, which corrupts a dataset whose files belong together. To warn
// of this, PlanUndo collects the affected folders in the continuation token, from page to page. The last page then
// reports how many newer objects remain in those folders.
func (c *Client) PlanUndo(ctx context.Context, ref BucketRef, opts UndoOptions) (UndoPlan, error) {
	token, err := parseUndoToken(opts)
	if err != nil {
		return UndoPlan{}, err
	}
	request := planUndoRequest(ref, opts, token.Page)
	resp, err := c.submit(ctx, ompb.New(request))
	if err != nil {
		return UndoPlan{}, err
	}
	page := resp.GetUndoPlan()

	plan := UndoPlan{Began: PointInTime{Index: page.GetBeganIndex()}}
	for _, planned := range page.GetSteps() {
		step := undoStepFrom(planned, opts.ByAdministrator)
		plan.Steps = append(plan.Steps, step)
		if step.changesFolderContent() {
			token.addFolder(opts.Prefix, step.Version.Key)
		}
	}
	if plan.Warnings, err = c.undoWarnings(ctx, ref, opts, page); err != nil {
		return UndoPlan{}, err
	}

	token.Page = page.GetNext()
	token.Incomplete = token.Incomplete || page.GetIncomplete() // whether any page has found gaps in the history
	if hasMorePages := len(token.Page) > 0; hasMorePages {
		plan.Next, err = json.Marshal(token)
		return plan, err
	}
	if opts.mayLeaveNewerObjects(token.Incomplete) {
		plan.Folders, err = c.describeFolders(ctx, request, plan.Began.Index, token.Folders)
	}
	return plan, err
}

// planUndoRequest builds the request for one page of an undo plan. pageToken is om's continuation token from the
// previous page, or empty for the first page.
func planUndoRequest(ref BucketRef, opts UndoOptions, pageToken []byte) *ompb.PlanUndo {
	refillsUndeletedBucket := opts.At.Emptied
	return &ompb.PlanUndo{
		Ref:              bucketRefTo(ref),
		ExpectedOwner:    opts.ExpectedOwner,
		At:               pointInTimeTo(opts.At),
		Until:            pointInTimeTo(opts.Until),
		Prefix:           opts.Prefix,
		SingleKey:        opts.SingleKey,
		By:               opts.By,
		After:            pageToken,
		Limit:            limit32(opts.Limit),
		AcceptIncomplete: opts.AcceptIncomplete,
		LockFiles:        opts.LockFiles,
		Exact:            opts.Exact,
		DeletedId:        opts.DeletedID,
		DeletedBy:        opts.DeletedBy,
		LastVersions:     refillsUndeletedBucket, // each missing key gets back the last version that it had
	}
}

// undoStepFrom converts a step of om's undo plan. byAdministrator lets the step exceed quotas when it is carried out.
func undoStepFrom(planned *ompb.UndoStep, byAdministrator bool) UndoStep {
	restore := planned.GetRestore()
	version := keyFrom(planned.GetVersion())
	version.Key = restore.GetKey() // om names the key in the instruction, not necessarily in the version

	// CopyOrder identifies a version that was copied from another store and is to be removed. UndoStep expresses the
	// removal of a single version, as opposed to the whole key, as Deletes together with Noncurrent.
	removesSingleVersion := restore.GetCopyOrder() != nil

	return UndoStep{
		Version:         version,
		Replaces:        planned.GetReplaces(),
		Noncurrent:      restore.GetNoncurrent() || removesSingleVersion,
		Deletes:         restore.GetDelete(),
		Resends:         restore.GetResend(),
		Changed:         fromNS(planned.GetRemovedNs()),
		ChangedBy:       planned.GetRemovedBy(),
		Refusal:         ozerr.FromProto(planned.GetRefusal()),
		restore:         restore,
		fallback:        planned.GetOtherwise(),
		byAdministrator: byAdministrator,
	}
}

// Restored is the result of Restore.
type Restored struct {
	// Errs holds the result of each step that was tried: nil, ozerr.PreconditionFailed if the key has changed since
	// the plan, ozerr.QuotaExceeded, or ozerr.HistoryExpired.
	Errs []error
	// The steps were carried out between Before and After, by the user By. An exact undo with these values
	// as At, Until and By reverses the steps.
	Before, After PointInTime
	By            string
}

// Restore carries out up to 1000 steps of an undo plan, in order. The result has the outcome of each step that was
// tried, even if Restore returns an error.
//
// If a client has written a key since the plan was made, the client's write wins, and the step fails with
// ozerr.PreconditionFailed. Where the plan has a fallback, the old version still comes back, as a noncurrent version.
// The step is reported as failed nevertheless, because the key does not have the planned content.
func (c *Client) Restore(ctx context.Context, ref BucketRef, steps []UndoStep, expectedOwner string) (Restored, error) {
	result, err := c.submitSteps(ctx, ref, steps, expectedOwner)
	if err != nil {
		return result, err
	}

	var fallbacks []UndoStep
	for i, stepErr := range result.Errs {
		step := steps[i]
		if errors.Is(stepErr, ozerr.PreconditionFailed) && step.fallback != nil {
			fallbacks = append(fallbacks, UndoStep{restore: step.fallback, byAdministrator: step.byAdministrator})
		}
	}
	if len(fallbacks) == 0 {
		return result, nil
	}

	fallbackResult, err := c.submitSteps(ctx, ref, fallbacks, expectedOwner)
	if !fallbackResult.After.IsZero() {
		// result.After marks the end of this call's changes in the bucket's history, so it must cover the fallbacks.
		result.After = fallbackResult.After
	}
	if err != nil {
		return result, err
	}
	return result, cmp.Or(fallbackResult.Errs...) // the first failure, if any
}

// submitSteps sends the steps to om, in as many requests as om needs.
func (c *Client) submitSteps(ctx context.Context, ref BucketRef, steps []UndoStep,
	expectedOwner string) (Restored, error) {
	var done Restored
	for len(done.Errs) < len(steps) { // Errs has an entry for each step that was tried, nil for a success
		op := &ompb.RestoreKeys{
			Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner, ByAdministrator: steps[0].byAdministrator,
			Keys: mapSlice(steps[len(done.Errs):], func(s UndoStep) *ompb.KeyToRestore { return s.restore }),
		}
		resp, err := c.submitOnce(ctx, ompb.New(op))
		if err != nil {
			return done, err
		}
		if done.Before.IsZero() {
			done.Before.Index = resp.GetRestores().GetBeforeIndex()
		}
		// The request is one entry of om's log, so the state after it has the next index.
		done.After.Index = resp.GetRestores().GetBeforeIndex() + 1
		done.By = ompb.UserName(resp.GetRestores().GetActor())
		errs := mapSlice(resp.GetRestores().GetErrors(), ozerr.FromProto)
		// om does a limited amount of work for one request. The keys that it has not reached are sent again.
		if n := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, ozerr.Unavailable) }); n >= 0 {
			errs = errs[:n]
		}
		if len(errs) == 0 {
			return done, ozerr.New(ozerr.Unavailable, "the metadata server restored none of %d keys", len(op.Keys))
		}
		done.Errs = append(done.Errs, errs...)
	}
	return done, nil
}

// PurgeOptions select the past versions that PurgeHistory drops.
type PurgeOptions struct {
	Prefix    string
	Snapshots bool   // also those that snapshots show
	DeletedID uint64 // the id of a deleted bucket, in place of the reference
}

// Purged counts the past versions that PurgeHistory has seen.
type Purged struct {
	Objects, Bytes uint64   // dropped
	Kept           uint64   // because snapshots show them
	Locked         uint64   // because locked snapshots show them
	Shared         uint64   // of the dropped ones: their bytes stay, because other objects or versions have them too
	Forks          []string // up to 20 forks, as volume/bucket, which may have copies
}

// PurgeHistory drops the past versions of a bucket for good. After an error it can be repeated.
func (c *Client) PurgeHistory(ctx context.Context, ref BucketRef, o PurgeOptions) (Purged, error) {
	var sum Purged
	var after []byte
	for {
		op := &ompb.PurgeHistory{
			Ref: bucketRefTo(ref), DeletedId: o.DeletedID, Prefix: o.Prefix, Snapshots: o.Snapshots, After: after,
		}
		resp, err := c.submitOnce(ctx, ompb.New(op))
		if err != nil {
			return sum, err
		}
		page := resp.GetDropped()
		sum.Objects += page.GetObjects()
		sum.Bytes += page.GetBytes()
		sum.Kept += page.GetKept()
		sum.Locked += page.GetLocked()
		sum.Shared += page.GetShared()
		sum.Forks = page.GetForks()
		after = page.GetNext()
		if len(after) == 0 {
			return sum, nil
		}
	}
}

// ListDeletedBuckets returns the deleted buckets that can be brought back, the last deleted one first. Empty
// arguments match all. But without a volume, only S3 buckets are returned.
func (c *Client) ListDeletedBuckets(ctx context.Context, ref BucketRef, owner string) ([]Bucket, error) {
	var all []Bucket
	var after uint64
	for more := true; more; {
		op := &ompb.ListDeletedBuckets{Volume: ref.Volume, Bucket: ref.Bucket, Owner: owner, AfterId: after}
		resp, err := c.submit(ctx, ompb.New(op))
		if err != nil {
			return nil, err
		}
		for _, b := range resp.GetBuckets().GetBuckets() {
			after = b.GetId()
			if b.GetS3() || ref.Volume != "" {
				all = append(all, bucketFrom(b))
			}
		}
		more = resp.GetBuckets().GetTruncated()
	}
	slices.SortStableFunc(all, func(a, b Bucket) int { return b.History.Deleted.Compare(a.History.Deleted) })
	return all, nil
}

// UndeleteBucket brings back a deleted bucket with its settings and its history, and renames it unless name
// is "". The bucket is empty; an undo to its History.Full brings the objects back.
func (c *Client) UndeleteBucket(ctx context.Context, id uint64, name string) (Bucket, error) {
	op := &ompb.UndeleteBucket{Id: id, Name: name}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	c.buckets.Purge()
	return bucketFrom(resp.GetBucket()), err
}
