package standalone

import (
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// describeDiskSet converts the status of the disks to the form from which om computes how many of them may still fail.
func describeDiskSet(status disks.Status) safety.DiskSet {
	set := safety.DiskSet{JournalCopies: status.ToleratedLosses + 1} // surviving n losses takes n+1 copies
	for _, disk := range status.Disks {
		if isUnusedFolder := disk.ID == ""; isUnusedFolder {
			continue
		}

		// The store needs a quorum of its disks. Even a failed disk is a voter, until an operator declares it lost.
		isVoter := disk.Lost == nil
		// status.Damaged means that a part of the journal is missing from every copy.
		hasCompleteJournal := disk.Journal && !status.Damaged
		set.Members = append(set.Members, safety.MemberDisk{
			ID:        disk.ID,
			Path:      disk.Path,
			Datanodes: disk.Nodes,
			Works:     disk.Trouble == nil,
			Votes:     isVoter,
			Journal:   hasCompleteJournal,
		})
	}
	return set
}
