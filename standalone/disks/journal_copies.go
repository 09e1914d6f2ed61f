package disks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

var errDamaged = errors.New("is damaged in all copies of the metadata")

// wantedCopies returns how many copies of the journal a store needs: one more than the number of disk losses that its
// objects survive. That number is the highest parity that is usual for so many disks, or the user's parity if higher.
func wantedCopies(disks, parity int) int {
	usual := 2
	switch {
	case disks >= 14:
		usual = 4
	case disks >= 8:
		usual = 3
	}
	return min(disks, max(usual, parity)+1)
}

// listJournal returns the size of each file in the disk's journal directory, by name. A missing directory counts as
// empty. The call may hang, so it must run on the disk's queue (see Disk.enqueue).
func (d *Disk) listJournal() (map[string]int64, error) {
	entries, err := fs.ReadDir(d.root.FS(), journalDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sizes := map[string]int64{}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		sizes[e.Name()] = info.Size()
	}
	return sizes, nil
}

// readCopies reads a journal file from each of the disks. all has each disk's content, and m the file that is merged
// from them. An unreadable copy counts as empty. bad reports that a record in the middle is damaged in all copies.
func (s *Set) readCopies(ctx context.Context, disks []*Disk, name string) (all []outcome[[]byte], m merged, bad bool) {
	all = each(ctx, s.opts.timeouts, unhurried, disks, func(d *Disk) ([]byte, error) {
		return uncached.ReadFileIn(d.root, filepath.Join(journalDir, name))
	})
	var copies [][]byte
	for _, o := range all {
		copies = append(copies, o.value)
	}
	m, bad = merge(name, copies)
	return all, m, bad
}

// openJournal sets up s.journal at startup from the copies on the given disks. A journal consists of snapshots of om's
// tables, called bases, and of log files. Only the newest log file, the tail, still grows, and is kept in memory.
func (s *Set) openJournal(ctx context.Context, copies []*Disk) error {
	finishedFiles, tailName, err := s.findJournalFiles(ctx, copies)
	if err != nil {
		return err
	}

	// The copies of the tail may differ in a final write that was never acknowledged. It is kept if any copy has it.
	reads, tail, isTailDamaged := s.readCopies(ctx, copies, tailName)
	hasSucceeded := func(read outcome[[]byte]) bool { return read.err == nil }
	if !slices.ContainsFunc(reads, hasSucceeded) {
		return errors.Join(errNoJournal, reads[0].err)
	}
	firstIndexOfTail, _ := indexOf(tailName) // findJournalFiles returns only valid names
	s.journal = journal{
		fileSizes:   finishedFiles,
		tail:        tailName,
		tailContent: tail.content,
		lastIndex:   max(tail.lastIndex, firstIndexOfTail-1), // the tail may have no entries yet
		current:     map[*Disk]bool{},
	}

	// A crash may have left incomplete bases and superseded files, which must not count as part of the journal.
	s.journal.forgetBrokenBases()
	s.journal.trim()

	hasGapAfterBase := s.journal.logWith(s.journal.base()+1) == ""
	if isTailDamaged || hasGapAfterBase {
		return fmt.Errorf("the log %w", errDamaged)
	}
	return nil
}

// findJournalFiles lists the journal on the disks with a copy. It returns the name of the newest log file, the tail,
// and the sizes of all other files, which no longer change.
func (s *Set) findJournalFiles(ctx context.Context, copies []*Disk) (sizes map[string]int64, tail string, _ error) {
	sizes, differsInSize := s.listCopies(ctx, copies) // sizes has the largest size of each file
	names := slices.Sorted(maps.Keys(sizes))          // the newest log file sorts last
	if len(names) == 0 || !isLog(names[len(names)-1]) {
		return nil, "", errNoJournal
	}
	tail = names[len(names)-1]
	delete(sizes, tail)

	for i, name := range names[:len(names)-1] {
		if !differsInSize[name] {
			continue
		}
		// Either the shorter copy is truncated, or the longer one ends in garbage. The valid records show the true
		// size, if they reach up to the next file. If they do not, the damage is reported when the file is loaded.
		_, valid, _ := s.readCopies(ctx, copies, name)
		nextFile := names[i+1]
		if valid.complete(name, nextFile) {
			sizes[name] = int64(len(valid.content))
		}
	}
	return sizes, tail, nil
}

// listCopies returns the largest size that each journal file has in any copy, and the files whose sizes differ.
func (s *Set) listCopies(ctx context.Context, copies []*Disk) (sizes map[string]int64, unequal map[string]bool) {
	sizes = map[string]int64{}
	unequal = map[string]bool{}
	for _, listing := range each(ctx, s.opts.timeouts, unhurried, copies, (*Disk).listJournal) {
		for name, size := range listing.value {
			if _, isOfJournal := indexOf(name); !isOfJournal {
				continue
			}
			if other, seen := sizes[name]; seen && other != size {
				unequal[name] = true
			}
			sizes[name] = max(sizes[name], size)
		}
	}
	return sizes, unequal
}

// loadAndRepair reads a finished journal file of a known size from the source disks. It takes each record from any copy
// in which that record is intact, and then rewrites the copies that differ from the result.
func (s *Set) loadAndRepair(ctx context.Context, sources []*Disk, name string, size int64) (merged, error) {
	reads, file, _ := s.readCopies(ctx, sources, name) // the size check below covers the damage that this can report
	if int64(len(file.content)) != size {
		anyDiskWorks := slices.ContainsFunc(reads, func(read outcome[[]byte]) bool { return read.Trouble() == nil })
		if !anyDiskWorks || ctx.Err() != nil { // the read has failed, but the file may be intact
			return file, errNoJournal
		}
		return file, fmt.Errorf("%s %w", name, errDamaged)
	}

	for _, read := range reads {
		if bytes.Equal(read.value, file.content) {
			continue
		}
		if !read.isConclusive(ctx) { // the disk has failed or the read was cancelled, so the copy may be fine
			continue
		}
		err := s.put(ctx, read.Disk, name, file.content)
		repair := outcome[string]{Disk: read.Disk, value: filepath.Join(journalDir, name), err: err}
		file.repairs = append(file.repairs, repair)
		s.opts.Log.Warn().AnErr("error", err).Str("folder", read.Path).Str("file", name).
			Msg("a copy of the metadata was incomplete or damaged, and is taken from the other disks")
	}
	return file, nil
}

func (s *Set) put(ctx context.Context, d *Disk, name string, content []byte) error {
	return onAll(ctx, s.opts.timeouts, []*Disk{d}, func(d *Disk) error {
		return d.failUnlessFull(d.store(name, content))
	})
}

// copyFiles copies journal files from the source disks to the target disk. wantedSizes has the files by name. A file
// that the target already has with the right size is skipped.
func (s *Set) copyFiles(ctx context.Context, target *Disk, sources []*Disk, wantedSizes map[string]int64) error {
	presentSizes, err := s.listCopyTarget(ctx, target)
	if err != nil {
		return err
	}
	for name, size := range wantedSizes {
		if presentSizes[name] == size {
			continue
		}
		// Do not wait again for a source that has failed or hung during an earlier file.
		sources = slices.DeleteFunc(slices.Clone(sources), func(disk *Disk) bool { return disk.Trouble() != nil })
		file, err := s.loadAndRepair(ctx, sources, name, size)
		if err != nil {
			return err
		}
		if err := s.put(ctx, target, name, file.content); err != nil {
			return err
		}
	}
	return nil
}

// listCopyTarget returns the sizes of the journal files on a disk that is about to receive a copy of the journal.
func (s *Set) listCopyTarget(ctx context.Context, target *Disk) (map[string]int64, error) {
	list := func(disk *Disk) (map[string]int64, error) {
		sizes, err := disk.listJournal()
		// An error must take the disk out of use. If copying fails on a disk that stays in use, the store concludes
		// that the disk has run out of space.
		return sizes, disk.failUnlessFull(err)
	}
	results := collectFromAll(ctx, s.opts.timeouts, []*Disk{target}, list) // gives up if the disk hangs
	return results[0].value, results[0].err
}

// completeCopies brings the journal on the given disks up to date, and returns the disks that are up to date
// afterwards. The disks must not contain files of any other journal. The caller holds s.writing.
func (s *Set) completeCopies(ctx context.Context, disks []*Disk) []*Disk {
	// The finished files are copied from other disks. The newest log file, the tail, then follows from memory.
	var lackingOnlyTail []*Disk
	for _, disk := range disks {
		if s.journal.current[disk] {
			continue
		}
		if err := s.copyFinishedFiles(ctx, disk); err == nil {
			lackingOnlyTail = append(lackingOnlyTail, disk)
		}
	}
	if len(lackingOnlyTail) > 0 {
		s.copyTail(ctx, lackingOnlyTail)
	}
	return s.journal.currentOf(disks)
}

// copyFinishedFiles copies all journal files that the target disk lacks, except the log file that still grows. The
// caller holds s.writing.
func (s *Set) copyFinishedFiles(ctx context.Context, target *Disk) error {
	journalDiskIDs := s.authority.state.Journal
	err := s.copyFiles(ctx, target, s.working(journalDiskIDs), s.journal.fileSizes)

	// errDamaged means that a file is damaged on every disk. If the target already holds the journal, its copy is no
	// worse than the others, and must not be dropped for that.
	if errors.Is(err, errDamaged) && slices.Contains(journalDiskIDs, target.ID()) {
		s.damagedAt.Store(s.journal.lastIndex) // om will be asked for a snapshot that supersedes the file
		return nil
	}
	return err
}

// copyTail writes the newest log file, the tail, from memory to disks that have all other files of the journal. Each
// disk on which the write succeeds is marked as up to date. The caller holds s.writing.
func (s *Set) copyTail(ctx context.Context, disks []*Disk) {
	// A write that hangs outlives the lock, so it must not refer to s.journal.
	name := s.journal.tail
	content := padded(s.journal.tailContent) // a copy, filled with zeros to the full size of a log file
	write := func(disk *Disk) (struct{}, error) { return struct{}{}, disk.storeTail(name, content) }

	for _, result := range collectFromAll(ctx, s.opts.timeouts, disks, write) {
		s.journal.current[result.Disk] = result.err == nil
		if result.err == nil {
			s.deleteObsoleteFiles([]*Disk{result.Disk})
		}
	}
}

// storeTail rewrites the journal's newest log file on this disk. It does so even if the file looks right, because a
// failed sync may have left the right bytes only in the page cache. Any error other than a lack of space takes the disk
// out of use. storeTail must run on the disk's queue (see Disk.enqueue).
func (d *Disk) storeTail(name string, content []byte) error {
	d.closeLog()
	err := d.store(name, content)
	if isFull(err) {
		// store replaces the file through a temporary one, which does not fit. The existing file will do, if a read
		// that bypasses the cache finds the right bytes.
		path := filepath.Join(journalDir, name)
		if onDisk, _ := uncached.ReadFileIn(d.root, path); bytes.Equal(onDisk, content) {
			err = syncFile(d.root, path)
		}
	}
	return d.failUnlessFull(err)
}

func (j *journal) currentOf(disks []*Disk) []*Disk {
	return slices.DeleteFunc(slices.Clone(disks), func(d *Disk) bool { return !j.current[d] })
}

// deleteObsoleteFiles deletes, in the background, the files that are no longer part of the journal. The caller holds
// s.writing.
func (s *Set) deleteObsoleteFiles(disks []*Disk) {
	keep := s.journal.names()
	for _, d := range disks {
		d.enqueue(func() { _ = d.keepOnly(keep) }) // what is left now is deleted the next time
	}
}

// keepOnly deletes all files in the disk's journal directory, except those named in keep. It must run on the disk's
// queue (see Disk.enqueue).
func (d *Disk) keepOnly(keep []string) error {
	unwanted, err := d.listJournal()
	if err != nil {
		return err
	}
	for _, name := range keep {
		delete(unwanted, name)
	}

	// A snapshot consists of several files, and its last part marks it as complete. Delete the last parts first, and
	// durably, so that a crash cannot leave a partial snapshot that looks complete.
	for name := range unwanted {
		if strings.HasSuffix(name, lastPartSuffix) {
			removeErr := d.root.Remove(filepath.Join(journalDir, name))
			syncErr := syncFile(d.root, journalDir)
			err = errors.Join(err, removeErr, syncErr)
			delete(unwanted, name)
		}
	}
	if err != nil {
		return err
	}
	for name := range unwanted {
		err = errors.Join(err, d.root.Remove(filepath.Join(journalDir, name)))
	}
	return err
}

// eraseJournal durably deletes the disk's copy of the journal, if it has one. It must run on the disk's queue (see
// Disk.enqueue).
//
// The caller must make sure that the disk is not recorded as holding the journal, because a restart relies on every
// such disk to have all entries.
func (d *Disk) eraseJournal() error {
	d.closeLog()
	if _, err := d.root.Stat(journalDir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := d.root.RemoveAll(journalDir); err != nil {
		return d.failUnlessFull(err)
	}
	return d.failUnlessFull(syncFile(d.root, "."))
}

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

// beginCopy plans the next copy of the journal, and begins to erase any old journal on the chosen disk. It returns nil
// if no copy is needed or possible now. leavingID is the id of a disk whose copy does not count, or "".
func (s *Set) beginCopy(ctx context.Context, leavingID string) (*copyJob, error) {
	if err := s.writing.LockContext(ctx); err != nil {
		return nil, err
	}
	defer s.writing.Unlock()

	const minSources = 2 // a second source, even a slow one, makes up for damaged records of the first
	target := s.prepareNextCopy(leavingID)
	sources := s.withoutSlow(s.copies(), minSources)
	// Status shows the journal's size, but must not wait for the lock. This function runs regularly, so it publishes
	// the size.
	s.journalBytes.Store(s.journal.totalSize() + uint64(len(s.journal.tailContent)))
	if target == nil {
		return nil, nil
	}

	job := &copyJob{target: target, sources: sources, fileSizes: maps.Clone(s.journal.fileSizes)}
	// Once the lock is released, replaceCopies may put an urgent copy on the same disk. Queue the erasure now, so that
	// it cannot run after that copy and destroy it.
	target.enqueue(func() { job.eraseErr = target.eraseJournal() })
	return job, nil
}

// runCopy waits for the erasure that beginCopy has queued on the target disk, and then copies the job's files there.
func (s *Set) runCopy(ctx context.Context, job *copyJob) error {
	// A disk runs its queued calls in order, so this call sees the result of the erasure.
	resultOfErasure := func(*Disk) error { return job.eraseErr }
	if err := onAll(ctx, s.opts.timeouts, []*Disk{job.target}, resultOfErasure); err != nil {
		return err
	}
	return s.copyFiles(ctx, job.target, job.sources, job.fileSizes)
}

// commitCopy adds a disk with a fresh copy to the recorded list of disks that hold the journal, and reports whether the
// disk is on that list afterwards.
func (s *Set) commitCopy(ctx context.Context, disk *Disk) (isAdded bool, err error) {
	err = s.change(ctx, func(next *state) {
		if !slices.Contains(next.Journal, disk.ID()) {
			next.Journal = append(next.Journal, disk.ID())
		}
	})
	if err != nil {
		return false, err
	}
	// The update first gives the disk the entries that were appended during the copying. If that fails, the update
	// succeeds without the disk.
	return slices.Contains(s.committed().Journal, disk.ID()), nil
}

// prepareNextCopy chooses the disk for a further copy of the journal. It returns nil if no copy is needed or possible
// now. It also records whether a needed copy fails for lack of space, because the store then restricts writes.
//
// leavingID is the id of a disk that is being removed and does not count, or "". The caller holds s.writing.
func (s *Set) prepareNextCopy(leavingID string) (target *Disk) {
	remaining := s.authority.state.clone()
	remaining.drop(leavingID)
	candidates := s.candidatesForCopy(remaining)
	if len(candidates) > 0 {
		if best := mostFreeSpace(candidates); s.journal.fitsOn(best) {
			target = best
			s.journal.freeSpaceOn(target)     // gives up the older, fallback snapshot if that would not fit too
			delete(s.journal.current, target) // whatever the disk has of the journal will be erased
		}
	}

	lacksSpace := len(candidates) > 0 && target == nil
	isBelowMinimum := len(remaining.Journal) < s.fewestCopies(remaining)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noSpaceForCopy = lacksSpace                 // refuses the writes that make the metadata grow
	s.tooFewCopies = lacksSpace && isBelowMinimum // refuses all writes
	return target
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

// noteDamaged asks for a new base, because a file is damaged in all copies.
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
		return // nothing was appended since the last check, so let the disks sleep
	}
	if !s.areCopiesSynced() {
		return // a repair of the copies is pending anyway
	}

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

// checkFiles is an operation that checks that the disk's copy of the journal still has the named files. It returns
// fs.ErrNotExist if one is missing, or if another program has replaced the open log file. It is much cheaper than
// listJournal.
func (d *Disk) checkFiles(names []string) error {
	d.noteReplacedLog()
	if d.logReplaced {
		d.logReplaced = false // it is reported only once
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

// noteReplacedLog is an operation that sets logReplaced if the path of the open log file now leads to another file.
func (d *Disk) noteReplacedLog() {
	if d.log == nil {
		return
	}
	own, errOwn := d.log.Stat()
	named, errNamed := d.root.Stat(filepath.Join(journalDir, filepath.Base(d.log.Name())))
	bothExist := errOwn == nil && errNamed == nil
	if bothExist && !os.SameFile(own, named) {
		d.logReplaced = true
	}
}
