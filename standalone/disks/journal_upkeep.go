// This file maintains the journal in the background: it adds copies, and restores deleted files.

package disks

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// addCopies copies the journal to more disks, one at a time, until there are enough copies or no further copy can be
// made. leavingID is the id of a disk that is being removed, and whose copy therefore does not count, or "". Appends
// continue during the copying.
func (s *Set) addCopies(ctx context.Context, leavingID string) error {
	if s.opts.Role != nil { // a machine of a cluster has no journal
		return nil
	}
	if err := s.copying.LockContext(ctx); err != nil {
		return err
	}
	defer s.copying.Unlock()

	for {
		job, err := s.beginCopy(ctx, leavingID)
		if err != nil || job == nil {
			return err
		}

		err = s.runCopy(ctx, job)
		if errors.Is(err, errDamaged) && s.isAnyFileObsolete(ctx, slices.Collect(maps.Keys(job.fileSizes))...) {
			continue // not real damage: a new snapshot has superseded and deleted files meanwhile, so start over
		}
		if err != nil {
			return err
		}

		isAdded, err := s.commitCopy(ctx, job.target)
		if err != nil {
			return err
		}
		if !isAdded {
			return nil // the disk could not catch up; the periodic call from keepCopies tries again
		}
	}
}

// copyJob describes the making of one further copy of the journal.
type copyJob struct {
	target    *Disk
	sources   []*Disk
	fileSizes map[string]int64 // the journal's finished files when the job began
	eraseErr  error            // from erasing an old journal on the target; accessed only on the target's queue
}

// beginCopy plans a background copy of the journal to another disk, and begins to erase any old journal there. It
// returns nil if no copy is needed or possible now. leavingID names a disk that is to give up its copy, which therefore
// needs a replacement. It is "" if there is no such disk.
func (s *Set) beginCopy(ctx context.Context, leavingID string) (*copyJob, error) {
	if err := s.writing.LockContext(ctx); err != nil {
		return nil, err
	}
	defer s.writing.Unlock()

	target := s.prepareNextCopy(leavingID)
	if target == nil {
		return nil, nil
	}
	const minSources = 2 // a second source, even a slow one, makes up for damaged records of the first
	sources := s.withoutSlow(s.copies(), minSources)
	job := &copyJob{target: target, sources: sources, fileSizes: maps.Clone(s.journal.finishedSizes)}

	// Queue the erasure while the lock is still held. Afterwards, a commit that is short of copies may write the
	// journal to this same disk. A disk works off its queue in order, so the erasure cannot destroy that new copy.
	target.enqueue(func() { job.eraseErr = target.eraseJournal() })
	return job, nil
}

// runCopy copies the job's journal files to its target disk.
func (s *Set) runCopy(ctx context.Context, job *copyJob) error {
	// The target may have had files of an old journal, which must not get mixed with the new ones. beginCopy has begun
	// to erase them.
	if err := s.awaitErasure(ctx, job); err != nil {
		return err
	}
	return s.copyFiles(ctx, job.target, job.sources, job.fileSizes)
}

// awaitErasure waits until the old journal on the job's target disk has been erased, and returns the result.
func (s *Set) awaitErasure(ctx context.Context, job *copyJob) error {
	// The erasure is in the disk's queue, and leaves its result in the job. A disk runs its calls in order, so a call
	// that is queued now can pick that result up.
	return s.runWithTimeout(ctx, job.target, func(*Disk) error { return job.eraseErr })
}

// commitCopy tries to add a disk with a fresh copy to the recorded list of disks that hold the journal.
//
// The copy still lacks the entries that were appended while it was made. updateState takes care of that: it brings
// every disk on the list up to date, and leaves out any disk that cannot catch up. So isAdded can be false without an
// error.
func (s *Set) commitCopy(ctx context.Context, disk *Disk) (isAdded bool, err error) {
	err = s.updateState(ctx, func(next *state) {
		if !slices.Contains(next.Journal, disk.ID()) {
			next.Journal = append(next.Journal, disk.ID())
		}
	})
	if err != nil {
		return false, err
	}
	return slices.Contains(s.committed().Journal, disk.ID()), nil
}

// prepareNextCopy chooses the disk for a further copy of the journal. It returns nil if no copy is needed or possible
// now. It also publishes whether a needed copy lacks space, because the store then restricts writes.
//
// leavingID is the id of a disk that is being removed and does not count, or "". The caller holds s.writing.
func (s *Set) prepareNextCopy(leavingID string) (target *Disk) {
	remaining := s.consensus.state.clone()
	remaining.drop(leavingID)

	lacksSpace := false
	candidates := s.candidatesForCopy(remaining) // empty if the journal has enough copies
	if len(candidates) > 0 {
		target = s.prepareCopyTarget(candidates)
		lacksSpace = target == nil
	}
	s.publishJournalSpace(remaining, lacksSpace)
	return target
}

// prepareCopyTarget picks the candidate with the most free space to receive a new copy of the journal, and prepares the
// journal for that copy. It returns nil if the current snapshot and its log do not fit on that disk. The caller holds
// s.writing.
func (s *Set) prepareCopyTarget(candidates []*Disk) *Disk {
	target := mostFreeSpace(candidates)
	if !s.journal.fitsOn(target) {
		return nil
	}
	s.journal.shrinkToFit(target)      // drops the previous snapshot, a mere fallback, unless that fits too
	delete(s.journal.upToDate, target) // any earlier copy on the disk is about to be erased
	return target
}

// publishJournalSpace makes the journal's size and any shortage of space known to Status and Limits, which must not
// wait for s.writing. layout lists the store's disks, and those that hold the journal. The caller holds s.writing.
func (s *Set) publishJournalSpace(layout state, noSpaceForCopy bool) {
	isBelowMinimum := len(layout.Journal) < s.fewestCopies(layout)
	s.mu.Lock()
	s.noSpaceForCopy = noSpaceForCopy                 // refuses the writes that make the metadata grow
	s.tooFewCopies = noSpaceForCopy && isBelowMinimum // refuses all writes
	s.mu.Unlock()

	s.journalBytes.Store(s.journal.totalSize() + uint64(len(s.journal.tailContent)))
}

// candidatesForCopy returns the spare disks that could take a further copy of the journal, or nil if no copy should be
// made now. A copy is needed if there are too few, or if one is on a slow disk. layout lists the store's disks, and
// those among them that hold the journal.
func (s *Set) candidatesForCopy(layout state) []*Disk {
	if !s.areCopiesSynced() { // the existing copies must be brought up to date first
		return nil
	}
	wanted := wantedCopies(len(layout.Members), s.opts.Parity)
	quickCopies := s.quick(s.working(layout.Journal))
	if len(quickCopies) >= wanted {
		return nil
	}

	if quickSpares := s.quickSpares(layout); len(quickSpares) > 0 {
		return quickSpares
	}
	// Moving a copy from one slow disk to another gains nothing. But a slow copy is better than a missing one.
	if len(layout.Journal) < wanted {
		return s.spares(layout)
	}
	return nil
}

// mostFreeSpace returns the first of the disks with the most free space.
func mostFreeSpace(disks []*Disk) *Disk {
	best := disks[0]
	most := uint64(0)
	for _, d := range disks {
		if _, free := d.Space(); free > most {
			best = d
			most = free
		}
	}
	return best
}

// The copies are compared some time after the start, and then every week.
const (
	firstScrub    = 10 * time.Minute
	scrubInterval = 7 * 24 * time.Hour
)

// keepCopies maintains the copies of the journal until ctx ends. It replaces copies that are lost or on a slow disk,
// restores deleted files, and from time to time scrubs all copies for damage.
func (s *Set) keepCopies(ctx context.Context) {
	const noLeavingDisk = ""
	nextScrub := time.Now().Add(firstScrub)
	backoff := ticks.Backoff{First: reconcileInterval, Longest: time.Minute}
	for ticks.Sleep(ctx, backoff.Next()) {
		// Copying comes first. It moves the journal off a slow disk, for which the other steps would have to wait.
		err := s.addCopies(ctx, noLeavingDisk)
		s.restoreDeletedFiles(ctx)
		if err == nil && time.Now().After(nextScrub) {
			nextScrub = time.Now().Add(scrubInterval)
			_, err = s.Journal(ctx).Scrub() // Scrub logs its findings itself
		}
		if err == nil || ctx.Err() != nil {
			backoff.Reset()
			continue
		}

		s.opts.Log.Error().Err(err).Msg("could not copy the metadata, will retry")
		if errors.Is(err, errDamaged) {
			s.noteDamaged(ctx)
		}
	}
}

// noteDamaged records that a file is damaged in all copies of the journal, and at which log index that was found.
// Append then asks om for a new snapshot, which supersedes the file. noteDamaged does nothing if ctx ends first.
func (s *Set) noteDamaged(ctx context.Context) {
	if s.writing.LockContext(ctx) == nil {
		s.damagedAt.Store(s.journal.lastIndex)
		s.writing.Unlock()
	}
}

// restoreDeletedFiles repairs the copies of the journal in which another program has deleted or replaced files. Append
// does not notice such a loss, because it keeps its file open.
func (s *Set) restoreDeletedFiles(ctx context.Context) {
	if s.writing.LockContext(ctx) != nil {
		return
	}
	defer s.writing.Unlock()
	if s.journal.lastChecked == s.journal.lastIndex {
		return // a check would wake the disks of an idle store, so it is put off until after the next append
	}
	if !s.areCopiesSynced() {
		return // a repair of the copies is pending anyway
	}

	// So far, all copies are believed to be in sync. Mark those that lack files as out of sync, and then repair them.
	if checkedAll := s.markIncompleteCopies(ctx); checkedAll {
		s.journal.lastChecked = s.journal.lastIndex
	}
	if hasOutdatedCopy := !s.areCopiesSynced(); hasOutdatedCopy {
		_ = s.repairCopies(ctx) // Set.Run retries the repair regularly, and reports its error in the status
	}
}

// markIncompleteCopies checks that each copy of the journal still has all its files, and marks the other copies as
// outdated. It returns false if the check has to be repeated. The caller holds s.writing.
func (s *Set) markIncompleteCopies(ctx context.Context) (checkedAll bool) {
	var mustRepeat atomic.Bool
	names := s.journal.names()
	// onCopies marks a copy as outdated if the function returns an error for it.
	s.onCopies(ctx, s.copies(), func(disk *Disk) error {
		err := disk.checkFiles(names)
		switch {
		case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.ENOMEM):
			mustRepeat.Store(true) // a lack of file descriptors or memory says nothing about the disk
			return nil
		case errors.Is(err, fs.ErrNotExist):
			s.opts.Log.Warn().Err(err).Str("folder", disk.Path).
				Msg("files of the metadata were deleted or replaced, and are written again")
			return err
		}
		return disk.failUnlessFull(err) // any other error takes the whole disk out of use
	})
	return !mustRepeat.Load()
}

// checkFiles checks that the disk's copy of the journal still has the named files. It returns fs.ErrNotExist if one is
// missing, or if another program has replaced a log file. It reads only the names, so it is much cheaper than
// listJournal. It may hang, and must run on the disk's queue (see Disk.enqueue).
func (d *Disk) checkFiles(names []string) error {
	if d.isOpenLogReplaced() || d.closedLogWasReplaced {
		d.closedLogWasReplaced = false // report that only once
		return fmt.Errorf("a log file was replaced: %w", fs.ErrNotExist)
	}

	dir, err := d.root.Open(journalDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	present, err := dir.Readdirnames(0)
	if err != nil {
		return err
	}
	slices.Sort(present)
	for _, name := range names {
		if _, found := slices.BinarySearch(present, name); !found {
			return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
		}
	}
	return nil
}

// isOpenLogReplaced reports whether the path of the open log file now leads to another file. It must run on the disk's
// queue (see Disk.enqueue).
func (d *Disk) isOpenLogReplaced() bool {
	if d.log == nil {
		return false
	}
	openFile, openErr := d.log.Stat()
	fileAtPath, pathErr := d.root.Stat(filepath.Join(journalDir, filepath.Base(d.log.Name())))
	bothExist := openErr == nil && pathErr == nil // a deleted file is noticed separately, by checkFiles
	return bothExist && !os.SameFile(openFile, fileAtPath)
}
