package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxRoutines is how many routines of a bucket are stored. Every deletion rewrites the row that has them.
const maxRoutines = 16

// noteRoutine adds a routine to a bucket's history.
//
// Mass deletions raise an alarm, but some are regular jobs, such as a monthly cleanup. So each large change is
// remembered as a precedent, called a routine. From the time FromNs on, it excuses changes of a similar size by the
// same user.
func (c *call) noteRoutine(r *ompb.NoteRoutine) (*ompb.Response, error) {
	history := table.Histories.Get(c.tx, table.U64(r.BucketId))
	added := r.Routine
	if history == nil || added == nil {
		return nil, nil
	}

	// A change in progress is reported repeatedly as it grows. Drop the records that the new one supersedes.
	history.Routines = slices.DeleteFunc(history.Routines, func(old *ompb.Routine) bool {
		if old.User != added.User {
			return false
		}
		excusesAsMuch := added.Objects >= old.Objects
		excusesAsEarly := added.FromNs <= old.FromNs
		return excusesAsMuch && excusesAsEarly
	})

	// If the list is full, drop the oldest records.
	excess := max(len(history.Routines)+1-maxRoutines, 0)
	history.Routines = append(history.Routines[excess:], added)
	c.putHistory(r.BucketId, history)
	return nil, nil
}

// retractRoutines marks the mass deletions from which an undo has restored keys, so that they no longer count as
// normal.
//
// A mass deletion raises an alarm, and is then remembered as a precedent, called a routine. That keeps a regular job,
// such as a monthly cleanup, from raising the alarm every time. But a deletion that had to be undone was not harmless,
// and must not excuse the next one.
func (c *call) retractRoutines(bucket *ompb.BucketInfo, restored []*ompb.KeyToRestore) {
	history := c.history(bucket)
	for _, routine := range history.Routines {
		if isRetracted := routine.UndoneNs != 0; isRetracted {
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
