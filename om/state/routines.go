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

// retractRoutines marks the routines as undone during which one of the restored keys was removed. A routine is an
// earlier large change that keeps similar ones from raising the alarm, and an undo shows that it was not harmless.
func (c *call) retractRoutines(b *ompb.BucketInfo, keys []*ompb.KeyToRestore) {
	h := c.history(b)
	for _, routine := range h.Routines {
		undone := slices.ContainsFunc(keys, func(k *ompb.KeyToRestore) bool {
			return routine.FirstIndex <= k.RemovedIndex && k.RemovedIndex <= routine.LastIndex
		})
		if undone && routine.UndoneNs == 0 {
			routine.UndoneNs = c.now()
			c.putHistory(b.Id, h)
		}
	}
}
