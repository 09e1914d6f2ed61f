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
	// revertTo is nil unless the release reverts this change. Then it is the earliest of the consecutive changes that
	// are reverted together, and revertTo.Before is the default that applies instead.
	revertTo *ompb.SettingChange
}

func (s *Service) checkMayRelease() error {
	if !s.MayRelease {
		return ozerr.New(ozerr.PermissionDenied, "locks are final in this store, because mini.om.lock.release is false")
	}
	return nil
}

// ReleaseLocks reverts what an access key or a user has done to object locks during the last day. It is the remedy for
// locks that were set with a stolen key. Each call handles one page of a bucket's versions.
//
// A request that names neither an access key nor a user changes nothing. It only counts, for each access key, the
// versions whose locks that key has changed.
func (s *Service) ReleaseLocks(ctx context.Context, req *ompb.Request) (*ompb.ReleasedLocks, error) {
	op := req.GetReleaseLocks()
	result := &ompb.ReleasedLocks{UntilNs: op.UntilNs}
	replacements := &ompb.ReplaceLocks{}
	now := s.Now().Latest // the upper bound of the uncertain clock, so that an older lock never passes as recent
	planner := &release{request: op, now: now, result: result, replace: replacements}

	// A store may forbid releases. Counting is allowed even then.
	if err := s.checkMayRelease(); err != nil && !planner.onlyCounts() {
		s.auditRelease(req, "denied", nil)
		return result, err
	}

	// planPage fills in result and replacements.
	var err error
	if op.DeletedId != 0 {
		err = s.inDeletedBucket(op.DeletedId, planner.planPage)
	} else {
		err = s.inBucket(op.Ref, planner.planPage)
	}
	if err != nil {
		return result, err
	}
	if op.DryRun || len(replacements.Versions) == 0 {
		return result, nil
	}

	// Write the audit record first, so that a crash cannot leave a release unrecorded.
	s.auditRelease(req, "allowed", replacements.Versions)
	return result, s.change(ctx, req, replacements)
}

// auditRelease writes the audit record for a ReleaseLocks request, with the names of the affected versions.
func (s *Service) auditRelease(req *ompb.Request, decision string, versions []*ompb.ReplaceLocks_Version) {
	var names []string
	for _, version := range versions {
		names = append(names, version.Key+"?versionId="+version.VersionId)
	}
	op := req.GetReleaseLocks()
	auditRecord(s.Log, req, "ReleaseLocks", op.Ref).
		Str("locked_by_key", op.AccessKey).Str("locked_by_user", op.User).
		Strs("names", names).Str("decision", decision).Msg("audit")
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

// planPage searches one page of a bucket's versions for the object locks that the request wants reverted. It collects
// the necessary changes in r.replace, and the counts for the response in r.result.
func (r *release) planPage(tx *table.Txn, bucket *ompb.BucketInfo) error {
	if bucket.ObjectLock != nil {
		// A version may have got its lock from the bucket's default retention, so find out who has changed the default.
		r.readDefaults(tx, bucket)
	} else if !hasChanged(tx, bucket.Id, bucketsetting.ObjectLock) {
		// Object lock has been off for as long as the history goes back, so there are no recent locks.
		return nil
	}

	// pastRow is set for a version that has been removed, and is only kept for an undo.
	r.result.Next = visitPage(tx, bucket.Id, r.request.From, func(version *ompb.KeyInfo, pastRow []byte) bool {
		if r.onlyCounts() {
			r.countByAuthor(version, pastRow)
		} else {
			r.addVersion(version, pastRow)
		}
		entries := max(len(r.replace.Versions), len(r.result.Counts))
		isPageFull := entries >= maxReleased || r.bytes >= maxBytes
		return !isPageFull
	})
	return nil
}

// readDefaults loads the changes of a bucket's default retention into r.defaults. For each change by the attacker (the
// access key or user that the request selects), it notes which default would have applied otherwise.
//
// For example, the owner sets 1 day, and then the attacker sets 10 years and later 100 years. Both changes of the
// attacker revert to the value from before the first of them, which is 1 day.
func (r *release) readDefaults(tx *table.Txn, bucket *ompb.BucketInfo) {
	var firstOfRun *ompb.SettingChange // of consecutive changes by the attacker; nil outside such a run
	for _, change := range changesOf(tx, bucket.Id, bucketsetting.ObjectLock, 0) {
		isByAttacker := !change.ByUndo && r.selects(change.By)
		if !isByAttacker {
			firstOfRun = nil
		} else if firstOfRun == nil {
			firstOfRun = change
		}
		hadDefault := change.Before.GetProperty().GetObjectLock().GetMode() != ""
		r.defaults = append(r.defaults, defaultChange{by: change.By, hadDefault: hadDefault, revertTo: firstOfRun})
	}

	// Only the locks of versions get reverted, so tell the client if the bucket still has the attacker's default.
	if firstOfRun != nil {
		beforeAttack := cmp.Or(firstOfRun.Before.GetProperty().GetObjectLock(), &ompb.ObjectLock{})
		r.result.DefaultRemains = !proto.Equal(beforeAttack, bucket.ObjectLock)
	}
}

// addVersion plans to revert those lock changes of a version that the request selects, if there are any. It adds the
// version to r.replace, and counts it for the response. pastRow is the version's row in the bucket's history, or nil
// for a live version.
func (r *release) addVersion(version *ompb.KeyInfo, pastRow []byte) {
	remaining := r.remainingChanges(version)
	if slices.EqualFunc(remaining, version.LockChanges, (*ompb.LockChange).Equal) {
		return
	}

	// A live version is addressed through its bucket, and a past version by its row. A request never has both kinds.
	if pastRow == nil {
		r.replace.Ref = r.request.Ref
	}
	replacement := &ompb.ReplaceLocks_Version{
		Key: version.Key, VersionId: cmp.Or(version.VersionId, "null"), PastRow: pastRow,
		Found: version.LockChanges, Left: remaining,
	}
	r.replace.Versions = append(r.replace.Versions, replacement)
	r.bytes += proto.Size(replacement)

	// Some entries lock nothing, and merely record that the bucket had no default retention. Count the version only if
	// the lists differ in more than such entries.
	if !slices.EqualFunc(r.effective(remaining), r.effective(version.LockChanges), (*ompb.LockChange).Equal) {
		r.result.Add(countOf(version, pastRow))
	}
}

// effective leaves out the changes which only record that a new version got no default retention, unless somebody had
// removed the default. So a release counts every version for which authorsOf names the key.
func (r *release) effective(changes []*ompb.LockChange) []*ompb.LockChange {
	return slices.DeleteFunc(slices.Clone(changes), func(change *ompb.LockChange) bool {
		gotNoDefault := appliesBucketDefault(change) && change.Retention == nil
		return gotNoDefault && !r.defaultChangeBehind(change).hadDefault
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

// remainingChanges returns a version's list of lock changes as it would be without the attacker, who is the access key
// or user that the request selects.
func (r *release) remainingChanges(version *ompb.KeyInfo) (remaining []*ompb.LockChange) {
	hasDroppedChange := false
	for _, change := range version.LockChanges {
		if r.selects(change.By) {
			hasDroppedChange = true
			continue
		}
		// Suppose that the attacker lifted the retention and deleted the version. The undo that restored the version
		// found no retention, and so applied the bucket's default. If the original retention is back now, the default
		// must not override it.
		if hasDroppedChange && appliesBucketDefault(change) {
			isAlreadyRetained := locksAfter(remaining).Retention.GetUntilNs() > r.now.UnixNano()
			if isAlreadyRetained {
				continue
			}
		}
		remaining = append(remaining, r.withRevertedDefault(change, version))
	}
	return remaining
}

// appliesBucketDefault reports whether a lock change comes from the bucket's default retention, and not from a client's
// explicit request. Such a change is recorded even if the bucket has no default; its Retention is then nil.
func appliesBucketDefault(change *ompb.LockChange) bool { return len(change.DefaultAt) > 0 }

// withRevertedDefault corrects a lock that a version got from a default retention which an attacker had given the
// bucket. The result has the default from before the attack instead. Any other lock change is returned as it is.
func (r *release) withRevertedDefault(change *ompb.LockChange, version *ompb.KeyInfo) *ompb.LockChange {
	attack := r.defaultChangeBehind(change).revertTo // the attacker's first change of the default
	if attack == nil {
		return change
	}
	earlierDefault := attack.Before.GetProperty().GetObjectLock()
	return &ompb.LockChange{
		By:        change.By,
		Retention: earlierDefault.RetentionFrom(version.ModifiedNs),
		DefaultAt: attack.By.Position, // refers to the default that was in force just before this position in the log
	}
}

// defaultChangeBehind finds the change of the bucket's settings that chose the default retention from which a version's
// lock comes. It returns the zero value if the lock was set explicitly, or if the history has no such change.
func (r *release) defaultChangeBehind(lock *ompb.LockChange) defaultChange {
	// DefaultAt is the position in the raft log at which the default was read, or empty for an explicit lock.
	// r.defaults is in log order, so look for its last entry before that position.
	comparePosition := func(entry defaultChange, position []byte) int {
		return bytes.Compare(entry.by.Position, position)
	}
	entriesBefore, _ := slices.BinarySearchFunc(r.defaults, lock.DefaultAt, comparePosition)
	if entriesBefore == 0 {
		return defaultChange{}
	}
	return r.defaults[entriesBefore-1]
}

// authorsOf returns who is responsible for the locks of a version. An author may appear more than once.
//
// An attacker who changes the bucket's default retention decides the locks of honest users' uploads too. So if the
// request says when an attack began, the result includes whoever chose the default.
func (r *release) authorsOf(version *ompb.KeyInfo) (authors []*ompb.Author) {
	investigatesAttack := r.request.SinceNs != 0
	for _, change := range version.LockChanges {
		if !appliesBucketDefault(change) { // a client has asked for this change explicitly
			authors = append(authors, change.By)
			continue
		}

		// The change records which default the version got when it was written, possibly none.
		gotRetention := change.Retention != nil
		if gotRetention {
			authors = append(authors, change.By)
		}

		settingChange := r.defaultChangeBehind(change)
		if !investigatesAttack || settingChange.by == nil {
			continue
		}
		// Removing the default counts like setting one, because it has left the version unprotected.
		defaultWasRemoved := !gotRetention && settingChange.hadDefault
		if gotRetention || defaultWasRemoved {
			authors = append(authors, settingChange.by)
		}
	}
	return authors
}

// countByAuthor counts a version in the response, once for each access key that has changed its locks recently enough
// for the request to revert that. pastRow is nil for a live version; versions in the bucket's history are counted
// separately.
func (r *release) countByAuthor(version *ompb.KeyInfo, pastRow []byte) {
	type identity struct{ user, accessKey string }
	counted := map[identity]bool{}
	for _, author := range r.authorsOf(version) {
		who := identity{userOf(author), author.AccessKey}
		if !r.isRecent(author) || counted[who] {
			continue
		}
		counted[who] = true

		count := countOf(version, pastRow)
		count.User = who.user
		count.AccessKey = who.accessKey
		r.result.Add(count)
	}
}

// visitPage calls visit for one page of a bucket's versions, including the past versions in its history. pastRow is the
// row of a past version, and nil for any other. The page ends early if visit returns false.
//
// token is empty for the first page. The result is the token of the next page, or nil after the last one.
func visitPage(tx *table.Txn, bucket uint64, token []byte,
	visit func(version *ompb.KeyInfo, pastRow []byte) bool) []byte {
	// Overwrites and deletions move a version through the tables in this order, so the scan does not miss a version
	// that moves on between two pages. Each page stays within one table.
	tables := []table.KeyTable{table.Keys, table.Versions, table.Past}
	const pastTable = 2
	tableNumber, firstRow := parsePageToken(bucket, token)
	rows := tables[min(tableNumber, pastTable)] // the token comes from a client, and may be out of range
	isPast := tableNumber >= pastTable

	it := rows.Iter(tx, table.U64(bucket))
	defer it.Close()
	examined := 0
	for ok := it.Seek(firstRow); ok; ok = it.Next() {
		version := rows.Brief(tx, it.Key())
		if version == nil { // a storage error has failed the transaction, so the token will not be used
			return tokenAfterRow(tableNumber, it.Key())
		}
		var pastRow []byte
		if isPast {
			pastRow = bytes.Clone(it.Key())
		}
		examined++
		if !visit(version, pastRow) || examined == maxExamined {
			return tokenAfterRow(tableNumber, it.Key())
		}
	}

	if isPast {
		return nil
	}
	return []byte{tableNumber + 1} // the start of the next table
}

// parsePageToken returns the table and the row at which a page of visitPage begins. A token consists of one byte with
// the number of the table, followed by a row key without its bucket id. The empty token is the start of table 0.
func parsePageToken(bucket uint64, token []byte) (tableNumber byte, firstRow []byte) {
	if len(token) == 0 {
		return 0, table.U64(bucket)
	}
	return token[0], append(table.U64(bucket), token[1:]...)
}

// tokenAfterRow returns the token of the page that begins right after a row. parsePageToken describes the format.
func tokenAfterRow(tableNumber byte, row []byte) []byte {
	const bucketIDSize = 8
	// Appending a zero byte yields the smallest key that sorts after the row.
	return slices.Concat([]byte{tableNumber}, row[bucketIDSize:], []byte{0})
}

// searchTime is how long an undo searches a bucket for locked versions. It must end before its request does.
const searchTime = 10 * time.Second

// mayBeLocked reports whether a version is locked now, or could get an earlier lock back. A lock can come back because
// an administrator may revert the lock changes of the last day with ReleaseLocks.
func mayBeLocked(version *ompb.KeyInfo, nowNs int64) bool {
	isLocked := func(v *ompb.KeyInfo) bool { return v.LegalHold || v.Retention.GetUntilNs() > nowNs }
	oneDayAgoNs := nowNs - state.Guarded.Nanoseconds()

	for i, change := range version.LockChanges {
		isRevertible := change.By.TimeNs >= oneDayAgoNs
		earlierChanges := version.LockChanges[:i]
		if isRevertible && isLocked(locksAfter(earlierChanges)) {
			return true
		}
	}
	return isLocked(version)
}

// checkNothingLocked searches a bucket for locks, to decide whether object lock may be turned off. It returns an error
// if a version or an unfinished upload still needs object lock, or if the search takes too long.
//
// Each page is read in its own transaction. It does no harm to miss a lock that is added meanwhile, because that lock
// is enforced even with object lock off.
func (s *Service) checkNothingLocked(ref *ompb.BucketRef) error {
	began := time.Now()
	nowNs := s.Now().Earliest.UnixNano() // the lower bound of the uncertain clock, so that no retention ends early

	var token []byte
	for time.Since(began) < searchTime {
		err := s.inBucket(ref, func(tx *table.Txn, bucket *ompb.BucketInfo) (err error) {
			token, err = checkPageUnlocked(tx, bucket.Id, token, nowNs)
			return err
		})
		if err != nil {
			return err
		}
		if token == nil { // that was the last page
			return nil
		}
	}
	return ozerr.New(ozerr.InvalidBucketState, objectLockStaysOn+"because the bucket is too large to search")
}

// objectLockStaysOn begins the messages that explain why an undo has removed a bucket's default retention, but has not
// turned object lock off. The user sees them next to the name of the setting.
const objectLockStaysOn = "it stays on without a default, "

// checkPageUnlocked returns an error if a version in one page of a bucket is locked, or may become locked again. After
// the last page it also checks the unfinished uploads. next is the token of the next page, or nil after the last one.
func checkPageUnlocked(tx *table.Txn, bucket uint64, token []byte, nowNs int64) (next []byte, err error) {
	// Deleted versions in the bucket's history count too, because an undo restores them with their locks.
	var locked *ompb.KeyInfo
	next = visitPage(tx, bucket, token, func(version *ompb.KeyInfo, _ []byte) bool {
		if mayBeLocked(version, nowNs) {
			locked = version
			return false
		}
		return true
	})
	if locked != nil {
		return next, ozerr.New(ozerr.KeyLocked,
			objectLockStaysOn+"because %q is locked, or was locked recently", locked.Key)
	}
	if next == nil {
		return nil, checkUploadsUnlocked(tx, bucket)
	}
	return next, nil
}

// checkUploadsUnlocked returns an error if an unfinished multipart upload will produce a locked object. The bucket's
// object lock must not be turned off in that case.
func checkUploadsUnlocked(tx *table.Txn, bucket uint64) error {
	for _, upload := range table.Uploads.Scan(tx, table.U64(bucket), nil) {
		if upload.LegalHold || upload.Retention.GetMode() != "" {
			return ozerr.New(ozerr.KeyLocked, objectLockStaysOn+"because an unfinished upload has a lock")
		}
	}
	return nil
}
