// Programs create and delete work files to coordinate their work. A work file that came back would do harm, so an undo
// names it and leaves it out, unless Undo.WorkFiles is set.

package undoplan

import (
	"iter"
	"path"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// workFile is a kind of work file.
type workFile struct {
	warning undowarning.Kind
	matches func(key string, size uint64) bool
	// corrupts says that such a file changes the data of its program, and does not merely block the program. The file
	// then stays away whoever has deleted it, and also from an exact undo.
	corrupts bool
}

// workFiles lists all that an undo names but does not restore.
func workFiles() []workFile {
	return []workFile{
		{warning: undowarning.JobFile, matches: isJobFile, corrupts: true},
		{warning: undowarning.LockFile, matches: isLockFile},
	}
}

// findWorkFile returns the kind of work file that an object is, and whether it is one.
func findWorkFile(key string, size uint64) (workFile, bool) {
	for _, kind := range workFiles() {
		if kind.matches(key, size) {
			return kind, true
		}
	}
	return workFile{}, false
}

// IsWorkFile reports whether an object looks like a work file.
func IsWorkFile(key string, size uint64) bool {
	_, found := findWorkFile(key, size)
	return found
}

// isJobFile reports whether a key is in the folder where Hadoop's default committer collects the output of a job. The
// next job commits all tasks that it finds there, whichever job has written them. Spark has a similar folder for
// overwriting partitions, whose files other engines read as rows of the table.
func isJobFile(key string, _ uint64) bool {
	folders := "/" + key[:strings.LastIndexByte(key, '/')+1]
	return strings.Contains(folders, "/_temporary/") || strings.Contains(folders, "/.spark-staging-")
}

// isLockFile reports whether an object looks like a lock of Terraform, restic, Pulumi, Hudi or a similar program. The
// files in which package managers pin versions are no locks.
func isLockFile(key string, size uint64) bool {
	const sizeLimit = 2048 // bytes; a lock holds little more than the name of its owner
	if size >= sizeLimit {
		return false
	}
	switch strings.TrimSuffix(path.Base(key), ".lock") {
	case "Cargo", "Chart", "Gemfile", "Pipfile", "Podfile", "bun", "composer", "deno", "dvc", "flake", "mix", "poetry",
		"pubspec", "uv", "yarn":
		return false
	}
	switch path.Ext(key) {
	case ".tflock", ".lock", ".lck":
		return true
	}
	return strings.HasPrefix(key, "locks/") || strings.Contains(key, "/locks/")
}

// IsCleanup reports whether v, which may be nil, was removed by its own writer within a day.
func IsCleanup(r *ompb.Removal, v *ompb.KeyInfo) bool {
	byItsWriter := v != nil && r.User == v.MadeCurrentBy()
	return byItsWriter && time.Duration(r.TimeNs-v.WrittenNs) < 24*time.Hour
}

// removedWorkFile returns which kind of work file v is, such as a lock file, and whether the undo should leave it
// deleted. r is the removal of v, or nil.
func (p *planner) removedWorkFile(r *ompb.Removal, v *ompb.KeyInfo) (kind workFile, staysAway bool) {
	kind, found := findWorkFile(p.Name, v.GetSize())
	switch {
	case !found || r == nil:
		return kind, false
	case kind.corrupts:
		// Such a file would damage the data of its program. It returns only if an undo has removed it, because every
		// undo must be reversible.
		return kind, !r.ByUndo
	}
	// A lock file stays away only if its own writer has cleaned it up.
	return kind, IsCleanup(r, v)
}

// workFileWarning returns a warning if a step would bring back a work file, such as a lock. The caller then drops the
// step. For any other step, and for nil, the result is "". A work file is left out even if it existed at the undo's
// point in time, as restic's lock does during a prune.
func (p *planner) workFileWarning(step *ompb.UndoStep) undowarning.Kind {
	// The user has asked for work files, or the step restores no past version.
	if p.WorkFiles || step.GetRestore().GetRemovedIndex() == 0 {
		return ""
	}
	// This is the removal that the step reverts.
	r := p.periodAfter(step.Restore.RemovedIndex - 1).Removal
	kind, staysAway := p.removedWorkFile(r, step.Version)
	if !staysAway {
		return ""
	}
	existsAnyway := p.Current != nil && r.GetOverwritten()
	belongsToState := p.Purpose == MakeExact && !kind.corrupts
	if existsAnyway || belongsToState {
		return ""
	}
	return kind.warning
}

// onlyDeletions leaves out the steps that restore a version. An old version of a work file could become current.
func onlyDeletions(steps iter.Seq2[Cursor, *ompb.UndoStep]) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		for cursor, step := range steps {
			if step.Restore.Delete && !yield(cursor, step) {
				return
			}
		}
	}
}
