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

// present is a raft index after all changes.
const present = math.MaxUint64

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
	// A version that became current up to Existed counts as having existed at At. Existed equals At or, if that state
	// has expired, the index of the oldest complete state.
	Existed uint64
	Began   uint64 // when the first page was planned; later writes stay
	By      string // only this user's changes; "": those of all users

	ToSnapshot bool   // At is that of a snapshot, whose objects come back even if they were about to be filled
	WorkFiles  bool   // work files come back too, see work_files.go
	DeletedID  uint64 // the past is that of this deleted bucket; 0: of the bucket itself
	DeletedBy  string // who has deleted the bucket that is refilled

	Versioned     bool   // the bucket has had versioning
	PastVersioned bool   // the bucket with the past has had versioning
	Incomplete    bool   // versions of the state At may be gone
	Thinned       uint64 // versions that were removed up to this index may have been evicted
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
	stored      storedVersions
	firstChange uint64        // the raft index of the first change to undo; 0: there is none
	toIndex     uint64        // the raft index of the state to which the key returns
	visible     *ompb.KeyInfo // see findVisible
	firstErased func() uint64 // findFirstErased, which reads the whole past, only once and on demand
	ceiling     *Order        // above which no erased version returns; nil: there is no limit
	warnings    []undowarning.Kind
}

// Plan returns the warnings about a key, and its steps from a cursor on.
func Plan(u Undo, key Key, from Cursor) Decision {
	p := &planner{Undo: u, Key: key}
	// First find the state to which the key returns, and the facts that the steps depend on.
	p.Until = p.endOfLastWrite()
	p.stored = p.summarizeVersions()
	p.findTarget()
	p.visible = p.findVisible()
	p.firstErased = sync.OnceValue(p.findFirstErased)
	current := p.stepForCurrent()
	// The key keeps what it shows, so no outdated version may return above that.
	if current == nil {
		p.holdBackSuperseded()
	}
	steps := p.steps(current, from)
	if warning := p.workFileWarning(current); warning != "" { // the key is a work file, which must not come back
		p.warn(warning)
		current = nil
		steps = onlyDeletions(p.steps(nil, from))
	}
	p.addWarnings(current)
	return Decision{Steps: steps, Warnings: p.warnings, Incomplete: p.Incomplete, KeepsNewer: p.keepsNewer(current)}
}

// steps yields the step for the current version, which may be nil, then the removals of copies, and then the steps for
// erased versions.
func (p *planner) steps(current *ompb.UndoStep, from Cursor) iter.Seq2[Cursor, *ompb.UndoStep] {
	return func(yield func(Cursor, *ompb.UndoStep) bool) {
		// Without versioning, the only further steps send the deletion of a key to the targets of replication.
		staysDeleted := p.Current == nil && current == nil
		mayHaveMore := p.Versioned || staysDeleted
		hasFurtherSteps := mayHaveMore && p.DeletedID == 0 // a deleted bucket gives only current versions
		// With any other cursor than the zero one, an earlier page had the step for the current version.
		beginsWithCurrent := from == (Cursor{}) && current != nil
		if beginsWithCurrent && !p.removingCopiesSuffices(current) {
			if hasFurtherSteps {
				// If a client's write makes the step fail, an erased version still returns as a noncurrent one.
				current.Otherwise = p.fallback(current)
			}
			if !yield(Cursor{}, p.withLongestCopy(p.withConditions(current))) {
				return
			}
		}
		if !hasFurtherSteps {
			return
		}
		for cursor, step := range p.removeCopies(current, from) {
			if !yield(cursor, step) {
				return
			}
		}
		p.putBackErased(current, from)(yield)
	}
}

// withConditions makes the step for the current version fail if the key is written after the undo has begun.
func (p *planner) withConditions(step *ompb.UndoStep) *ompb.UndoStep {
	step.Replaces = p.Current != nil
	step.Restore.IfGeneration = min(p.Current.GetGeneration(), p.Began)
	step.Restore.OnlyContent = step.Restore.OnlyContent || p.isImpersonated(step.Version)
	return step
}

// selects reports whether the changes of a user are to be undone.
func (u *Undo) selects(user string) bool { return u.By == "" || u.isLimitedTo(user) }

// isLimitedTo reports whether the undo is limited to the changes of this user.
func (u *Undo) isLimitedTo(user string) bool { return u.By == ompb.UserName(user) }
