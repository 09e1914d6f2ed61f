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

func historyFrom(h *ompb.HistoryInfo) *History {
	if h == nil {
		return nil
	}
	return &History{
		Window: time.Duration(h.GetWindowNs()), DefaultWindow: h.GetDefaultWindow(), Oldest: fromNS(h.GetOldestNs()),
		Objects: h.GetObjects(), Bytes: h.GetBytes(), Snapshots: int(h.GetSnapshots()), ForkedFrom: h.GetForkedFrom(),
		Schedule: SnapshotSchedule{Hourly: h.GetSchedule().GetHourly(), Daily: h.GetSchedule().GetDaily()},
		Deleted:  fromNS(h.GetDeletedNs()), DeletedBy: h.GetDeletedBy(),
		Full:    PointInTime{Index: h.GetEmptiedIndex(), Emptied: h.GetEmptiedIndex() != 0},
		Expires: fromNS(h.GetExpiresNs()),
	}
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

// Change returns what has happened to the key: "created", "overwritten", "deleted", or "unsent" for Resends.
// That is the change which the step undoes: a step that deletes a key undoes its creation.
func (s *UndoStep) Change() string {
	switch {
	case s.Resends:
		return "unsent"
	case s.Deletes:
		return "created"
	case s.Replaces && !s.Noncurrent:
		return "overwritten"
	}
	return "deleted"
}

// PlanUndo returns a page of what an undo would bring back. It changes nothing; Restore carries the steps out.
func (c *Client) PlanUndo(ctx context.Context, ref BucketRef, o UndoOptions) (UndoPlan, error) {
	token, err := parseUndoToken(o)
	if err != nil {
		return UndoPlan{}, err
	}
	op := &ompb.PlanUndo{
		Ref: bucketRefTo(ref), ExpectedOwner: o.ExpectedOwner, At: pointInTimeTo(o.At), Until: pointInTimeTo(o.Until),
		Prefix: o.Prefix, By: o.By, After: token.Page, Limit: limit32(o.Limit), AcceptIncomplete: o.AcceptIncomplete,
		LockFiles: o.LockFiles, Exact: o.Exact, DeletedId: o.DeletedID, LastVersions: o.At.Emptied,
		DeletedBy: o.DeletedBy, SingleKey: o.SingleKey,
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return UndoPlan{}, err
	}
	page := resp.GetUndoPlan()
	plan := UndoPlan{Began: PointInTime{Index: page.GetBeganIndex()}}
	for _, s := range page.GetSteps() {
		step := undoStepFrom(s, o.ByAdministrator)
		plan.Steps = append(plan.Steps, step)
		if step.restoresFolder() {
			token.addFolder(o.Prefix, step.Version.Key)
		}
	}
	if plan.Warnings, err = c.undoWarnings(ctx, ref, o, page); err != nil {
		return UndoPlan{}, err
	}
	token.Page = page.GetNext()
	token.Incomplete = token.Incomplete || page.GetIncomplete()
	if len(token.Page) > 0 {
		plan.Next, err = json.Marshal(token)
	} else if o.canMixStates(token.Incomplete) {
		plan.Folders, err = c.describeFolders(ctx, op, plan.Began.Index, token.Folders)
	}
	return plan, err
}

func undoStepFrom(s *ompb.UndoStep, byAdministrator bool) UndoStep {
	restore := s.GetRestore()
	step := UndoStep{
		Version: keyFrom(s.GetVersion()), Replaces: s.GetReplaces(),
		Noncurrent: restore.GetNoncurrent() || restore.GetCopyOrder() != nil,
		Deletes:    restore.GetDelete(), Resends: restore.GetResend(),
		Changed: fromNS(s.GetRemovedNs()), ChangedBy: s.GetRemovedBy(), Refusal: ozerr.FromProto(s.GetRefusal()),
		restore: restore, fallback: s.GetOtherwise(), byAdministrator: byAdministrator,
	}
	step.Version.Key = restore.GetKey()
	return step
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

// Restore carries out up to 1000 steps of a plan, in order. After an error, the result contains the
// steps that were carried out before it. If a client has written a key since the plan, the key's
// deleted version is restored as a noncurrent version.
func (c *Client) Restore(ctx context.Context, ref BucketRef, steps []UndoStep, expectedOwner string) (Restored, error) {
	done, err := c.submitSteps(ctx, ref, steps, expectedOwner)
	// A step fails its precondition if a client has written the key. Its fallback then restores the version below the
	// client's.
	var below []UndoStep
	for i, failure := range done.Errs {
		if s := steps[i]; errors.Is(failure, ozerr.PreconditionFailed) && s.fallback != nil {
			below = append(below, UndoStep{restore: s.fallback, byAdministrator: s.byAdministrator})
		}
	}
	if err != nil || len(below) == 0 {
		return done, err
	}
	more, err := c.submitSteps(ctx, ref, below, expectedOwner)
	done.After = cmp.Or(more.After, done.After)
	return done, cmp.Or(err, cmp.Or(more.Errs...))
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
