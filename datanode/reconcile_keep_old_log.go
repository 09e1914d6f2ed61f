// Invariant: a new log replaces the old log only if the old log cannot have bytes that are needed and missing.

package datanode

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// suspicion says why the old log may have bytes of a block that the new log lacks.
// A later value outweighs an earlier one.
type suspicion int

const (
	noSuspicion   suspicion = iota
	behindDamage            // the bytes may be behind a damaged record
	unreadableNow           // a read has failed, and may succeed later
)

// anyUnlisted stands for the ids of all blocks that om does not list. No block has this id.
const anyUnlisted = 0

// suspicionAbout returns why the old log may still have bytes of a lost block. kept says that the new log has the
// remains from the old log, and readErr is the error of that attempt.
func (r *reconcile) suspicionAbout(kept bool, readErr error) suspicion {
	isOnlyLog := !slices.ContainsFunc(r.order.GetSources(), isDatanode) && !r.repair.Missing()
	switch {
	case r.indexFailed || errors.Is(readErr, ozerr.DiskFailed):
		return unreadableNow
	case !kept && isOnlyLog:
		return behindDamage // a damaged record may hide the bytes, and no other datanode has them
	}
	return noSuspicion
}

// suspectUnlisted records that a read of the old log has failed, and that the sources could not make up for the
// unlisted blocks of the current page. Only the fence of that page counts, because a writer may commit before a later
// fence.
func (r *reconcile) suspectUnlisted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.fenced && !r.repair.LeavesFailedDisk() {
		r.suspicions[anyUnlisted] = unreadableNow
	}
}

// checkOldLogMayGo returns an error if the old log may have needed bytes that the new log lacks.
// The error names the lost blocks, unless a read may yet succeed.
func (r *reconcile) checkOldLogMayGo() error {
	worst := r.suspicions[anyUnlisted] // one entry for all blocks that om does not list
	for _, local := range r.lost {
		worst = max(worst, r.suspicions[local])
	}
	err := ozerr.New(ozerr.DiskFailed, "container %d has blocks that no source has, and that are unreadable now",
		r.order.GetContainer())
	switch worst {
	case unreadableNow: // a read of the old log has failed, and may succeed later
		return err
	case behindDamage: // the bytes may be in the old log, but the record that locates them is damaged
		return &lostError{r.lost, err}
	}
	return nil
}
