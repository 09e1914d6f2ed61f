package standalone

import (
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// describeDiskSet returns what om has to know of the disks to say how many of them may fail.
func describeDiskSet(now disks.Status) safety.DiskSet {
	// ToleratedLosses is the number of disk losses to survive, for which the journal needs one copy more.
	set := safety.DiskSet{JournalCopies: now.ToleratedLosses + 1}
	for _, d := range now.Disks {
		if d.ID != "" { // an unused folder has no id
			set.Members = append(set.Members, safety.MemberDisk{ID: d.ID, Path: d.Path, Datanodes: d.Nodes,
				Works: d.Trouble == nil, Votes: d.Lost == nil, Journal: d.Journal && !now.Damaged})
		}
	}
	return set
}
