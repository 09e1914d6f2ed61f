package state

import (
	"path"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isShortLived reports whether a step would restore a temporary object that its own writer has removed: a lock file, or
// a key that was created after the undo's point in time and lasted less than an hour. A restored lock would block the
// application. Locks count even if they existed at that time, as restic's lock does during a prune.
func isShortLived(step *ompb.UndoStep) bool {
	v := step.Version
	lived := time.Duration(step.RemovedNs - v.WrittenNs)
	if step.RemovedBy != writer(v) {
		return false
	}
	return (step.CreatedLater && lived < time.Hour) || (isLockFile(v.Key, v.Size) && lived < 24*time.Hour)
}

// releasesLock reports whether a removal is the deletion of a lock file by the program that has held it.
func (r removal) releasesLock(tx *table.Txn) bool {
	if r.Overwritten || !isLockFile(r.Key, r.Size) {
		return false
	}
	v := table.Past.Head(tx, r.row())
	return v != nil && isShortLived(&ompb.UndoStep{Version: v, RemovedNs: r.TimeNs, RemovedBy: r.User})
}

// isLockFile reports whether an object looks like a lock of Terraform, restic, Pulumi, Hudi or a similar program. The
// size excludes most of the lock files of package managers, such as Cargo.lock.
func isLockFile(key string, size uint64) bool {
	switch path.Ext(key) {
	case ".tflock", ".lock", ".lck":
		return size < 2048
	}
	return size < 2048 && (strings.HasPrefix(key, "locks/") || strings.Contains(key, "/locks/"))
}

// addToSample counts a key, and keeps the first key as an example.
func addToSample(s *ompb.KeySample, key string) {
	if s.Count++; s.Count == 1 {
		s.First = key
	}
}
