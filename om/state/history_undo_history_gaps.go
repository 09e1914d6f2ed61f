// A history can lack versions because they have expired, were evicted to free space ("thinned"), or were purged on
// request. This file works out which of these gaps affect an undo.

package state

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// assessHistory gives the planner the facts that it needs about the history from which the undo restores, above all
// where that history has gaps.
func (u *undoPage) assessHistory() {
	history := u.c.history(u.source)
	u.SourceVersioned = u.source.Versioning != ""
	// Undeleting a bucket clears the record of who deleted it, so the client repeats that user in its request.
	u.DeletedBy = cmp.Or(history.DeletedBy, u.r.DeletedBy)

	// When space is short, versions are evicted early, which the history calls thinning.
	u.EvictedUpTo = history.ThinnedIndex
	if u.mayMistakeOldKeysForNew(history) {
		u.Incomplete = true // makes the planner cautious about deleting keys
	}

	// The planner treats a key as new if it had no version at this index. So the index must not lie in the expired part
	// of the history, where old keys would seem to be missing too.
	u.BaselineIndex = clampToHistory(history, u.FromIndex)
}

// clampToHistory returns the given raft index or, if the history no longer reaches back that far, the oldest index that
// it does reach.
func clampToHistory(history *ompb.BucketHistory, index uint64) uint64 {
	if hasExpired(history, index) {
		return max(index, history.OldestIndex)
	}
	return index
}

// mayMistakeOldKeysForNew reports whether gaps in the history may make an overwritten key look newly created.
//
// Suppose that Bob overwrites Alice's object, and the history then loses her version. It now looks as if Bob had
// created the key, so undoing his write could delete the key.
func (u *undoPage) mayMistakeOldKeysForNew(history *ompb.BucketHistory) bool {
	// Her version may have been evicted to free space. An undo for all users needs only the versions at the restore
	// point, whose eviction resolveRestorePoint has already detected. An undo of only Bob's changes also needs what
	// Alice wrote after that point.
	undoesOneUser := u.NamedUser != ""
	if undoesOneUser && hasEvictedOthersData(history, u.FromIndex) {
		return true
	}
	// Or her version may have been purged on request, and is not meant to return. The remaining danger is that the key
	// is deleted as new, which only "undo --exact" does.
	return u.r.Exact && u.goesBackBeforePurge(history)
}

// hasEvictedOthersData reports whether the history has evicted a version that one user wrote, and that another user
// removed after the given raft index.
func hasEvictedOthersData(history *ompb.BucketHistory, afterIndex uint64) bool {
	latestSuchRemoval := history.ThinnedOthers
	return latestSuchRemoval > afterIndex
}

// goesBackBeforePurge reports whether keys have been purged, that is, deliberately erased from the history, since the
// undo's point in time. It is false for a snapshot, which records for itself whether it has lost anything.
func (u *undoPage) goesBackBeforePurge(history *ompb.BucketHistory) bool {
	return !u.ToSnapshot && u.FromIndex < history.PurgedIndex
}

// warnOfGapsInHistory tells the user, through the plan, what the undo may be unable to bring back.
func (u *undoPage) warnOfGapsInHistory() {
	history := u.c.history(u.source)

	// The worst loss is that of old objects: those that the bucket had at the time to which the undo goes back. They
	// may have expired, been evicted, or been purged on request. The user gets one flag for all three.
	knownToBeIncomplete := u.Incomplete // what the planner was told, which need not include purges
	u.plan.Incomplete = knownToBeIncomplete || u.goesBackBeforePurge(history)

	// The loss of objects that were written later is minor by comparison, and needs no second warning.
	if u.lacksNewObjects() && !knownToBeIncomplete {
		u.warnings.Add(undowarning.Warning{Kind: undowarning.LostNewObjects})
	}

	u.plan.LostVersions = mayLackNoncurrentVersions(history, u.FromIndex)
	if u.r.Exact { // only "undo --exact" resends the deletions that replication targets have missed
		u.plan.LostDeletions = hasEvictedUnsentDeletion(history, u.FromIndex)
	}
}

// mayLackNoncurrentVersions reports whether the history may have evicted noncurrent versions that a versioned bucket
// had at a raft index. Not even a snapshot protects those.
//
// The bucket had a version at that index if the version was written by then, and deleted only later. Of the evicted
// versions, the history remembers just the earliest write and the latest deletion.
func mayLackNoncurrentVersions(history *ompb.BucketHistory, index uint64) bool {
	earliestWrite := history.ThinnedFrom
	latestDeletion := history.ThinnedErased
	return earliestWrite <= index && index < latestDeletion
}

// hasEvictedUnsentDeletion reports whether the history has evicted the record of a deletion that happened after the
// given raft index, and that a replication target may have missed.
func hasEvictedUnsentDeletion(history *ompb.BucketHistory, afterIndex uint64) bool {
	latestSuchDeletion := history.ThinnedUnsent
	return latestSuchDeletion > afterIndex
}

// lacksNewObjects reports whether the undo may fail to restore short-lived objects: those that were both written and
// deleted within the period being undone. That happens if the history has evicted them to free space.
func (u *undoPage) lacksNewObjects() bool {
	history := u.c.history(u.source)
	if u.r.Exact || u.ToSnapshot { // the user wants one earlier state, in which such objects did not exist yet
		return false
	}

	// Evictions leave a gap in the history. Check whether that gap overlaps the range of raft indexes being undone.
	gapStart := history.ThinnedFrom
	gapEnd := history.ThinnedIndex
	return u.FromIndex < gapEnd && gapStart < u.UntilIndex
}
