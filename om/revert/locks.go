package revert

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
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
	by         *ompb.Author
	hadDefault bool // before the change
	// first is the first one of the series of selected changes to which this one belongs; nil: it is not selected.
	first *ompb.SettingChange
}

func (s *Service) checkMayRelease() error {
	if !s.MayRelease {
		return ozerr.New(ozerr.PermissionDenied, "locks are final in this store, because mini.om.lock.release is false")
	}
	return nil
}

// ReleaseLocks reverts, in a page of versions, the changes of object locks that an access key or a user has made in
// the last day. If the request names neither, it only counts the versions by the authors of such changes.
func (s *Service) ReleaseLocks(ctx context.Context, req *ompb.Request) (*ompb.ReleasedLocks, error) {
	op := req.GetReleaseLocks()
	r := &release{
		request: op, now: s.Now().Latest,
		result: &ompb.ReleasedLocks{UntilNs: op.UntilNs}, replace: &ompb.ReplaceLocks{},
	}
	audit := func(decision string, names []string) {
		auditRecord(s.Log, req, "ReleaseLocks", op.Ref).
			Str("locked_by_key", op.AccessKey).Str("locked_by_user", op.User).
			Strs("names", names).Str("decision", decision).Msg("audit")
	}
	// A store may forbid releases. Counting is allowed even then.
	if err := s.checkMayRelease(); err != nil && !r.onlyCounts() {
		audit("denied", nil)
		return r.result, err
	}
	var err error
	if op.DeletedId != 0 {
		err = s.inDeletedBucket(op.DeletedId, r.plan)
	} else {
		err = s.inBucket(op.Ref, r.plan)
	}
	if err != nil {
		return r.result, err
	}
	if op.DryRun || len(r.replace.Versions) == 0 {
		return r.result, nil
	}
	var names []string
	for _, v := range r.replace.Versions {
		names = append(names, v.Key+"?versionId="+v.VersionId)
	}
	// The record comes first, so that no crash leaves a release without one.
	audit("allowed", names)
	return r.result, s.change(ctx, req, r.replace)
}

// isRecent reports whether a change is in the period of the request. A date in the future is from a wrong clock, so the
// age of that change is unknown.
func (r *release) isRecent(by *ompb.Author) bool {
	ofTheLastDay := r.now.Add(-state.Guarded).UnixNano() <= by.TimeNs && by.TimeNs <= r.now.UnixNano()
	beforeEnd := r.request.UntilNs == 0 || by.DateNs < r.request.UntilNs
	inPeriod := by.DateNs >= r.request.SinceNs && beforeEnd
	return ofTheLastDay && inPeriod
}

func (r *release) onlyCounts() bool { return r.request.AccessKey == "" && r.request.User == "" }

// selects reports whether a change is released. Users choose the names of their access keys, so such a name is never
// compared with that of a user.
func (r *release) selects(by *ompb.Author) bool {
	if r.request.AccessKey != "" {
		return r.isRecent(by) && by.AccessKey == r.request.AccessKey
	}
	return r.isRecent(by) && userOf(by) == r.request.User
}

// plan examines a page of the versions of a bucket, and fills r.replace and r.result.
func (r *release) plan(tx *table.Txn, b *ompb.BucketInfo) error {
	if b.ObjectLock != nil {
		r.readDefaults(tx, b)
	} else if !hasChanged(tx, b.Id, bucketsetting.ObjectLock) {
		return nil // nobody could change a lock during the last day
	}
	r.result.Next = visitPage(tx, b.Id, r.request.From, func(v *ompb.KeyInfo, pastRow []byte) bool {
		if r.onlyCounts() {
			r.countByAuthor(v, pastRow)
		} else {
			r.addVersion(v, pastRow)
		}
		entries := max(len(r.replace.Versions), len(r.result.Counts))
		isPageFull := entries >= maxReleased || r.bytes >= maxBytes
		return !isPageFull
	})
	return nil
}

// readDefaults reads the history of the bucket's default retention into r.defaults. It also sets DefaultRemains if the
// present default comes from a selected change. A change is selected if the release reverts it.
func (r *release) readDefaults(tx *table.Txn, b *ompb.BucketInfo) {
	// first is the first change of the present unbroken run of selected changes, or nil outside such a run.
	// first.Before is the default to which a release returns.
	var first *ompb.SettingChange
	for _, change := range changesOf(tx, b.Id, bucketsetting.ObjectLock, 0) {
		if change.ByUndo || !r.selects(change.By) {
			first = nil
		} else if first == nil {
			first = change
		}
		hadDefault := change.Before.GetProperty().GetObjectLock().GetMode() != ""
		r.defaults = append(r.defaults, defaultChange{change.By, hadDefault, first})
	}
	// If the history ends within a run, the present default is that of a selected change.
	earlier := cmp.Or(first.GetBefore().GetProperty().GetObjectLock(), &ompb.ObjectLock{})
	r.result.DefaultRemains = first != nil && !proto.Equal(earlier, b.ObjectLock)
}

// addVersion adds v to the page if the release changes its locks.
func (r *release) addVersion(v *ompb.KeyInfo, pastRow []byte) {
	// left has the lock changes that remain after the release.
	left := r.remainingChanges(v)
	if slices.EqualFunc(left, v.LockChanges, (*ompb.LockChange).Equal) {
		return
	}
	// ReplaceLocks names the bucket for live versions, and none for past versions. A page never has both kinds.
	if pastRow == nil {
		r.replace.Ref = r.request.Ref
	}
	version := &ompb.ReplaceLocks_Version{
		Key: v.Key, VersionId: cmp.Or(v.VersionId, "null"), PastRow: pastRow, Found: v.LockChanges, Left: left,
	}
	r.replace.Versions = append(r.replace.Versions, version)
	r.bytes += proto.Size(version)
	// The report leaves v out if only records without an effect change, such as "the bucket had no default".
	if !slices.EqualFunc(r.effective(left), r.effective(v.LockChanges), (*ompb.LockChange).Equal) {
		r.result.Add(countOf(v, pastRow))
	}
}

// effective leaves out the changes which only record that a new version got no default retention, unless somebody had
// removed the default. So a release counts every version for which authorsOf names the key.
func (r *release) effective(changes []*ompb.LockChange) []*ompb.LockChange {
	return slices.DeleteFunc(slices.Clone(changes), func(change *ompb.LockChange) bool {
		gotNoDefault := len(change.DefaultAt) > 0 && change.Retention == nil
		return gotNoDefault && !r.defaultOf(change).hadDefault
	})
}

func countOf(v *ompb.KeyInfo, pastRow []byte) *ompb.ReleasedLocks_Count {
	if pastRow != nil {
		return &ompb.ReleasedLocks_Count{PastVersions: 1}
	}
	return &ompb.ReleasedLocks_Count{Versions: 1, Bytes: v.Size}
}

// locksAfter returns a version with the locks that follow from some changes.
func locksAfter(changes []*ompb.LockChange) *ompb.KeyInfo {
	v := &ompb.KeyInfo{}
	v.SetLocks(changes)
	return v
}

// remainingChanges returns the lock changes of v that remain after the release: the list as it would be if the selected
// changes had never been made.
func (r *release) remainingChanges(v *ompb.KeyInfo) (left []*ompb.LockChange) {
	for i, change := range v.LockChanges {
		// A version that an undo restores gets the default retention only if it has no other. If releasing an earlier
		// change has brought its own retention back, that default is needless. left is shorter than i once a change has
		// been released.
		followsReleased := len(left) < i
		isLaterDefault := len(change.DefaultAt) > 0 && followsReleased
		needless := isLaterDefault && locksAfter(left).Retention.GetUntilNs() > r.now.UnixNano()
		if needless || r.selects(change.By) {
			continue
		}
		// If the lock comes from a default that a selected change has set, the default from before applies instead.
		if first := r.defaultOf(change).first; first != nil {
			retention := first.Before.GetProperty().GetObjectLock().RetentionFrom(v.ModifiedNs)
			change = &ompb.LockChange{By: change.By, Retention: retention, DefaultAt: first.By.Position}
		}
		left = append(left, change)
	}
	return left
}

// defaultOf returns the change of the default retention from which a lock comes, or the zero value.
func (r *release) defaultOf(change *ompb.LockChange) defaultChange {
	// The wanted change is the last one before the lock in the log. earlier is the number of those before the lock.
	earlier, _ := slices.BinarySearchFunc(r.defaults, change.DefaultAt, func(d defaultChange, at []byte) int {
		return bytes.Compare(d.by.Position, at)
	})
	if earlier == 0 {
		return defaultChange{}
	}
	return r.defaults[earlier-1]
}

// authorsOf returns who has changed the locks of v. If the request names the start of a compromise, the authors of the
// default retention count too, because an attacker's default also decides the locks of honest users' uploads.
func (r *release) authorsOf(v *ompb.KeyInfo) (authors []*ompb.Author) {
	for _, change := range v.LockChanges {
		// DefaultAt is set if the change comes from the bucket's default. Without a retention, such a change only
		// records that there was no default.
		hasEffect := len(change.DefaultAt) == 0 || change.Retention != nil
		if hasEffect {
			authors = append(authors, change.By)
		}
		// d is the change of the bucket's settings that has chosen that default.
		d := r.defaultOf(change)
		if d.by == nil || r.request.SinceNs == 0 {
			continue
		}
		if hasEffect || d.hadDefault { // d has set the default, or has removed it
			authors = append(authors, d.by)
		}
	}
	return authors
}

// countByAuthor counts v once for each access key that has changed its locks.
func (r *release) countByAuthor(v *ompb.KeyInfo, pastRow []byte) {
	type author struct{ user, accessKey string }
	counted := map[author]bool{}
	for _, by := range r.authorsOf(v) {
		a := author{userOf(by), by.AccessKey}
		if r.isRecent(by) && !counted[a] {
			counted[a] = true
			count := countOf(v, pastRow)
			count.User = a.user
			count.AccessKey = a.accessKey
			r.result.Add(count)
		}
	}
}

// visitPage calls visit for a page of a bucket's versions and past versions, until visit returns false. pastRow is nil
// unless v is a past version. from and the result are page tokens: one byte with the number of a table, and then a row
// key without its bucket id. The result is nil after the last page.
func visitPage(tx *table.Txn, bucket uint64, from []byte, visit func(v *ompb.KeyInfo, pastRow []byte) bool) []byte {
	if len(from) == 0 {
		from = []byte{0}
	}
	tableNumber := from[0]
	firstRow := from[1:]
	tables := []table.KeyTable{table.Keys, table.Versions, table.Past} // in the order in which clients move versions
	const pastTable = 2
	rows := tables[min(tableNumber, pastTable)]
	it := rows.Iter(tx, table.U64(bucket))
	defer it.Close()
	examined := 0
	for ok := it.Seek(append(table.U64(bucket), firstRow...)); ok; ok = it.Next() {
		v := rows.Brief(tx, it.Key()) // nil after an error of the storage
		var pastRow []byte
		if tableNumber >= pastTable {
			pastRow = bytes.Clone(it.Key())
		}
		examined++
		goOn := v != nil && visit(v, pastRow)
		if !goOn || examined == maxExamined {
			// The row key loses its bucket id, and the zero byte makes the next page begin after this row.
			return slices.Concat([]byte{tableNumber}, it.Key()[8:], []byte{0})
		}
	}
	if tableNumber < pastTable {
		return []byte{tableNumber + 1}
	}
	return nil
}

// searchTime is how long an undo searches a bucket for locked versions. It must end before its request does.
const searchTime = 10 * time.Second

// mayBeLocked reports whether v is locked at a time, or was locked before a change that can still be released.
func mayBeLocked(v *ompb.KeyInfo, now int64) bool {
	isLocked := func(v *ompb.KeyInfo) bool { return v.LegalHold || v.Retention.GetUntilNs() > now }
	for i, change := range v.LockChanges {
		if change.By.TimeNs >= now-int64(state.Guarded) && isLocked(locksAfter(v.LockChanges[:i])) {
			return true
		}
	}
	return isLocked(v)
}

// checkNothingLocked returns an error if object lock must stay on in a bucket: because a version is locked, or an undo
// or a release can bring a lock back. "It" in the messages is object lock. The search need not be atomic, because a
// lock that is added meanwhile holds even without object lock.
func (s *Service) checkNothingLocked(ref *ompb.BucketRef) error {
	var from []byte
	began := time.Now()
	now := s.Now().Earliest.UnixNano()
	for time.Since(began) < searchTime {
		err := s.inBucket(ref, func(tx *table.Txn, b *ompb.BucketInfo) (locked error) {
			from = visitPage(tx, b.Id, from, func(v *ompb.KeyInfo, _ []byte) bool {
				if mayBeLocked(v, now) {
					locked = ozerr.New(ozerr.KeyLocked,
						"it stays on without a default, because %q is locked, or was locked recently", v.Key)
				}
				return locked == nil
			})
			if locked != nil {
				return locked
			}
			if from == nil { // that was the last page
				return checkUploadsUnlocked(tx, b.Id)
			}
			return nil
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
