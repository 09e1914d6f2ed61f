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

// maxIDsUsedSinceCopy is an upper bound on the number of ids that may have been used since the state was copied.
const maxIDsUsedSinceCopy = 1 << 40

// Recovery returns the id of the last ResumeFromCopy, 0 if there was none.
func Recovery(tx *table.Txn) uint64 {
	v, ok := table.IDs.Get(tx, []byte(recoveryRow))
	if !ok || len(v) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(v)
}

// resumeFromCopy makes the metadata safe to use after it was recovered from a backup or from one surviving om. Such a
// copy may lack the newest changes, whose effects still exist on datanodes and in other stores.
func (c *call) resumeFromCopy(r *ompb.ResumeFromCopy) (*ompb.Response, error) {
	recoveryMicros := r.Id // a recovery is identified by its time, in microseconds since 1970
	if last := Recovery(c.tx); recoveryMicros <= last {
		return nil, ozerr.New(ozerr.InvalidRequest, "recovery %d is not later than the last one, %d",
			recoveryMicros, last)
	}
	table.IDs.Put(c.tx, []byte(recoveryRow), table.U64(recoveryMicros))

	// The lost changes have used ids of blocks and containers, which must never be handed out again.
	c.skipPossiblyUsedIDs(recoveryMicros)

	// The targets of replication may have received the lost changes, and can no longer be assumed to match this store.
	c.markTargetsUnchecked()

	// Containers that still accepted commits may hold the blocks of lost objects, which must not be deleted as garbage.
	c.preserveUnfencedContainers()
	return nil, nil
}

// skipPossiblyUsedIDs advances the id counters of recovered metadata beyond any id that the lost changes can have used.
func (c *call) skipPossiblyUsedIDs(recoveryMicros uint64) {
	// The time in microseconds is normally far above all ids, so the counters jump to it.
	minNextID := recoveryMicros
	// If an earlier recovery had a wrong clock, the counters may be past that value already. They must still advance.
	const minAdvance = maxIDsUsedSinceCopy
	c.raiseIDs(minAdvance, minNextID)
}

// preserveUnfencedContainers protects the blocks that were committed after the recovered copy of the metadata was made.
// om does not know those blocks, and would treat them as garbage. So each container that may have some is marked as
// Preserved, which forbids deleting unknown blocks, and is closed to new writes.
func (c *call) preserveUnfencedContainers() {
	var unfenced []*ompb.ContainerInfo // collected first, because a scan must not write to its table
	for _, container := range table.Containers.Scan(c.tx, nil, nil) {
		// A fenced container accepted no further commits, so the copy knows all its blocks.
		if !container.Fenced {
			unfenced = append(unfenced, container)
		}
	}

	for _, container := range unfenced {
		container.Preserved = true
		if container.State == dnpb.ContainerState_OPEN {
			container.State = dnpb.ContainerState_CLOSING
			container.ModifiedNs = c.now()
		}
		c.putContainer(container)
	}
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
