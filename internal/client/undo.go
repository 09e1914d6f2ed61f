package client

import (
	"context"
	"encoding/json"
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
	Deleted        time.Time
	DeletedBy      string
	BeforeEmptying PointInTime // before the deletions that emptied the bucket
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
		history.BeforeEmptying = PointInTime{Index: beforeEmptying, Emptied: true}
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

// ListChangeSets returns the latest and the largest change sets that can be undone, the latest first. A change set is a
// series of deletions and overwrites by one user. The longer the bucket's history is, the longer the call takes.
func (c *Client) ListChangeSets(ctx context.Context, ref BucketRef, opts UndoOptions) ([]ChangeSet, error) {
	request := &ompb.ListChangeSets{
		Ref: bucketRefTo(ref), ExpectedOwner: opts.ExpectedOwner, DeletedId: opts.DeletedID,
		Prefix: opts.Prefix, SingleKey: opts.SingleKey, By: opts.By, Until: pointInTimeTo(opts.Until),
	}
	for {
		resp, err := c.submit(ctx, ompb.New(request))
		if err != nil {
			return nil, err
		}
		list := resp.GetChangeSets()
		if isComplete := !list.GetMore(); isComplete {
			changeSets := mapSlice(list.GetChangeSets(), changeSetFrom)
			slices.Reverse(changeSets) // om lists the oldest first
			return changeSets, nil
		}
		// om has scanned only a part of the history. Send the unfinished list back, so that om can add the next part.
		request.SoFar = list
	}
}

// changeSetFrom converts om's description of a change set.
func changeSetFrom(changes *ompb.ChangeSet) ChangeSet {
	return ChangeSet{
		Description: changes.Describe(),
		Began:       fromNS(changes.FirstNs),
		At:          PointInTime{Index: changes.FirstIndex - 1}, // an undo goes back to just before the first change
		Until:       PointInTime{Index: changes.LastIndex},
		By:          changes.User,
		IsPart:      changes.IsPart,
	}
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

// HasChangesBy reports whether user has written or removed any object in a bucket or in its history. deletedID is the
// id of the bucket if it is deleted. The call can be slow, because om may have to search all versions, page by page.
func (c *Client) HasChangesBy(ctx context.Context, ref BucketRef, deletedID uint64, user string) (bool, error) {
	var cursor []byte
	for {
		resp, err := c.submit(ctx, ompb.New(&ompb.FindUndoScope{
			Ref: bucketRefTo(ref), DeletedId: deletedID, By: user, FindUser: true, From: cursor,
		}))
		if err != nil {
			return false, err
		}
		result := resp.GetUndoScope()
		cursor = result.GetNext()
		if len(cursor) == 0 { // om has either found a change or reached the end
			return result.GetExists(), nil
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

// Change says what has happened to the object to make the step necessary: it was "created", "overwritten" or "deleted",
// or its deletion is still "unsent" to a replication target.
func (s *UndoStep) Change() string {
	switch {
	case s.Resends: // the step only tells replication targets about a deletion that they have missed
		return "unsent"
	case s.Deletes: // deleting a key undoes its creation
		return "created"
	case s.Noncurrent: // an older version of the key was deleted, and the step brings it back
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

	token.Page = page.GetNext()                                 // om's own continuation token, which ours wraps
	token.Incomplete = token.Incomplete || page.GetIncomplete() // whether any page has found gaps in the history
	if hasMorePages := len(token.Page) > 0; hasMorePages {
		plan.Next, err = json.Marshal(token)
		return plan, err
	}

	// This is the last page, so the list of folders is complete. Count the newer objects in them, unless the undo is
	// sure to delete all newer objects.
	if opts.mayLeaveNewerObjects(token.Incomplete) {
		plan.Folders, err = c.describeFolders(ctx, request, plan.Began.Index, token.Folders)
	}
	return plan, err
}

// planUndoRequest builds the request for one page of an undo plan. pageToken is om's continuation token from the
// previous page, or empty for the first page.
func planUndoRequest(ref BucketRef, opts UndoOptions, pageToken []byte) *ompb.PlanUndo {
	return &ompb.PlanUndo{
		Ref:              bucketRefTo(ref),
		ExpectedOwner:    opts.ExpectedOwner,
		At:               pointInTimeTo(opts.At),
		Until:            pointInTimeTo(opts.Until),
		Prefix:           opts.Prefix,
		SingleKey:        opts.SingleKey,
		By:               opts.By,
		After:            pageToken,
		AcceptIncomplete: opts.AcceptIncomplete,
		LockFiles:        opts.LockFiles,
		Exact:            opts.Exact,
		DeletedId:        opts.DeletedID,
		DeletedBy:        opts.DeletedBy,

		// At.Emptied marks the point just before a bucket was emptied for its deletion. An undo to that point refills
		// the bucket, by giving each missing key the last version that it had.
		LastVersions: opts.At.Emptied,
	}
}

// undoStepFrom converts a step of om's undo plan. byAdministrator lets the step exceed quotas when it is carried out.
func undoStepFrom(planned *ompb.UndoStep, byAdministrator bool) UndoStep {
	restore := planned.GetRestore()
	version := keyFrom(planned.GetVersion())
	version.Key = restore.GetKey() // om names the key in the instruction, not necessarily in the version

	// CopyOrder, if set, identifies a version from another store that the step removes. UndoStep.Noncurrent covers
	// every such step that concerns one version rather than the whole key.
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
	Shared         uint64   // of the dropped ones: some bytes may stay, because other objects or versions have them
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
		sum.Forks = page.GetForks() // only the last page names the bucket's forks
		after = page.GetNext()
		if len(after) == 0 {
			return sum, nil
		}
	}
}

// ListDeletedBuckets returns the deleted buckets that can be brought back, the last deleted one first. Empty
// arguments match all. But without a volume, only S3 buckets are returned.
func (c *Client) ListDeletedBuckets(ctx context.Context, ref BucketRef, owner string) ([]Bucket, error) {
	all, err := c.deletedBuckets(ctx, ref, owner)
	return slices.DeleteFunc(all, func(b Bucket) bool { return !b.S3 && ref.Volume == "" }), err
}

// AllDeletedBuckets is like ListDeletedBuckets for all volumes, including deleted volumes.
func (c *Client) AllDeletedBuckets(ctx context.Context) ([]Bucket, error) {
	return c.deletedBuckets(ctx, BucketRef{}, "" /* owner */)
}

func (c *Client) deletedBuckets(ctx context.Context, ref BucketRef, owner string) ([]Bucket, error) {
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
			all = append(all, bucketFrom(b))
		}
		more = resp.GetBuckets().GetTruncated()
	}
	slices.SortStableFunc(all, func(a, b Bucket) int { return b.History.Deleted.Compare(a.History.Deleted) })
	return all, nil
}

// UndeleteBucket brings back a deleted bucket with its settings and its history, and renames it unless name
// is "". The bucket is empty; an undo to its History.BeforeEmptying brings the objects back.
func (c *Client) UndeleteBucket(ctx context.Context, id uint64, name string) (Bucket, error) {
	op := &ompb.UndeleteBucket{Id: id, Name: name}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	c.buckets.Purge() // the cache may hold the settings of another bucket that had the same name
	return bucketFrom(resp.GetBucket()), err
}
