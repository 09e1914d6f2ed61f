package state

import (
	"encoding/binary"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// recoveryRow is the row of table.IDs with the id of the last recovery.
const recoveryRow = "recovery"

// unknownIDs is an upper bound on the number of ids that may have been used since the state was copied.
const unknownIDs = 1 << 40

// Recovery returns the id of the last ResumeFromCopy, 0 if there was none.
func Recovery(tx *table.Txn) uint64 {
	v, ok := table.IDs.Get(tx, []byte(recoveryRow))
	if !ok || len(v) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(v)
}

// resumeFromCopy prepares a state that may lack the newest changes. New ids start above all that
// were ever used. Containers that may contain blocks that are unknown here are preserved, and
// open containers get no new blocks.
func (c *call) resumeFromCopy(r *ompb.ResumeFromCopy) (*ompb.Response, error) {
	if r.Id <= Recovery(c.tx) {
		return nil, ozerr.New(ozerr.InvalidRequest, "recovery %d is not later than the last one, %d",
			r.Id, Recovery(c.tx))
	}
	table.IDs.Put(c.tx, []byte(recoveryRow), table.U64(r.Id))
	// Each counter rises to r.Id, which is the time of the recovery. A wrong clock in an earlier recovery may have put
	// the counters beyond that time, so they also rise by at least unknownIDs.
	c.raiseIDs(unknownIDs, r.Id)
	c.markTargetsUnchecked()
	var preserve []*ompb.ContainerInfo // collected first, because a scan must not write to its table
	for _, m := range table.Containers.Scan(c.tx, nil, nil) {
		// A fenced container accepted no further commits, so this state knows all its blocks.
		if !m.Fenced {
			preserve = append(preserve, m)
		}
	}
	for _, m := range preserve {
		m.Preserved = true
		if m.State == dnpb.ContainerState_OPEN {
			m.State = dnpb.ContainerState_CLOSING
			m.ModifiedNs = c.now()
		}
		c.putContainer(m)
	}
	return nil, nil
}

// Paused reports whether the store was restored from a backup and is waiting for "ozone backup resume".
func Paused(tx *table.Txn) bool { return table.Restore.Get(tx, nil).GetPaused() }

func (c *call) resumeAfterRestore(*ompb.ResumeAfterRestore) (*ompb.Response, error) {
	if r := table.Restore.Get(c.tx, nil); r.GetPaused() {
		r.Paused = false
		table.Restore.Put(c.tx, nil, r)
	}
	return nil, nil
}
