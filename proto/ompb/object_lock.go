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

// SetLocks gives v these changes, and the retention and the legal hold that follow from them.
func (v *KeyInfo) SetLocks(changes []*LockChange) {
	v.LockChanges, v.Retention, v.LegalHold, v.LegalHoldOff = changes, nil, false, false
	for _, change := range changes {
		if change.LegalHold != nil {
			v.LegalHold, v.LegalHoldOff = *change.LegalHold, !*change.LegalHold
		} else {
			v.Retention = change.Retention
		}
	}
}

// AddLockChange changes a lock of v, unless the change only repeats what the same access key has done last. Of the
// changes before finalNs, which nobody can take back, only the last one of each lock stays.
func (v *KeyInfo) AddLockChange(change *LockChange, finalNs int64) {
	var kept []*LockChange
	repeats := false
	for _, old := range v.LockChanges {
		if old.By.GetTimeNs() < finalNs {
			kept = slices.DeleteFunc(kept, old.isOfSameLock)
		}
		if kept = append(kept, old); old.isOfSameLock(change) {
			repeats = old.By.GetUser() == change.By.User && old.By.GetAccessKey() == change.By.AccessKey &&
				old.GetLegalHold() == change.GetLegalHold() && proto.Equal(old.Retention, change.Retention)
		}
	}
	if !repeats {
		kept = append(kept, change)
	}
	v.SetLocks(kept)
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
			n.Versions, n.Bytes = n.Versions+more.Versions, n.Bytes+more.Bytes
			return
		}
	}
	r.Counts = append(r.Counts, more)
}
