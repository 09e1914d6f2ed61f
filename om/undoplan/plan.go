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
	BringBack  Purpose = iota // restore what was deleted or overwritten, and delete nothing
	MakeExact                 // also delete new keys, and cut off appends
	Refill                    // give missing and refilled keys the version that they had at the point in time
	RefillLast                // give only missing keys the version that they had last
)

// Undo is what all keys of an undo have in common. Its points in time are raft indexes.
type Undo struct {
	Purpose   Purpose
	At, Until uint64 // the changes after At are undone, but a key that has changed after Until stays as it is
	// A version that became current up to BaselineIndex counts as having existed at At. BaselineIndex equals At or, if
	// that state has expired, the index of the oldest complete state.
	BaselineIndex uint64
	BeganIndex    uint64 // when the first page was planned; later writes stay
	By            string // only this user's changes; "": those of all users

	ToSnapshot bool   // At is that of a snapshot, whose objects come back even if they were about to be filled
	WorkFiles  bool   // work files come back too, see work_files.go
	DeletedID  uint64 // the past is that of this deleted bucket; 0: of the bucket itself
	DeletedBy  string // who has deleted the bucket that is refilled

	Versioned     bool   // the bucket has had versioning
	PastVersioned bool   // the bucket with the past has had versioning
	Incomplete    bool   // versions of the state At may be gone
	EvictedUpTo   uint64 // versions that were removed up to this index may have been evicted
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
	KeepsNewer bool // the key keeps an object that it did not have at Undo.At
}

// planner holds the arguments and the intermediate results of one call of Plan.
type planner struct {
	Undo
	Key
	stored       storedVersions
	firstChange  uint64        // the raft index of the first change to undo; 0: there is none
	restoreIndex uint64        // the raft index of the state to which the key returns
	visible      *ompb.KeyInfo // see findVisible
	firstErased  func() uint64 // findFirstErased, which reads the whole past, only once and on demand
	ceiling      *Order        // above which no erased version returns; nil: there is no limit
	warnings     []undowarning.Kind
}

// Plan decides what an undo does to one key. The result has all warnings about the key, and its steps from a cursor on.
func Plan(undo Undo, key Key, from Cursor) Decision {
	p := newPlanner(undo, key)

	currentStep := p.stepForCurrent()
	if currentStep == nil {
		// The undo leaves the key's current version alone. It may still put back erased versions, but none of those
		// may become current and show outdated content.
		p.holdBackSuperseded()
	}

	var steps iter.Seq2[Cursor, *ompb.UndoStep]
	if warning := p.workFileWarning(currentStep); warning != "" {
		// The key is a program's work file, such as a lock, which would do harm if it came back. Restore nothing.
		p.warn(warning)
		currentStep = nil
		steps = onlyDeletions(p.steps(nil, from))
	} else {
		steps = p.steps(currentStep, from)
	}

	p.addWarnings(currentStep)
	return Decision{Steps: steps, Warnings: p.warnings, Incomplete: p.Incomplete, KeepsNewer: p.keepsNewer(currentStep)}
}

// newPlanner returns a planner with the facts about a key that all steps and warnings depend on.
func newPlanner(undo Undo, key Key) *planner {
	p := &planner{Undo: undo, Key: key}

	// The end of the undone time range must not split a write that took several operations, so it may move forward.
	// Everything below depends on that end.
	p.Until = p.endOfLastWrite()
	p.stored = p.summarizeVersions()

	// findRestoreIndex sets p.firstChange and p.restoreIndex, which the two searches after it use.
	p.findRestoreIndex()
	p.visible = p.findVisible()
	p.firstErased = sync.OnceValue(p.findFirstErased) // reads the key's whole history, so only on demand
	return p
}

// steps yields the key's steps from a cursor on, in this order:
//
//  1. currentStep, which changes the key's current version, unless it is nil.
//  2. The steps that remove copies, which are versions that were imported from another store.
//  3. The steps that put back erased versions, which were deleted by their version id.
func (p *planner) steps(currentStep *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// A nonzero cursor points past currentStep.
		if currentStep != nil && from == (Cursor{}) {
			step := p.finishCurrentStep(currentStep)
			if step != nil && !yield(Cursor{}, step) {
				return
			}
		}

		if !p.mayHaveFurtherSteps(currentStep) {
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

// finishCurrentStep makes the step for the key's current version ready for execution. It returns nil if the step is
// redundant, because removing the versions that were imported from another store uncovers the right version anyway.
func (p *planner) finishCurrentStep(step *ompb.UndoStep) *ompb.UndoStep {
	if p.removingCopiesSuffices(step) {
		return nil
	}

	// The step is conditional, and fails if a client writes the key during the undo. An erased version should then
	// still come back, as a noncurrent one.
	if p.mayHaveFurtherSteps(step) {
		step.Otherwise = p.fallback(step)
	}
	step = p.withConditions(step)

	// The history may have recorded the version both before and after an append. No appended bytes must get lost.
	return p.withLongestRecord(step)
}

// mayHaveFurtherSteps reports whether the key can need other steps than currentStep, which changes its current version
// and may be nil.
func (p *planner) mayHaveFurtherSteps(currentStep *ompb.UndoStep) bool {
	if p.restoresDeletedBucket() { // only the current versions of such a bucket are restored
		return false
	}
	if p.Versioned {
		return true
	}
	// Without versioning, a further step can only tell replication targets of a deletion that they have missed.
	keyIsDeleted := p.Current == nil
	return keyIsDeleted && currentStep == nil
}

// restoresDeletedBucket reports whether the undo takes its objects from the history of a deleted bucket, rather than
// from the history of the bucket that it changes.
func (u *Undo) restoresDeletedBucket() bool { return u.DeletedID != 0 }

// withConditions makes the step for the current version fail if the key is written after the undo has begun.
func (p *planner) withConditions(step *ompb.UndoStep) *ompb.UndoStep {
	step.Replaces = p.Current != nil
	step.Restore.IfGeneration = min(p.Current.GetGeneration(), p.BeganIndex)
	step.Restore.OnlyContent = step.Restore.OnlyContent || p.isIDTakenByCopy(step.Version)
	return step
}

// selects reports whether the changes of a user are to be undone.
func (u *Undo) selects(user string) bool { return u.By == "" || u.isNamedUser(user) }

// isNamedUser reports whether the undo is limited to the changes of this user.
func (u *Undo) isNamedUser(user string) bool { return u.By == ompb.UserName(user) }
