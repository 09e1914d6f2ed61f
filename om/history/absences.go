// A store that lacks a disk looks smaller and fuller than it is. The disk may return, whereas an eviction is final.

package history

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// absenceLingers is how long a disk still counts as absent after its return. The copies that were rebuilt meanwhile
// take space until they have been deleted.
const absenceLingers = 15 * time.Minute

// Absences remembers the size of the store while disks are away. The zero value is ready, and is safe for concurrent
// use.
type Absences struct {
	mu         sync.Mutex
	lastAbsent time.Time
	whole      diskspace.History
}

// Note takes a measurement of the disks that work now, and returns the value for Space.BeforeAbsence.
func (a *Absences) Note(now time.Time, working Space, anyIsAbsent bool) *diskspace.History {
	a.mu.Lock()
	defer a.mu.Unlock()
	if anyIsAbsent {
		a.lastAbsent = now
	} else {
		a.whole = working.History
		if working.WriterWaits { // even all disks are not enough, so waiting longer would only stall the writers
			a.lastAbsent = time.Time{}
		}
	}
	if now.Sub(a.lastAbsent) >= absenceLingers {
		return nil
	}
	return new(a.whole)
}
