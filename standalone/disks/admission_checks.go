// This file decides whether a disk that has appeared may return to the store, or join it.

package disks

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// checkAutomaticJoin returns nil if a newly found disk may join the store under a new id, without a command from the
// operator. Three kinds of disk may: a replaced disk that comes back, an empty disk, and a member disk that has lost
// its label file.
//
// replacedID is the missing member disk that this disk would replace, or "". Any other kind of disk is refused with
// whyNotMember, the reason why the caller has not recognised it as a member.
func (s *Set) checkAutomaticJoin(disk *Disk, replacedID string, whyNotMember error) error {
	current := s.committed()
	former := current.former(&disk.contents)
	wasReplaced := former != nil && former.Successor != ""
	looksEmpty := disk.blank() && !disk.hasMinIOData // blank looks only for data of this program
	hasLabel := disk.label.Generation > 0

	switch {
	case wasReplaced: // its data may be needed: the replacement may have been a mistake, or may not be filled yet
		return s.checkAddable(disk)
	case current.isErasedAfterRemoval(disk):
		// The operator has removed this disk and wiped it. Adopting it like any other empty disk would undo the
		// removal.
		return errVacated
	case looksEmpty:
		return s.checkFitAsNewDisk(disk, current.Members)
	case !hasLabel && replacedID != "": // this may be the missing disk itself, unless that disk is not mounted
		if disk.mountErr != nil && !disk.markedNew {
			return disk.mountErr
		}
		return s.checkAddable(disk)
	}
	return whyNotMember
}

// checkFitAsNewDisk returns an error unless a folder is free of other people's files, is on a disk of its own, and is
// writable. members are the store's existing disks.
func (s *Set) checkFitAsNewDisk(disk *Disk, members []Member) error {
	return cmp.Or(disk.checkEmpty(), checkOnOwnDisk(disk, s.InUse(), members), disk.checkOwner())
}

// isErasedAfterRemoval reports whether a folder seems to hold a disk that the operator has removed from the store and
// then erased. The operator can rule that out with a marker file that declares the disk new.
func (s state) isErasedAfterRemoval(disk *Disk) bool {
	return disk.isBlankAndUnmarked() && s.wasDiskRemovedAt(disk.Path)
}

// approveReturn decides whether a disk that has reappeared may resume its membership under the id in its label file.
// The result is nil if the disk is a member, is not a duplicate of a disk in use, and has not run as a separate store.
func (s *Set) approveReturn(ctx context.Context, disk *Disk) error {
	if err := s.writing.LockContext(ctx); err != nil {
		return err
	}
	defer s.writing.Unlock()

	if err := s.checkLabel(disk.label); err != nil {
		return err
	}
	isInUseWithSameID := func(other *Disk) bool { return other.ID() == disk.label.Disk && other.Ended() == nil }
	if slices.ContainsFunc(s.all(), isInUseWithSameID) {
		return errClone
	}
	if s.consensus.state.hasForkedFrom(disk.label) {
		return errDiverged
	}

	// Each update of the labels has a unique sequence number, which is first reserved on the disks. An interrupted
	// update may have reached only this disk, so make sure that future updates skip the number reserved there.
	s.consensus.noteReserved(disk.label)
	return nil
}

// checkLabel returns nil if the label found on a disk shows that the disk is a member of this store, and has not run as
// a separate store.
func (s *Set) checkLabel(found label) error {
	current := s.consensus.state
	if found.Store != current.Store {
		return errForeign
	}
	if !current.isMemberOrLeaving(found.Disk) {
		return errRemoved
	}

	// Each of the following shows that another server has written the label.
	switch {
	case found.Recovery > current.Recovery: // "ozone admin disk recover" was run on the disk, but not on this store
		return errDiverged
	case s.hasUnissuedGeneration(found): // the label has had more updates than this store has ever made
		return errDiverged
	case current.hasRunSinceGivenUp(found): // the operator declared the disk lost, yet its label changed afterwards
		return errDiverged
	}
	return nil
}

// isMemberOrLeaving reports whether a disk is a member of the store, or is in the middle of being removed. Until a
// change of membership is complete, s.Before lists the disks from before that change.
func (s state) isMemberOrLeaving(diskID string) bool {
	return s.member(diskID) != nil || slices.Contains(s.Before, diskID)
}

// hasRunSinceGivenUp reports whether the label found on a disk shows that the disk went on as a separate store after
// this store gave it up. An operator gives up absent disks with "ozone admin disk recover".
func (s state) hasRunSinceGivenUp(found label) bool {
	member := s.member(found.Disk)
	wasGivenUp := member != nil && member.Lost != nil
	if !wasGivenUp {
		return false
	}

	versionWhenGivenUp := *member.Lost
	wasUpdatedSince := found.version.compare(versionWhenGivenUp) > 0
	// If this store had made the update, it would have written the time of its recovery into the label.
	isFromThisStore := found.Recovery == s.Recovery
	return wasUpdatedSince && !isFromThisStore
}

// checkAddable returns an error if a disk has data that must not become part of the store.
func (s *Set) checkAddable(disk *Disk) error {
	current := s.committed()
	if disk.hasMinIOData {
		return errMinIO
	}

	// Both the disk's label file and its datanode record to which store they belong. Either may be missing.
	hasLabel := disk.label.Generation > 0
	hasForeignLabel := hasLabel && disk.label.Store != current.Store
	hasForeignDatanode := disk.cluster != "" && disk.cluster != current.Cluster
	if hasForeignLabel || hasForeignDatanode {
		return errForeign
	}
	if err := current.checkSameHistory(disk); err != nil {
		return err
	}

	// If the same datanode already exists on a working disk, this disk is a copy of that disk.
	for _, member := range current.Members {
		if slices.Contains(member.Nodes, disk.node) && s.workingDisk(member.ID) != nil {
			return errClone
		}
	}
	return disk.checkNames() // the store must not overwrite other people's files
}

// checkSameHistory returns an error if a disk may have run as a separate store, so that its data may not fit the store
// whose state is s. The main evidence is the disk's label, which holds the last state that was written to the disk.
func (s state) checkSameHistory(disk *Disk) error {
	switch {
	case disk.isSingleFolderStore():
		return errDiverged
	case s.hasForkedFrom(disk.label): // a clone of the store has written the label
		return errDiverged
	case s.isBehind(disk.label): // the label is newer than the store's own state
		return errDiverged
	}

	// "ozone admin disk recover" continues a store without its missing disks, and begins a new sequence of states,
	// which the field Recovery identifies. The checks above cannot compare states of different sequences. Such a disk
	// is safe only if it once belonged to this store, and its label has not changed since it left the store.
	hasLabel := disk.label.Generation > 0
	if hasLabel && disk.label.Recovery != s.Recovery {
		return s.checkUnusedSinceLeaving(disk)
	}
	return nil
}

// checkUnusedSinceLeaving checks a disk that a recovery has separated from the store. It returns nil only if the store
// remembers the disk as a former member, and nobody has updated the disk's label since it left.
func (s state) checkUnusedSinceLeaving(disk *Disk) error {
	former := s.former(&disk.contents)
	if former == nil {
		return errors.New("it has data from before a recovery, which may not fit the store; " +
			"keep the disk while \"ozone admin status\" says that objects are missing")
	}
	if versionAtLeaving := former.Until; disk.label.version.compare(versionAtLeaving) > 0 {
		return errDiverged
	}
	return nil
}
