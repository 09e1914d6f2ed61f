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

// releasePlanner plans a page of ReleaseLocks.
type releasePlanner struct {
	request       *ompb.ReleaseLocks
	now           time.Time // the latest possible time
	defaults      []defaultChange
	result        *ompb.ReleasedLocks
	proposal      *ompb.ReplaceLocks
	proposalBytes int
}

// defaultChange is a change of the default retention.
type defaultChange struct {
	by               *ompb.Author
	hadDefaultBefore bool // before the change
	// firstHostileChange is nil unless the attacker has made this change. Then it is the earliest of the attacker's
	// consecutive changes, and its field Before is the default that should have applied.
	firstHostileChange *ompb.SettingChange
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
	planner := &releasePlanner{request: op, now: now, result: result, proposal: replacements}

	// A store may forbid releases. Counting is allowed even then.
	if err := s.checkMayRelease(); err != nil && !planner.onlyCounts() {
		s.auditRelease(req, "denied", nil)
		return result, err
	}

	// planPage fills in result and replacements.
	var err error
	if isBucketDeleted := op.DeletedId != 0; isBucketDeleted {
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
	return result, s.proposeFor(ctx, req, replacements)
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

// isRecent reports whether a change was made at a time that the release covers: within the last day, and within the
// period that the request names.
func (r *releasePlanner) isRecent(by *ompb.Author) bool {
	// The clock is uncertain, so a change records two times. The limit of one day applies to the earliest possible
	// time, so that an older lock never passes as recent. The request's period refers to the date that users see.
	earliestNs := by.TimeNs
	dateNs := by.DateNs

	if earliestNs > r.now.UnixNano() {
		return false // a time in the future comes from a wrong clock, so the age of the change is unknown
	}
	if oneDayAgo := r.now.Add(-state.Guarded); earliestNs < oneDayAgo.UnixNano() {
		return false
	}
	isBeforeEnd := r.request.UntilNs == 0 || dateNs < r.request.UntilNs // 0: the period has no end
	return dateNs >= r.request.SinceNs && isBeforeEnd
}

func (r *releasePlanner) onlyCounts() bool { return r.request.AccessKey == "" && r.request.User == "" }

// selects reports whether the request asks to revert a change: the change is recent, and was made with the access key
// that the request names, or else by the user that it names.
//
// The two kinds of name are kept apart, because a user can give an access key the name of another user.
func (r *releasePlanner) selects(by *ompb.Author) bool {
	if r.request.AccessKey != "" {
		return r.isRecent(by) && by.AccessKey == r.request.AccessKey
	}
	return r.isRecent(by) && userOf(by) == r.request.User
}

// planPage searches one page of a bucket's versions for the object locks that the request wants reverted. It collects
// the necessary changes in r.proposal, and the counts for the response in r.result.
func (r *releasePlanner) planPage(tx *table.Txn, bucket *ompb.BucketInfo) error {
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
		// Neither the raft entry with the changes nor the response may grow too large.
		entries := max(len(r.proposal.Versions), len(r.result.Counts))
		isPageFull := entries >= maxReleased || r.proposalBytes >= maxBytes
		return !isPageFull
	})
	return nil
}

// readDefaults loads the changes of a bucket's default retention into r.defaults. For each change by the attacker (the
// access key or user that the request selects), it notes which default would have applied otherwise.
//
// For example, the owner sets 1 day, and then the attacker sets 10 years and later 100 years. Both changes of the
// attacker revert to the value from before the first of them, which is 1 day.
func (r *releasePlanner) readDefaults(tx *table.Txn, bucket *ompb.BucketInfo) {
	var firstOfRun *ompb.SettingChange // of consecutive changes by the attacker; nil outside such a run
	for _, change := range changesOf(tx, bucket.Id, bucketsetting.ObjectLock, 0 /* the whole history */) {
		// An undo has only brought back an old value, so it is no attack, whoever has run it.
		isByAttacker := !change.ByUndo && r.selects(change.By)
		if !isByAttacker {
			firstOfRun = nil
		} else if firstOfRun == nil {
			firstOfRun = change
		}
		// A default that was removed must be told from one that never existed.
		hadDefault := change.Before.GetProperty().GetObjectLock().GetMode() != ""
		r.defaults = append(r.defaults, defaultChange{
			by: change.By, hadDefaultBefore: hadDefault, firstHostileChange: firstOfRun,
		})
	}

	// Only the locks of versions get reverted, so tell the client if the bucket still has the attacker's default.
	if firstOfRun != nil {
		beforeAttack := cmp.Or(firstOfRun.Before.GetProperty().GetObjectLock(), &ompb.ObjectLock{})
		r.result.DefaultRemains = !proto.Equal(beforeAttack, bucket.ObjectLock)
	}
}

// addVersion plans to revert the attacker's changes to the locks of a version, if there are any. pastRow is the
// version's row in the bucket's history, or nil for a live version.
func (r *releasePlanner) addVersion(version *ompb.KeyInfo, pastRow []byte) {
	current := version.LockChanges
	remaining := r.remainingChanges(version)
	if sameLockChanges(current, remaining) {
		return
	}
	r.addReplacement(version, pastRow, remaining)

	// Report the version to the user only if the release affects a real lock, and not just bookkeeping entries.
	if !sameLockChanges(r.withoutNoOps(current), r.withoutNoOps(remaining)) {
		r.result.Add(countOf(version, pastRow))
	}
}

func sameLockChanges(a, b []*ompb.LockChange) bool {
	return slices.EqualFunc(a, b, (*ompb.LockChange).Equal)
}

// addReplacement adds a version to the ReplaceLocks request that is being built, with its new list of lock changes.
// pastRow is the version's row in the bucket's history, or nil for a live version.
func (r *releasePlanner) addReplacement(version *ompb.KeyInfo, pastRow []byte, newChanges []*ompb.LockChange) {
	// ReplaceLocks looks for live versions if its bucket, Ref, is set, and for past versions otherwise. One Ref is
	// enough for the whole page, because visitPage never mixes the two kinds.
	if isLive := pastRow == nil; isLive {
		r.proposal.Ref = r.request.Ref
	}

	replacement := &ompb.ReplaceLocks_Version{
		Key:       version.Key,
		VersionId: cmp.Or(version.VersionId, "null"), // S3's name for a version without an id
		PastRow:   pastRow,
		Found:     version.LockChanges, // the request fails if the version no longer has this list
		Left:      newChanges,          // the list that the version is left with
	}
	r.proposal.Versions = append(r.proposal.Versions, replacement)
	r.proposalBytes += proto.Size(replacement)
}

// withoutNoOps returns a copy of a list of lock changes, without those that have made no difference.
func (r *releasePlanner) withoutNoOps(changes []*ompb.LockChange) []*ompb.LockChange {
	return slices.DeleteFunc(slices.Clone(changes), r.isNoOp)
}

// isNoOp reports whether an entry in a version's list of lock changes is mere bookkeeping.
//
// An upload to a bucket without a default retention leaves an entry that locks nothing. Such an entry matters only if
// somebody had removed the bucket's default, because the version has then missed a protection.
func (r *releasePlanner) isNoOp(change *ompb.LockChange) bool {
	if isUnlockedUpload(change) {
		// There was no default at the time of the upload. If there was one before its last change, it was removed.
		lastChangeOfDefault := r.defaultChangeBehind(change)
		wasDefaultRemoved := lastChangeOfDefault.hadDefaultBefore
		return !wasDefaultRemoved
	}
	return false
}

// isUnlockedUpload reports whether a lock change records that a new version got no retention, because its bucket had no
// default retention.
func isUnlockedUpload(change *ompb.LockChange) bool {
	return appliesBucketDefault(change) && change.Retention == nil
}

// countOf returns what one version adds to the counts in the response. pastRow is nil for a live version.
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
func (r *releasePlanner) remainingChanges(version *ompb.KeyInfo) (remaining []*ompb.LockChange) {
	isAfterAttack := false
	for _, change := range version.LockChanges {
		if r.selects(change.By) {
			isAfterAttack = true
			continue
		}
		if isAfterAttack && r.isRedundantDefault(change, remaining) {
			// The attacker lifted the version's retention, and a later undo filled the gap with the bucket's default.
			// Now that the original retention comes back, the default must not override it.
			continue
		}
		// Even an honest user's upload may have got its lock from a default retention that the attacker has set.
		remaining = append(remaining, r.withLegitimateDefault(change, version))
	}
	return remaining
}

// isRedundantDefault reports whether a lock change applies the bucket's default retention to a version that the earlier
// changes still keep under retention.
//
// An undo applies the default when it restores a version that has no retention. If a release then brings the version's
// original retention back, the default must not override it.
func (r *releasePlanner) isRedundantDefault(change *ompb.LockChange, earlier []*ompb.LockChange) bool {
	if !appliesBucketDefault(change) {
		return false
	}
	retainedUntilNs := locksAfter(earlier).Retention.GetUntilNs()
	return retainedUntilNs > r.now.UnixNano()
}

// appliesBucketDefault reports whether a lock change comes from the bucket's default retention, and not from a client's
// explicit request. Such a change is recorded even if the bucket has no default; its Retention is then nil.
func appliesBucketDefault(change *ompb.LockChange) bool { return len(change.DefaultAt) > 0 }

// withLegitimateDefault returns a version's lock as it would be if the attacker had left the bucket's default retention
// alone. For example, if the attacker has raised the default from 1 day to 100 years, a version that was uploaded
// afterwards gets a lock of 1 day.
func (r *releasePlanner) withLegitimateDefault(lock *ompb.LockChange, version *ompb.KeyInfo) *ompb.LockChange {
	firstHostileChange := r.defaultChangeBehind(lock).firstHostileChange
	if firstHostileChange == nil {
		return lock // the lock does not come from a default of the attacker
	}

	legitimateDefault := firstHostileChange.Before.GetProperty().GetObjectLock()
	return &ompb.LockChange{
		By:        lock.By,
		Retention: legitimateDefault.RetentionFrom(version.ModifiedNs),
		// The lock now comes from the default that was in effect just before this position in the raft log.
		DefaultAt: firstHostileChange.By.Position,
	}
}

// defaultChangeBehind finds the change of the bucket's settings that chose the default retention from which a version's
// lock comes. It returns the zero value if the lock was set explicitly, or if the history has no such change.
func (r *releasePlanner) defaultChangeBehind(lock *ompb.LockChange) defaultChange {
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
func (r *releasePlanner) authorsOf(version *ompb.KeyInfo) (authors []*ompb.Author) {
	investigatesAttack := r.request.SinceNs != 0 // the request says when the attack began
	for _, change := range version.LockChanges {
		// An upload to a bucket without a default retention leaves an entry too, but its author has locked nothing.
		if !isUnlockedUpload(change) {
			authors = append(authors, change.By)
		}

		// An attacker who changes the bucket's default retention decides the locks of honest users' uploads too.
		if investigatesAttack {
			if author := r.authorOfDefault(change); author != nil {
				authors = append(authors, author)
			}
		}
	}
	return authors
}

// authorOfDefault returns who has caused a lock change by setting or removing the bucket's default retention. It
// returns nil if the default has played no part, or if the history does not say who chose it.
func (r *releasePlanner) authorOfDefault(change *ompb.LockChange) *ompb.Author {
	if !appliesBucketDefault(change) || r.isNoOp(change) {
		return nil
	}
	return r.defaultChangeBehind(change).by
}

// countByAuthor finds the access keys that have recently changed a version's locks, and counts the version once for
// each key in the response. pastRow is the version's row in the bucket's history, or nil for a live version.
func (r *releasePlanner) countByAuthor(version *ompb.KeyInfo, pastRow []byte) {
	type identity struct{ user, accessKey string }
	counted := map[identity]bool{}
	for _, author := range r.authorsOf(version) {
		if !r.isRecent(author) {
			continue // the change is outside the period that can be reverted
		}
		who := identity{userOf(author), author.AccessKey}
		if counted[who] {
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
