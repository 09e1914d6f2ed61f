package undoplan

import (
	"path"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoresLock reports whether a step, which may be nil, would bring back a lock that blocks its application. The lock
// may have existed at the undo's point in time, as restic's lock does during a prune.
func (p *planner) restoresLock(step *ompb.UndoStep) bool {
	if step == nil || p.Purpose == MakeExact || p.LockFiles || !IsLockFile(p.Name, step.Version.Size) {
		return false
	}
	r := p.periodAfter(step.Restore.RemovedIndex - 1).Removal
	return r != nil && (p.Current == nil || !r.Overwritten) && ReleasesLock(r, step.Version)
}

// ReleasesLock reports whether the lock file v was removed by its own writer within a day.
func ReleasesLock(r *ompb.Removal, v *ompb.KeyInfo) bool {
	return v != nil && r.User == v.MadeCurrentBy() && time.Duration(r.TimeNs-v.WrittenNs) < 24*time.Hour
}

// IsLockFile reports whether an object looks like a lock of Terraform, restic, Pulumi, Hudi or a similar program. The
// files in which package managers pin versions are no locks.
func IsLockFile(key string, size uint64) bool {
	switch strings.TrimSuffix(path.Base(key), ".lock") {
	case "Cargo", "Chart", "Gemfile", "Pipfile", "Podfile", "bun", "composer", "deno", "dvc", "flake", "mix", "poetry",
		"pubspec", "uv", "yarn":
		return false
	}
	switch path.Ext(key) {
	case ".tflock", ".lock", ".lck":
		return size < 2048
	}
	return size < 2048 && (strings.HasPrefix(key, "locks/") || strings.Contains(key, "/locks/"))
}
