// This file decides which requests om refuses when its disk is full.

package om

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkSpace returns an error if om's disk is too full for a request. om keeps a reserve of free space. Once the disk
// is down to that reserve, om refuses requests that make the metadata grow.
func (s *Server) checkSpace(req *ompb.Request) error {
	// A request that rewrites many object versions, such as a bulk undo, can use up the reserve between two periodic
	// measurements. So measure afresh.
	if rewritesVersions(req) {
		s.measureSpace()
	}
	if !s.space.isLow() {
		// Only the fork of a bucket, which copies all its keys, can still be too large. Other requests pass this check.
		return s.checkSpaceForFork(req.GetForkBucket())
	}
	if _, leads := s.node.Leading(); !leads {
		return nil // let the request fail later with NotLeader, which tells the client the leader's address
	}

	// The disk is critically full when so little of the reserve is left that even deletions have to stop.
	isCritical := !s.space.allows(diskspace.Deletion)

	// An attacker may have filled the disk. It must remain possible to repair the damage, and to lock the attacker out.
	mayReleaseLocks := req.GetReplaceLocks() != nil && s.space.allows(diskspace.LockRelease)
	mayRestore := restoresOrProtectsObjects(req) && !isCritical
	if mayReleaseLocks || mayRestore || s.takesRightsAway(req) {
		return nil
	}

	grows, err := s.node.Read(func(tx *table.Txn) bool {
		// In a bucket with an undo window, even a deletion adds rows, because the deleted version is kept. That
		// protection is never waived, or an attacker could turn it off by filling the disk.
		return countsAsGrowth(tx, req, isCritical) || state.AddsToUndoWindow(tx, req)
	})
	if err != nil || !grows {
		return err
	}

	// If an om with free space is about to take over, the error tells the client to retry.
	anotherOMCanLead := s.member.Voters() > 1 && !s.space.noSuccessor.Load()
	return s.space.errorIfFull(anotherOMCanLead)
}

// errorIfFull returns the error for a request that would grow the metadata, or nil if the disk has enough space.
//
// A leader with a full disk hands the leadership over to an om with space, if there is one (hasSuccessor). Until that
// has had time to succeed, the error is the temporary Unavailable. Otherwise it is DiskFull.
func (d *space) errorIfFull(hasSuccessor bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.low {
		return nil
	}
	// The transfer of the leadership is still to come, or began so recently that it may yet succeed.
	isHandOverPending := d.handed.IsZero() || time.Since(d.handed) < requestTimeout
	if hasSuccessor && isHandOverPending {
		return ozerr.New(ozerr.Unavailable, "the metadata disk is full, another metadata server is to lead")
	}
	full := ozerr.New(ozerr.DiskFull, "the metadata disk has only %d bytes left: give it more space", d.free)
	full.Detail = "The disk with the metadata is full: free space on this disk, or make it larger."
	return full
}

// countsAsGrowth reports whether a request takes too much space for a disk that is nearly full. Normally that is true
// only of requests that make the tables grow. isCritical says that the disk is so full that even the request's entry in
// the raft log is too much.
func countsAsGrowth(tx *table.Txn, req *ompb.Request, isCritical bool) bool {
	changesOnlyRights := state.ChangesOnlyRights(tx, req)
	growsTables := rewritesVersions(req) || addsMetadata(req)
	if !isCritical {
		// Changes of access rights are important enough to be let through, even if they add rows.
		return growsTables && !changesOnlyRights
	}

	// The disk is critically full. Nearly every change counts now, even a change of access rights that adds no rows.
	if growsTables || changesOnlyRights {
		return true
	}
	// Dropping past versions is how an administrator frees space, and cannot come through S3 in secure mode.
	deletion := req.GetDeleteSnapshot()
	freesHistory := req.GetPurgeHistory() != nil || (deletion != nil && !deletion.ProtectHistory)
	return req.Operation().GetKind() == ompb.Operation_CHANGE && !freesHistory
}

// rewritesVersions reports whether a request writes a whole page of versions again.
func rewritesVersions(req *ompb.Request) bool {
	return req.GetRestoreKeys() != nil || req.GetReplaceLocks() != nil
}

// addsMetadata reports whether a request makes the tables grow, as far as the request alone shows that.
func addsMetadata(req *ompb.Request) bool {
	set := req.GetSetBucket()
	if req.Operation().GetGrows() || set.GetAcl() != nil {
		return true
	}
	document := set.GetDocument()
	return len(document.GetContent()) > 0 && document.GetKind() != "lifecycle" // expiry rules free space
}

// takesRightsAway reports whether a request revokes access rights. It returns false if the tables cannot be read.
func (s *Server) takesRightsAway(req *ompb.Request) bool {
	takes, err := s.node.Read(func(tx *table.Txn) bool { return state.TakesRightsAway(tx, req) })
	return err == nil && takes
}

// restoresOrProtectsObjects reports whether a change restores or protects objects after an attack, which may have
// filled the disk. The deletions of an exact undo restore nothing, and would copy the attacker's rows into the history.
func restoresOrProtectsObjects(req *ompb.Request) bool {
	if undo := req.GetRestoreKeys(); undo != nil {
		return undo.ByAdministrator && !slices.ContainsFunc(undo.Keys, (*ompb.KeyToRestore).GetDelete)
	}
	return req.GetUndeleteBucket() != nil || req.GetCreateSnapshot() != nil
}

// forkRowBytes is the space that a key of a fork is expected to take, with a margin for badger's compactions.
const forkRowBytes = 2048

// checkSpaceForFork returns an error if om's disk has no space for the keys that the fork of a bucket will copy. fork
// is nil for any other kind of request, which always passes.
func (s *Server) checkSpaceForFork(fork *ompb.ForkBucket) error {
	if fork == nil {
		return nil
	}
	// Earlier forks of the bucket may still be copying, so the estimate includes their rows too.
	rowsToCopy, err := s.node.Read(func(tx *table.Txn) uint64 { return state.RowsOfForks(tx, fork.Source) })
	if err != nil {
		return err
	}

	freeBytes, _ := s.space.freeBeyondReserve(0 /* extraFree */) // the caller has checked that the disk is not low
	if rowsToCopy > freeBytes/forkRowBytes {
		return ozerr.New(ozerr.DiskFull, "the metadata disk has no space for the keys of another fork of this bucket")
	}
	return nil
}
