// Package undoplan decides what an undo does to one key. Plan is a pure function: it knows no tables, pages or clock,
// and no other key. The scenarios in om/state/testdata/undo state its rules.
//
// A key returns to its state at one raft index: the undo's point in time, or the last index before one user's changes
// (events.go). The purpose of the undo decides which version becomes current (current_version.go). With versioning,
// further steps remove copies from another store (copies.go), and put erased versions back (erased_versions.go).
package undoplan

import (
	"iter"
	"math"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// afterAllChanges is a raft index after all changes.
const afterAllChanges = math.MaxUint64

// Purpose is what an undo is to achieve.
type Purpose int

// The purposes of an undo.
const (
	BringBack           Purpose = iota // restore what was deleted or overwritten, and delete nothing
	MakeExact                          // also delete new keys, and cut off appends
	RestoreBucketAsOf                  // restore a deleted bucket's objects as they were at FromIndex
	RestoreBucketLatest                // restore the last object of each key of a deleted bucket
)

// Undo is what all keys of an undo have in common. Its points in time are raft indexes.
type Undo struct {
	Purpose Purpose
	// The changes after FromIndex and up to UntilIndex are undone. A key that has changed later stays as it is.
	FromIndex, UntilIndex uint64
	// A version that became current up to BaselineIndex counts as having existed at FromIndex. It equals FromIndex or,
	// if that state has expired, the index of the oldest complete state.
	BaselineIndex uint64
	BeganIndex    uint64 // when the first page was planned; later writes stay
	NamedUser     string // only this user's changes; "": those of all users

	ToSnapshot      bool   // FromIndex is that of a snapshot, so even files that were still empty come back
	KeepsPrivate    bool   // versions that were made public after FromIndex return without their public grants
	WorkFiles       bool   // work files come back too, see work_files.go
	DeletedBucketID uint64 // the past is that of this deleted bucket; 0: of the bucket itself
	DeletedBy       string // who has deleted the bucket that is being restored

	Versioned       bool   // the bucket has had versioning
	ACLsSince       uint64 // see IsPublishedAfter
	SourceVersioned bool   // the bucket with the past has had versioning
	Incomplete      bool   // versions of the state at FromIndex may be gone
	EvictedUpTo     uint64 // versions that were removed up to this index may have been evicted
}

// Cursor names a step of a key. The zero Cursor names the step for the current version, which comes first.
type Cursor struct {
	Copy   Order    // of a copy to remove
	Erased Position // of a past version to put back
}

// Decision is what an undo does to a key.
type Decision struct {
	// Steps are computed on demand, because a key can have millions. They lack Refusal and CopyOrder.
	Steps      iter.Seq2[Cursor, *ompb.UndoStep]
	Warnings   []undowarning.Kind
	Incomplete bool // the version to which the key should return may be gone
	KeepsNewer bool // the key keeps an object that it did not have at Undo.FromIndex
}

// planner holds the arguments and the intermediate results of one call of Plan.
type planner struct {
	Undo
	Key
	stored            storedVersions
	firstUndoneIndex  uint64        // the raft index of the first change to undo; 0: there is none
	restoreIndex      uint64        // the raft index of the state to which the key returns
	protectedObject   *ompb.KeyInfo // no restored delete marker may hide it; may be nil
	firstErasureIndex func() uint64 // calls findFirstErasureIndex, once and on demand
	ceiling           *Order        // above which no erased version returns; nil: there is no limit
	warnings          []undowarning.Kind
}

// Plan decides what an undo does to one key. The result has all warnings about the key, and its steps from a cursor on.
func Plan(undo Undo, key Key, from Cursor) Decision {
	p := newPlanner(undo, key)

	currentStep := p.stepForCurrent()
	if currentStep == nil {
		// What clients see under this key must not change. If a restored version would end up on top and change it, set
		// a ceiling: versions that are newer than the ceiling stay deleted.
		p.ceiling = p.findCeiling()
		if p.ceiling != nil {
			p.warn(undowarning.BlockedByLaterDeletion)
		}
	}

	var steps iter.Seq2[Cursor, *ompb.UndoStep]
	if warning := p.workFileWarning(currentStep); warning != "" {
		// The key is a program's work file, such as a lock, which would do harm if it came back. Drop every step that
		// restores something.
		p.warn(warning)
		currentStep = nil
		steps = onlyDeletions(p.allSteps(currentStep, from))
	} else {
		steps = p.allSteps(currentStep, from)
	}

	p.addWarnings(currentStep)
	return Decision{Steps: steps, Warnings: p.warnings, Incomplete: p.Incomplete, KeepsNewer: p.keepsNewer(currentStep)}
}

// newPlanner returns a planner with the facts about a key that all steps and warnings depend on. Each fact may build on
// those before it.
func newPlanner(undo Undo, key Key) *planner {
	p := &planner{Undo: undo, Key: key}

	// Extend the range of undone changes if it would end in the middle of a write that took several requests.
	p.UntilIndex = p.endOfLastWrite()

	// Divide the key's existing versions into those that the undo removes and those that stay.
	p.stored = p.summarizeVersions()

	// Decide how far back this key goes.
	p.firstUndoneIndex = p.findFirstChangeToUndo()
	p.restoreIndex = p.findRestoreIndex()

	// An ordinary undo deletes nothing. Find the object that a restored delete marker therefore must not hide.
	p.protectedObject = p.findProtectedObject()
	// When permanently deleted objects come back, their delete markers must come back too. That requires knowing when
	// the deletions began. The search reads the key's whole history, so it runs only on demand.
	p.firstErasureIndex = sync.OnceValue(p.findFirstErasureIndex)
	return p
}

// allSteps yields the key's steps from a cursor on, in this order:
//
//  1. currentStep, which changes the key's current version, unless it is nil.
//  2. The steps that remove copies, which are versions that were imported from another store.
//  3. The steps that put back erased versions, which were deleted by their version id.
func (p *planner) allSteps(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// A nonzero cursor points past currentStep.
		isPending := currentStep != nil && from == (Cursor{})
		// The step can be unnecessary, because removing the copies may uncover the right version.
		if isPending && !p.shouldUncoverInstead(currentStep) {
			if !yield(Cursor{}, p.withSafeguards(currentStep)) {
				return
			}
		}

		// Parts 2 and 3 work on individual versions, so most keys in a bucket without versioning can skip them.
		if !p.mayNeedStepsForVersions(currentStep) {
			return
		}
		for cursor, step := range p.removeCopies(currentStep, from) {
			if !yield(cursor, step) {
				return
			}
		}
		for cursor, step := range p.putBackErased(currentStep, from) {
			if !yield(cursor, step) {
				return
			}
		}
	}
}

// withSafeguards protects the step that sets the key's current version against three hazards: a concurrent write, a
// version id that is taken, and the loss of appended bytes. It changes and returns the step.
func (p *planner) withSafeguards(step *ompb.UndoStep) *ompb.UndoStep {
	// The step must fail if a client has written the key since the undo began. A generation is the raft index of the
	// last write. If the undo began at 100 and a client wrote at 105, the step demands generation 100, and fails.
	step.Otherwise = p.fallback(step) // runs if the step fails, and restores the version as a noncurrent one
	step.Replaces = p.Current != nil
	step.Restore.IfGeneration = min(p.Current.GetGeneration(), p.BeganIndex)

	// A version cannot return while a copy from another store occupies its version id. Restore only its content for
	// now. Later steps remove the copy, and bring back the version itself.
	if p.isIDTakenByCopy(step.Version) {
		step.Restore.OnlyContent = true
	}

	// A version that was deleted, restored, appended to and deleted again is in the history twice. Restore it from the
	// record that has the most bytes.
	return p.withLongestRecord(step)
}

// mayNeedStepsForVersions reports whether the undo has to examine the key's individual versions, in addition to setting
// its current version. currentStep is the step that does the latter, or nil.
func (p *planner) mayNeedStepsForVersions(currentStep *ompb.UndoStep) bool {
	if p.restoresFromDeletedBucket() { // only current versions are carried over from a deleted bucket
		return false
	}
	if p.Versioned {
		return true
	}

	// Without versioning, the only remaining job is to send a deletion to replication targets that have missed it. That
	// makes sense only if the key is deleted, and the undo does not bring it back.
	staysDeleted := p.Current == nil && currentStep == nil
	return staysDeleted
}

// restoresFromDeletedBucket reports whether the undo takes its objects from the history of a deleted bucket, rather
// than from the history of the bucket that it changes.
func (u *Undo) restoresFromDeletedBucket() bool { return u.DeletedBucketID != 0 }

// isBucketRestore reports whether the undo brings back the objects of a bucket that was deleted.
func (u *Undo) isBucketRestore() bool {
	return u.Purpose == RestoreBucketAsOf || u.Purpose == RestoreBucketLatest
}

// lastUndoneIndex returns the raft index of the last change that may be undone. Changes after the requested range stay,
// and so do those that are made while the undo is running.
func (u *Undo) lastUndoneIndex() uint64 { return min(u.UntilIndex, u.BeganIndex) }

// undoesChangesOf reports whether the changes of a user are to be undone.
func (u *Undo) undoesChangesOf(user string) bool { return u.NamedUser == "" || u.isNamedUser(user) }

// isNamedUser reports whether the undo is limited to the changes of this user.
func (u *Undo) isNamedUser(user string) bool { return u.NamedUser == ompb.UserName(user) }
