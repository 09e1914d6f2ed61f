package om

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/statfs"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// spaceTick is the time between two checks of the free space.
	spaceTick = time.Second
	// handOverPause is how long an om whose disk is full waits before it transfers leadership again.
	// A transfer that fails holds up all requests.
	handOverPause = 5 * time.Minute
	// minInodes is how many files om must be able to create. With fewer inodes, its disk counts as full.
	minInodes = 16
)

// space tracks the free space of the disk with om's state. If it is below the reserve, om refuses requests
// that make the state grow. The reserve is for the log, and for requests that make the state smaller. If
// another program takes the reserve, om lives on its ballast, and exits only when that is used up too.
type space struct {
	min         uint64      // the reserve of a large disk, see diskspace.Settings
	noSuccessor atomic.Bool // this om leads with a full disk, and no other om has space

	mu             sync.Mutex
	capacity, free uint64
	low            bool
	handed         time.Time // when leadership was last transferred because the disk was full
}

// recordSpace records the size and the free space of the disk. It reports whether the disk is low on space, and whether
// this has changed. Once low, the disk stays low until the free space clearly exceeds the reserve.
func (d *space) recordSpace(capacity, free uint64) (changed, low bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.capacity = capacity
	d.free = free
	neededFree := d.reserve()
	wasLow := d.low
	if wasLow {
		neededFree = d.levels().MetadataResumesAt()
	}
	d.low = free < neededFree
	return d.low != wasLow, d.low
}

// Reserve returns the free bytes below which om counts its disk as full. minDisk is Config.MinDisk.
func Reserve(minDisk, capacity uint64) uint64 {
	return levelsOf(minDisk, capacity).KeptFrom(diskspace.Metadata)
}

func levelsOf(minDisk, capacity uint64) diskspace.Disk {
	return diskspace.Disk{MetadataReserve: minDisk, Capacity: capacity}
}

func (d *space) levels() diskspace.Disk { return levelsOf(d.min, d.capacity) }

func (d *space) reserve() uint64 { return d.levels().KeptFrom(diskspace.Metadata) }

// allows reports whether the disk has not passed the level at which the work stops.
func (d *space) allows(work diskspace.Work) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free >= d.levels().KeptFrom(work)
}

// claimHandOverAttempt reports whether to transfer leadership now. If so, it records the time.
func (d *space) claimHandOverAttempt(now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	triedRecently := !d.handed.IsZero() && now.Sub(d.handed) < handOverPause
	if !d.low || triedRecently {
		return false
	}
	d.handed = now
	return true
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

// isLow reports whether the disk was down to its reserve at the last measurement.
func (d *space) isLow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.low
}

// lastMeasurement returns the disk's size and free space in bytes, and whether the disk is down to its reserve.
func (d *space) lastMeasurement() (capacity, free uint64, low bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.capacity, d.free, d.low
}

// freeBeyondReserve returns by how many bytes the free space would exceed the reserve if extraFree more bytes were
// free. isLowNow reports whether the disk is really low on space, regardless of extraFree.
func (d *space) freeBeyondReserve(extraFree uint64) (bytes uint64, isLowNow bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.capacity == 0 { // the disk has not been measured yet, so impose no limit
		return math.MaxUint64, false
	}
	free := d.free + extraFree
	return free - min(free, d.reserve()), d.low
}

// diskSpace returns the size and the free space of the disk with om's directory, in bytes. A disk that is running out
// of inodes counts as full.
func (s *Server) diskSpace() (capacity, free uint64, err error) {
	if s.cfg.DiskSpace != nil {
		return s.cfg.DiskSpace()
	}
	disk, err := statfs.Of(s.cfg.Dir)
	if err != nil {
		return 0, 0, err
	}
	capacity, free = s.cfg.DiskLimit.Apply(disk.Capacity, disk.Free)
	hasInodeLimit := disk.Inodes > 0
	if hasInodeLimit && disk.FreeInodes < minInodes {
		return capacity, 0, nil
	}
	return capacity, free, nil
}

// diskTrouble says in words what is wrong with the disk, "" if it has space.
func (s *Server) diskTrouble() string {
	_, free, low := s.space.lastMeasurement()
	switch {
	case !low:
		return ""
	case s.cfg.DiskLimit != nil:
		return humanize.IBytes(free) + " left of the disk (df, df -i) or of mini.disk.capacity"
	case free == 0:
		return "no space or no inodes left (df, df -i)"
	}
	return "only " + humanize.IBytes(free) + " left"
}

// watchSpace runs the periodic chores that concern disk space, on leaders and followers alike, until om closes.
func (s *Server) watchSpace() {
	defer s.history.LogEvictions(true /* is stopping */)
	for range ticks.Every(s.ctx, spaceTick) {
		s.history.LogEvictions(false)
		s.recordUsedSpace()
		s.handOverIfDiskFull()
		// Only the leader uses these samples. But when its disk fills up, a follower takes over and needs them at once.
		s.sampleUseByOtherPrograms()
		if err := s.spool.Tidy(); err != nil {
			s.log.Warn().Err(err).Msg("remove backups that are no longer read")
		}
	}
}

// measureSpace records the free space of the disk.
func (s *Server) measureSpace() {
	capacity, free, err := s.diskSpace()
	if err != nil {
		s.log.Warn().Err(err).Msg("space of the metadata disk")
		return
	}
	changed, low := s.space.recordSpace(capacity, free)
	switch {
	case changed && low:
		s.log.Error().Uint64("free", free).Msg("the metadata disk is full: nothing new is taken until there is space")
	case changed:
		s.log.Info().Uint64("free", free).Msg("the metadata disk has space again")
		// The ballast is a file that om deletes to gain space in an emergency. It is created again if it is gone.
		ballast.Keep(s.cfg.Dir)
	}
}

// handOverIfDiskFull measures the free space. A leader whose disk is full hands over to an om with space, if there is
// one.
func (s *Server) handOverIfDiskFull() {
	s.measureSpace()
	isDiskFull := s.space.isLow()
	_, isLeader := s.node.Leading()
	leadsWithFullDisk := isDiskFull && isLeader
	if !leadsWithFullDisk || s.member.Voters() < 2 {
		s.space.noSuccessor.Store(false) // no successor is being sought
		return
	}

	// Look for a successor. The outcome also decides whether refused clients are told to retry.
	ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
	defer cancel()
	oms := s.member.Standings(ctx)
	successor := slices.IndexFunc(oms, func(m membership.Standing) bool {
		isOtherVoter := m.ID != s.cfg.ID && m.Voter
		isUpToDate := m.Answers && m.Info.GetCaughtUp()
		canLead := isOtherVoter && isUpToDate
		hasSpace := m.DiskTrouble == ""
		return canLead && hasSpace
	})
	s.space.noSuccessor.Store(successor < 0)

	// A handover holds up requests, so claimHandOverAttempt limits how often one is tried.
	if successor < 0 || !s.space.claimHandOverAttempt(time.Now()) {
		return
	}
	if err := s.node.Transfer(ctx, oms[successor].ID); err != nil {
		s.log.Warn().Err(err).Msg("leadership stays here although the disk is full")
	}
}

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
	if s.mayUseReserveAfterAttack(req, isCritical) || s.takesRightsAway(req) {
		return nil
	}
	return s.refuseGrowth(req, isCritical)
}

// mayUseReserveAfterAttack reports whether a request repairs the damage of an attack, and enough of the disk's reserve
// is left for that kind of repair. isCritical says that the reserve is nearly used up.
func (s *Server) mayUseReserveAfterAttack(req *ompb.Request, isCritical bool) bool {
	if req.GetReplaceLocks() != nil { // releases the object locks that an attacker has set
		return s.space.allows(diskspace.LockRelease)
	}
	return restoresOrProtectsObjects(req) && !isCritical
}

// refuseGrowth returns the error for a full disk if a request would make the metadata grow. The caller has found that
// the disk is down to its reserve. isCritical says that the reserve is nearly used up too. Almost every change then
// counts as growth, because it adds an entry to the raft log.
func (s *Server) refuseGrowth(req *ompb.Request, isCritical bool) error {
	grows := false
	err := s.node.View(func(tx *table.Txn) error {
		// In a bucket with an undo window, even a deletion adds rows, because the deleted version is kept. That
		// protection is never waived, or an attacker could turn it off by filling the disk.
		grows = countsAsGrowth(tx, req, isCritical) || state.AddsToUndoWindow(tx, req)
		return tx.Err()
	})
	if err != nil || !grows {
		return err
	}

	// If an om with free space is about to take over, the error tells the client to retry.
	anotherOMCanLead := s.member.Voters() > 1 && !s.space.noSuccessor.Load()
	return s.space.errorIfFull(anotherOMCanLead)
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
	// Dropping past versions stays allowed, because that is how an administrator frees space.
	writesToLog := req.Operation().GetKind() == ompb.Operation_CHANGE
	return writesToLog && !freesHistory(req)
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

// freesHistory reports whether a change drops past versions, and cannot come through S3 in secure mode.
func freesHistory(req *ompb.Request) bool {
	if deletion := req.GetDeleteSnapshot(); deletion != nil {
		return !deletion.ProtectHistory
	}
	return req.GetPurgeHistory() != nil
}
