package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// RoutineLevel is the feature level from which routines are stored.
const RoutineLevel = 2

// maxRoutines is how many routines of a bucket are stored. Every deletion rewrites the row that has them.
const maxRoutines = 16

// noteRoutine stores a routine: a large change by a user, after which similar changes raise no alarm. A change is
// reported again as it grows, so the new record replaces the smaller ones.
func (c *call) noteRoutine(r *ompb.NoteRoutine) (*ompb.Response, error) {
	h := table.Histories.Get(c.tx, table.U64(r.BucketId))
	if h == nil || r.Routine == nil {
		return nil, nil
	}
	h.Routines = slices.DeleteFunc(h.Routines, func(old *ompb.Routine) bool {
		// An old record adds nothing if the new one is at least as large, and takes effect no later.
		isCovered := old.Objects <= r.Routine.Objects && old.FromNs >= r.Routine.FromNs
		return old.User == r.Routine.User && isCovered
	})
	// If the list is full, the oldest records go.
	excess := max(len(h.Routines)+1-maxRoutines, 0)
	h.Routines = append(h.Routines[excess:], r.Routine)
	c.putHistory(r.BucketId, h)
	return nil, nil
}

// retractRoutines stops treating a mass deletion as routine once an undo restores any of its keys.
//
// The status warns when a user deletes or overwrites much of a bucket. The bucket then remembers that change as a
// "routine", so that a regular job such as a monthly cleanup does not cause the warning again. But a change that had to
// be undone was not harmless, and must not excuse the next one.
func (c *call) retractRoutines(bucket *ompb.BucketInfo, restored []*ompb.KeyToRestore) {
	history := c.history(bucket)
	for _, routine := range history.Routines {
		if routine.UndoneNs != 0 { // already retracted
			continue
		}
		removedDuringRoutine := func(key *ompb.KeyToRestore) bool {
			return routine.FirstIndex <= key.RemovedIndex && key.RemovedIndex <= routine.LastIndex
		}
		if slices.ContainsFunc(restored, removedDuringRoutine) {
			routine.UndoneNs = c.now()
			c.putHistory(bucket.Id, history)
		}
	}
}
