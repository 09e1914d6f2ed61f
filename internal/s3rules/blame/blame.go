// Package blame says whether a value, such as a policy, still differs from what it was before suspects wrote it.
// It compares bytes, and knows nothing of their meaning.
package blame

import "slices"

// Ledger follows the changes of one value. The zero Ledger is ready for use.
type Ledger struct {
	// ChangedSince is set if somebody else has changed the value after a suspect.
	ChangedSince bool

	earlier  []string // the value before each series of changes by suspects that nobody has reverted
	inSeries bool     // the latest change belongs to the last of those series
}

// Note records the next change of the value. Consecutive changes by suspects form a series. A new series pushes the
// replaced value onto the stack l.earlier, and reverting the series pops it. For example, a suspect changes A to B and
// then to C: the stack is [A]. When somebody restores A, it is empty again.
func (l *Ledger) Note(before, after string, bySuspect bool) {
	if bySuspect && !l.inSeries {
		l.earlier = append(l.earlier, before)
	}
	l.inSeries = bySuspect
	// A change back to an earlier value reverts the series that began with that value, and all later ones.
	first := 0
	if bySuspect { // a suspect reverts only the last series: an older value would discard somebody else's work
		first = len(l.earlier) - 1
	}
	if i := slices.Index(l.earlier[first:], after); i >= 0 {
		l.earlier = l.earlier[:first+i]
		l.inSeries = false
	}
	// ChangedSince says that somebody else has changed the value after a suspect, as long as a series is not reverted.
	hasOtherAuthor := l.ChangedSince || !bySuspect
	l.ChangedSince = hasOtherAuthor && len(l.earlier) > 0
}

// Earlier returns the oldest value that suspects have replaced and that differs from the present one, if there is any.
func (l Ledger) Earlier(present string) (value string, differs bool) {
	for _, value := range l.earlier {
		if value != present {
			return value, true
		}
	}
	return "", false
}
