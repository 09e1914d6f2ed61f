package ompb

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

// RetentionFrom returns the default retention of a version that is written at a time, or nil. l may be nil.
func (l *ObjectLock) RetentionFrom(ns int64) *Retention {
	if l.GetMode() == "" {
		return nil
	}
	until := time.Unix(0, ns).UTC().AddDate(int(l.Years), 0, int(l.Days))
	return &Retention{Mode: l.Mode, UntilNs: until.UnixNano()}
}

// SetLocks replaces v's log of lock changes, and recomputes v's retention and legal hold by replaying the new log,
// oldest change first. Each change sets either the legal hold or the retention.
func (v *KeyInfo) SetLocks(changes []*LockChange) {
	v.LockChanges = changes

	// S3 distinguishes three states of a legal hold: on, turned off, and never set. In the last, both flags are false.
	v.LegalHold = false
	v.LegalHoldOff = false
	v.Retention = nil

	for _, change := range changes {
		if change.LegalHold != nil {
			v.LegalHold = *change.LegalHold
			v.LegalHoldOff = !*change.LegalHold
		} else {
			v.Retention = change.Retention
		}
	}
}

// AddLockChange changes one of v's two locks, the retention or the legal hold, by appending to v's log of lock changes.
// A change is skipped if it only repeats the last change of that lock, by the same access key.
//
// The log serves to revert the changes made since revertibleSinceNs. Entries that are not needed for that are pruned.
func (v *KeyInfo) AddLockChange(change *LockChange, revertibleSinceNs int64) {
	var previous *LockChange // the last change of the same lock
	for _, old := range v.LockChanges {
		if old.isOfSameLock(change) {
			previous = old
		}
	}

	// Pruning always keeps the last change of each lock, so previous stays in the log.
	changes := pruneLockChanges(v.LockChanges, revertibleSinceNs)
	if previous == nil || !isRepetition(previous, change) {
		changes = append(changes, change)
	}
	v.SetLocks(changes) // stores the log, and derives the current retention and legal hold from it
}

// pruneLockChanges returns a copy of changes, which are sorted oldest first, without those that no revert can return
// to. A change from before revertibleSinceNs is final, and so makes all earlier changes of the same lock obsolete.
func pruneLockChanges(changes []*LockChange, revertibleSinceNs int64) (kept []*LockChange) {
	for _, change := range changes {
		if isFinal := change.By.GetTimeNs() < revertibleSinceNs; isFinal {
			kept = slices.DeleteFunc(kept, change.isOfSameLock)
		}
		kept = append(kept, change)
	}
	return kept
}

// isRepetition reports whether two changes of one lock have the same author and the same value.
func isRepetition(old, change *LockChange) bool {
	sameAuthor := old.By.GetUser() == change.By.User && old.By.GetAccessKey() == change.By.AccessKey
	sameValue := old.GetLegalHold() == change.GetLegalHold() && proto.Equal(old.Retention, change.Retention)
	return sameAuthor && sameValue
}

// These limits keep the row of a version small. No key can use up the share of its user, and no user that of all.
const (
	maxLockChangesOfKey  = 50
	maxLockChangesOfUser = 100
	maxLockChanges       = 400
)

// HasTooManyLockChanges reports whether the lock changes recorded in v exceed any of three limits: on the changes made
// with the given access key, on those made by the given user, and on the total of all users.
func (v *KeyInfo) HasTooManyLockChanges(user, accessKey string) bool {
	ofUser := 0
	ofKey := 0
	for _, change := range v.LockChanges {
		if change.By.GetUser() != user {
			continue
		}
		ofUser++
		if change.By.GetAccessKey() == accessKey {
			ofKey++
		}
	}
	exceedsShare := ofKey > maxLockChangesOfKey || ofUser > maxLockChangesOfUser
	return exceedsShare || len(v.LockChanges) > maxLockChanges
}

// Matches reports whether v, which may be nil, still has the changes for which the replacement was planned.
func (r *ReplaceLocks_Version) Matches(v *KeyInfo) bool {
	return v != nil && slices.EqualFunc(v.LockChanges, r.Found, (*LockChange).Equal)
}

func (l *LockChange) isOfSameLock(other *LockChange) bool {
	return (l.LegalHold == nil) == (other.LegalHold == nil)
}

// Equal reports whether two changes are the same.
func (l *LockChange) Equal(other *LockChange) bool { return proto.Equal(l, other) }

// Add adds a count to that of the same access key.
func (r *ReleasedLocks) Add(more *ReleasedLocks_Count) {
	for _, n := range r.Counts {
		if n.User == more.User && n.AccessKey == more.AccessKey {
			n.Versions += more.Versions
			n.Bytes += more.Bytes
			n.PastVersions += more.PastVersions
			return
		}
	}
	r.Counts = append(r.Counts, more)
}
