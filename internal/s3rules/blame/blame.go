// Package blame says whether a value, such as a policy, still differs from what it was before suspects wrote it.
// It compares bytes, and knows nothing of their meaning.
package blame

import "slices"

// Ledger follows the changes of one value. The zero Ledger is ready for use.
type Ledger struct {
	// ChangedSince is set if somebody else has changed the value after a suspect.
	ChangedSince bool

	overwrittenBySuspects []string // the value before each series of changes by suspects that nobody has reverted
	inSeries              bool     // the latest change belongs to the last of those series
}

// Note records that the value has changed from before to after. Changes must be noted in order. bySuspect says that the
// change was made by a suspect: a user whose credentials may have been stolen.
//
// The ledger remembers the values that suspects have overwritten, until somebody restores them.
func (l *Ledger) Note(before, after string, bySuspect bool) {
	if bySuspect {
		l.noteSuspectChange(before, after)
	} else {
		l.noteTrustedChange(after)
	}

	// ChangedSince warns that a trusted user has made a change on top of a suspect's change.
	allReverted := len(l.overwrittenBySuspects) == 0
	if allReverted {
		l.ChangedSince = false
	} else if !bySuspect {
		l.ChangedSince = true
	}
}

// noteSuspectChange records a change by a user whose credentials may have been stolen. Consecutive changes of this kind
// form a series, and the ledger keeps the value from before each series. After A → B → C, for example, it keeps only A.
func (l *Ledger) noteSuspectChange(before, after string) {
	if !l.inSeries {
		l.overwrittenBySuspects = append(l.overwrittenBySuspects, before)
		l.inSeries = true
	}

	// A series that ends where it began, such as A → B → A, has had no effect, and is forgotten. Older series stay on
	// record, because trusted users have made changes on top of them.
	last := len(l.overwrittenBySuspects) - 1
	valueBeforeSeries := l.overwrittenBySuspects[last]
	if after == valueBeforeSeries {
		l.overwrittenBySuspects = l.overwrittenBySuspects[:last]
		l.inSeries = false
	}
}

// noteTrustedChange records that a user who is not under suspicion has set a new value. That ends any series of
// consecutive changes by suspects.
func (l *Ledger) noteTrustedChange(newValue string) {
	l.inSeries = false

	// The list holds the values that suspects have overwritten, oldest first. Restoring one of them reverts everything
	// that suspects have done since.
	if i := slices.Index(l.overwrittenBySuspects, newValue); i >= 0 {
		l.overwrittenBySuspects = l.overwrittenBySuspects[:i]
	}
}

// Earlier returns what the value was before it was overwritten with credentials that may have been stolen. If that has
// happened several times, Earlier picks the oldest such value that differs from present. differs is false if there is
// none, and so nothing to restore.
func (l Ledger) Earlier(present string) (value string, differs bool) {
	for _, value := range l.overwrittenBySuspects {
		if value != present {
			return value, true
		}
	}
	return "", false
}
