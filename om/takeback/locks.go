package takeback

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A page of a release ends at the first of these limits.
const (
	maxExamined = 20_000  // versions
	maxReleased = 200     // versions, or counts by access key
	maxBytes    = 1 << 20 // of ReplaceLocks
)

// release plans a page of ReleaseLocks.
type release struct {
	request  *ompb.ReleaseLocks
	now      time.Time // the latest possible time
	defaults []defaultChange
	result   *ompb.ReleasedLocks
	replace  *ompb.ReplaceLocks
	bytes    int // of replace
}

// defaultChange is a change of the default retention.
type defaultChange struct {
	position []byte
	// first is the first one of the series of selected changes to which this one belongs; nil: it is not selected.
	first *ompb.SettingChange
}

func (s *Service) checkMayRelease() error {
	if !s.MayRelease {
		return ozerr.New(ozerr.PermissionDenied, "locks are final in this store, because mini.om.lock.release is false")
	}
	return nil
}

// ReleaseLocks answers that request.
func (s *Service) ReleaseLocks(ctx context.Context, req *ompb.Request) (*ompb.ReleasedLocks, error) {
	op := req.GetReleaseLocks()
	if err := s.checkMayRelease(); err != nil && len(op.Names) > 0 {
		s.audit(req, "ReleaseLocks", op.Ref).Strs("locked_by", op.Names).Str("decision", "denied").Msg("audit")
		return nil, err
	}
	r := &release{
		request: op, now: s.Now().Latest, result: &ompb.ReleasedLocks{}, replace: &ompb.ReplaceLocks{Ref: op.Ref},
	}
	if err := s.inBucket(op.Ref, r.plan); err != nil || op.DryRun || len(r.replace.Versions) == 0 {
		return r.result, err
	}
	var names []string
	for _, v := range r.replace.Versions {
		names = append(names, v.Key+"?versionId="+v.VersionId)
	}
	// The record comes first, so that no crash leaves a release without one.
	s.audit(req, "ReleaseLocks", op.Ref).Strs("locked_by", op.Names).Strs("names", names).
		Str("decision", "allowed").Msg("audit")
	return r.result, s.change(ctx, req, r.replace)
}

// isRecent reports whether a change is in the period of the request. A date in the future is from a wrong clock, so the
// age of that change is unknown.
func (r *release) isRecent(by *ompb.Author) bool {
	since := max(r.request.SinceNs, r.now.Add(-state.Guarded).UnixNano())
	return by.Index() > r.request.AfterIndex && since <= by.TimeNs && by.TimeNs <= r.now.UnixNano()
}

func (r *release) selects(by *ompb.Author) bool {
	names := r.request.Names
	return r.isRecent(by) &&
		(slices.Contains(names, userOf(by)) || (by.AccessKey != "" && slices.Contains(names, by.AccessKey)))
}

func (r *release) plan(tx *table.Txn, b *ompb.BucketInfo) error {
	var first *ompb.SettingChange
	for _, change := range changesOf(tx, b.Id, ompb.SettingObjectLock, r.request.AfterIndex) {
		if first = cmp.Or(first, change); change.ByUndo || !r.selects(change.By) {
			first = nil
		}
		r.defaults = append(r.defaults, defaultChange{change.By.Position, first})
	}
	r.result.DefaultRemains = first != nil && b.ObjectLock.GetMode() != ""
	r.result.Next = visitPage(tx, b.Id, r.request.From, func(v *ompb.KeyInfo) bool {
		if len(r.request.Names) == 0 {
			r.countByAuthor(v)
		} else if left := r.leftOf(v); !slices.EqualFunc(left, v.LockChanges, (*ompb.LockChange).Equal) {
			version := &ompb.ReplaceLocks_Version{
				Key: v.Key, VersionId: cmp.Or(v.VersionId, "null"), Found: v.LockChanges, Left: left,
			}
			r.replace.Versions, r.bytes = append(r.replace.Versions, version), r.bytes+proto.Size(version)
			r.result.Add(&ompb.ReleasedLocks_Count{Versions: 1, Bytes: v.Size})
		}
		return max(len(r.replace.Versions), len(r.result.Counts)) < maxReleased && r.bytes < maxBytes
	})
	return nil
}

// leftOf returns the changes of the locks of v as they would be without the selected access keys.
func (r *release) leftOf(v *ompb.KeyInfo) (left []*ompb.LockChange) {
	for _, change := range v.LockChanges {
		if r.selects(change.By) {
			continue
		}
		earlier, _ := slices.BinarySearchFunc(r.defaults, change.DefaultAt, func(d defaultChange, at []byte) int {
			return bytes.Compare(d.position, at)
		})
		if earlier > 0 && r.defaults[earlier-1].first != nil {
			first := r.defaults[earlier-1].first
			retention := first.Before.GetProperty().GetObjectLock().RetentionFrom(v.ModifiedNs)
			change = &ompb.LockChange{By: change.By, Retention: retention, DefaultAt: first.By.Position}
		}
		left = append(left, change)
	}
	return left
}

// countByAuthor counts v once for each access key that has changed its locks.
func (r *release) countByAuthor(v *ompb.KeyInfo) {
	counted := map[[2]string]bool{}
	for _, change := range v.LockChanges {
		user, key := userOf(change.By), change.By.AccessKey
		if both := [2]string{user, key}; r.isRecent(change.By) && !counted[both] {
			counted[both] = true
			r.result.Add(&ompb.ReleasedLocks_Count{User: user, AccessKey: key, Versions: 1, Bytes: v.Size})
		}
	}
}

// visitPage calls visit for the versions of a bucket until it returns false, or the page ends. It returns where the
// next page begins, which is the number of a table and the end of a row key, or nil after the last version.
func visitPage(tx *table.Txn, bucket uint64, from []byte, visit func(*ompb.KeyInfo) bool) (next []byte) {
	if len(from) == 0 {
		from = []byte{0}
	}
	rows := table.Keys // first, because clients move versions from there to the other table
	if from[0] > 0 {
		rows = table.Versions
	}
	it := rows.Iter(tx, table.U64(bucket))
	defer it.Close()
	examined := 0
	for ok := it.Seek(append(table.U64(bucket), from[1:]...)); ok; ok = it.Next() {
		v := rows.Brief(tx, it.Key()) // nil after an error of the storage
		if examined++; v == nil || !visit(v) || examined == maxExamined {
			return slices.Concat(from[:1], it.Key()[8:], []byte{0})
		}
	}
	if from[0] == 0 {
		return []byte{1}
	}
	return nil
}

// searchTime is how long an undo searches a bucket for locked versions. It must end before its request does.
const searchTime = 10 * time.Second

// checkNothingLocked returns an error unless no version of a bucket is locked. A lock that is added meanwhile holds
// even without object lock.
func (s *Service) checkNothingLocked(ref *ompb.BucketRef) error {
	var from []byte
	for began, now := time.Now(), s.Now().Earliest.UnixNano(); time.Since(began) < searchTime; {
		err := s.inBucket(ref, func(tx *table.Txn, b *ompb.BucketInfo) (locked error) {
			from = visitPage(tx, b.Id, from, func(v *ompb.KeyInfo) bool {
				if v.LegalHold || v.Retention.GetUntilNs() > now {
					locked = ozerr.New(ozerr.KeyLocked, "it stays on without a default, because %q is locked", v.Key)
				}
				return locked == nil
			})
			if from == nil {
				return checkUploadsUnlocked(tx, b.Id)
			}
			return locked
		})
		if err != nil || from == nil {
			return err
		}
	}
	return ozerr.New(ozerr.InvalidBucketState,
		"it stays on without a default, because the bucket is too large to search")
}

func checkUploadsUnlocked(tx *table.Txn, bucket uint64) error {
	for _, u := range table.Uploads.Scan(tx, table.U64(bucket), nil) {
		if u.LegalHold || u.Retention.GetMode() != "" {
			return ozerr.New(ozerr.KeyLocked, "it stays on without a default, because an unfinished upload has a lock")
		}
	}
	return nil
}
