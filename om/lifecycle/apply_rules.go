package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/expiration"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// expirer carries out the rules of one bucket, once. It keeps only one page in memory. Each
// deletion has conditions (the same version, still noncurrent, still the only one), and the state
// machine refuses it if the version has changed.
type expirer struct {
	*Service
	node *raftnode.Node
	days expiration.Calendar
	id   uint64
	ref  *ompb.BucketRef

	bucket *ompb.BucketInfo // as read with the last page
	index  uint64           // log index of the rules
	config *expiration.Config
	walk   versionRun

	deletions []*ompb.KeyToDelete
	removed   int
	aborted   int
}

// errChanged ends a run because the bucket was deleted or has new rules.
var errChanged = errors.New("the bucket or its rules have changed")

// run applies the rules of one bucket: it deletes the due versions, and then aborts the due uploads.
func (x *expirer) run(ctx context.Context) error {
	err := x.expireVersions(ctx)
	if err == nil || errors.Is(err, ozerr.DiskFull) { // aborts need no space
		abortErr := x.abortUploads(ctx)
		err = cmp.Or(abortErr, err)
	}
	if x.removed+x.aborted > 0 {
		x.log.Info().Str("bucket", x.ref.Bucket).Int("versions", x.removed).Int("uploads", x.aborted).
			Msg("lifecycle rules carried out")
	}
	if errors.Is(err, errChanged) {
		return nil // the next round starts with the new rules
	}
	return err
}

// load reads the bucket and, the first time, its rules. It returns errChanged if the bucket or its rules are gone, or
// if the rules were replaced during the run.
func (x *expirer) load(tx *table.Txn) error {
	b := state.Read(tx, ompb.New(&ompb.GetBucket{Ref: x.ref})).GetBucket()
	// This is the raft index at which the rules were last changed, or 0 if there are none.
	index := b.GetDocuments()[lifecycleDocument]
	isGone := b.GetId() != x.id || index == 0 // the bucket, or its rules
	hasNewRules := x.config != nil && index != x.index
	if isGone || hasNewRules {
		return errors.Join(tx.Err(), errChanged)
	}
	x.bucket = b
	if x.config != nil {
		return nil
	}
	d := table.Documents.Get(tx, table.DocumentKey(b.Id, lifecycleDocument))
	config, err := expiration.Decode(d.GetContent())
	x.index = index
	x.config = config
	return errors.Join(tx.Err(), err)
}

// forEachPage calls find for each page of a listing, and then change, which carries out what find has
// found. find reports whether there are more pages.
func (x *expirer) forEachPage(ctx context.Context, find func(*table.Txn, time.Time) (more bool),
	change func(context.Context) error) error {
	for more := true; more; {
		begun := time.Now()
		err := x.node.View(func(tx *table.Txn) error {
			if err := x.load(tx); err != nil {
				return err
			}
			more = find(tx, x.clock.Now().Earliest)
			return tx.Err()
		})
		if err != nil {
			return err
		}
		if err := change(ctx); err != nil {
			return err
		}
		if err := x.pause(ctx, time.Since(begun)); err != nil {
			return err
		}
	}
	return nil
}

// expireVersions applies the rules to all versions that they can match.
func (x *expirer) expireVersions(ctx context.Context) error {
	list := &ompb.ListVersions{Ref: x.ref, Limit: pageSize}
	find := func(tx *table.Txn, now time.Time) bool { return x.findVersions(tx, list, now) }
	return x.forEachPage(ctx, find, x.deleteCollected)
}

// findVersions evaluates a page of versions, and changes list to the request for the next one.
func (x *expirer) findVersions(tx *table.Txn, list *ompb.ListVersions, now time.Time) (more bool) {
	prefix, affectsVersions := expiration.VersionPrefix(x.config)
	if !affectsVersions {
		return false
	}
	list.Prefix = prefix
	page := state.Read(tx, ompb.New(list)).GetVersions()
	versions := page.GetVersions()
	if !page.GetTruncated() {
		versions = append(versions, nil) // x.walk holds back one version, and nil makes it return the last one
	}
	for _, v := range versions {
		if ready := x.walk.next(v); ready != nil {
			x.collectIfDue(tx, ready, now)
		}
	}
	list.AfterKey = page.GetNextKey()
	list.AfterVersion = page.GetNextVersion()
	return page.GetTruncated()
}

// collectIfDue adds a version to the due deletions if a rule applies to it. Listings do not contain tags, so
// collectIfDue reads them, but only if a rule with tags would apply now.
func (x *expirer) collectIfDue(tx *table.Txn, f *found, now time.Time) {
	v := expiration.Version{
		Key:             f.info.Key,
		Size:            f.info.Size,
		TagsUnknown:     true,
		Modified:        time.Unix(0, f.info.ModifiedNs),
		DeleteMarker:    f.info.DeleteMarker,
		Latest:          f.info.Latest,
		Only:            f.isOnlyVersion,
		NoncurrentSince: f.noncurrentSince,
		Newer:           f.newer,
	}
	verdict := expiration.Judge(x.config, &v, x.days)
	if verdict.Action == expiration.Keep || verdict.Due.After(now) {
		return
	}
	if expiration.AsksTags(x.config, &v) {
		get := &ompb.GetKey{Ref: x.ref, Key: v.Key, VersionId: versionName(f.info), Paged: true}
		resp := state.Read(tx, ompb.New(get))
		v.Tags = resp.GetKey().GetKey().GetMeta().GetTags()
		v.TagsUnknown = false
		verdict = expiration.Judge(x.config, &v, x.days)
		if verdict.Action == expiration.Keep || verdict.Due.After(now) {
			return
		}
	}
	// The conditions make the deletion fail if a client changes the key before it is applied.
	d := &ompb.KeyToDelete{
		Key: v.Key, IfSerial: f.info.Serial,
		Condition: &ompb.Condition{IfGeneration: f.info.Generation},
	}
	switch verdict.Action {
	case expiration.Remove:
		d.VersionId = versionName(f.info)
		d.OnlyNoncurrent = true
	case expiration.RemoveMarker:
		d.VersionId = versionName(f.info)
		d.OnlyLoneMarker = true
	}
	x.deletions = append(x.deletions, d)
}

func versionName(v *ompb.KeyInfo) string { return cmp.Or(v.VersionId, "null") }

// deleteCollected deletes what is due, except for versions that have changed.
func (x *expirer) deleteCollected(ctx context.Context) error {
	for len(x.deletions) > 0 {
		n := min(len(x.deletions), pageSize)
		req := &ompb.Request{User: x.bucket.Owner, Actor: ompb.LifecycleActor, Op: &ompb.Request_DeleteKeys{
			DeleteKeys: &ompb.DeleteKeys{Ref: x.ref, Keys: x.deletions[:n], Lifecycle: true}}}
		if err := x.checkSpace(req); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		resp, err := x.node.Change(ctx, req)
		cancel()
		if err != nil {
			return err
		}
		for i, r := range resp.GetDeletes().GetResults() {
			code := ozerr.CodeOf(ozerr.FromProto(r.Error))
			if code == ozerr.Unavailable { // the log entry is full, so the next request begins with this key
				n = i
				break
			}
			x.outcomes.WithLabelValues(outcome(r, code)).Inc()
			hadEffect := r.Existed || r.MarkerAdded
			if r.Error == nil && hadEffect {
				x.removed++
			}
		}
		x.deletions = x.deletions[n:]
	}
	x.deletions = nil
	return nil
}

// outcome returns the label of a deletion's result in the metric.
func outcome(r *ompb.DeleteResult, code ozerr.Code) string {
	switch {
	case r.Error == nil && r.MarkerAdded:
		return "marked"
	case r.Error == nil:
		return "removed"
	case code == ozerr.KeyLocked:
		return "locked"
	}
	// A condition of the deletion has failed, usually because a client has changed the key.
	return "changed"
}

// abortUploads aborts the uploads to which a rule applies.
func (x *expirer) abortUploads(ctx context.Context) error {
	list := &ompb.ListUploads{Ref: x.ref, Limit: pageSize}
	var due []*ompb.AbortUpload
	find := func(tx *table.Txn, now time.Time) (more bool) {
		page := state.Read(tx, ompb.New(list)).GetUploads()
		due = nil
		for _, u := range page.GetUploads() {
			when, _ := expiration.AbortDue(x.config, u.Key, time.Unix(0, u.InitiatedNs), x.days)
			if !when.IsZero() && !when.After(now) {
				due = append(due, &ompb.AbortUpload{Ref: x.ref, Key: u.Key, UploadId: u.UploadId})
			}
		}
		list.AfterKey = page.GetNextKey()
		list.AfterUploadId = page.GetNextUploadId()
		return page.GetTruncated()
	}
	return x.forEachPage(ctx, find, func(ctx context.Context) error {
		for _, u := range due {
			_, err := x.node.Change(ctx,
				&ompb.Request{User: x.bucket.Owner, Op: &ompb.Request_AbortUpload{AbortUpload: u}})
			if err != nil && !errors.Is(err, ozerr.NoSuchUpload) {
				return err
			}
			x.aborted++
			x.outcomes.WithLabelValues("aborted").Inc()
		}
		return nil
	})
}

// pause sleeps for as long as the last page took, so that a round uses at most half of om's
// time. It returns NotLeader if this om no longer leads.
func (x *expirer) pause(ctx context.Context, took time.Duration) error {
	if _, leads := x.node.Leading(); !leads {
		return ozerr.New(ozerr.NotLeader, "leadership changed")
	}
	ticks.Sleep(ctx, min(took, maxRest))
	return ctx.Err()
}
