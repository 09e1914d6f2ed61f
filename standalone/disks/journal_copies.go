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

// listJournal is an operation that returns the sizes of the files in a copy.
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
	all = each(ctx, s.o.patience, unhurried, disks, func(d *Disk) ([]byte, error) {
		return uncached.ReadFileIn(d.root, filepath.Join(journalDir, name))
	})
	var copies [][]byte
	for _, o := range all {
		copies = append(copies, o.value)
	}
	m, bad = merge(name, copies)
	return all, m, bad
}

// openJournal determines the contents of the journal at startup. The copies may differ in a final write that was never
// acknowledged. That write is kept if any copy has it.
func (s *Set) openJournal(ctx context.Context, copies []*Disk) error {
	files, unequal := s.listCopies(ctx, copies)
	names := slices.Sorted(maps.Keys(files)) // the bases come first, and the newest log file last
	if len(names) == 0 || !isLog(names[len(names)-1]) {
		return errNoJournal
	}
	// Where the copies of a finished file differ in size, its records show the true size.
	for i, name := range names[:len(names)-1] {
		if !unequal[name] {
			continue
		}
		_, file, _ := s.readCopies(ctx, copies, name)
		if file.complete(name, names[i+1]) {
			files[name] = int64(len(file.content)) // the rest of a longer copy is garbage
		}
	}
	tail := names[len(names)-1]
	reads, tailFile, damaged := s.readCopies(ctx, copies, tail)
	if !slices.ContainsFunc(reads, func(o outcome[[]byte]) bool { return o.err == nil }) {
		return errors.Join(errNoJournal, reads[0].err)
	}
	delete(files, tail)
	first, _ := indexOf(tail)
	// A tail without records ends just before the first index, which is in its name.
	lastIndex := max(tailFile.lastIndex, first-1)
	s.journal = journal{fileSizes: files, tail: tail, tailContent: tailFile.content, lastIndex: lastIndex,
		current: map[*Disk]bool{}}
	s.journal.forgetBrokenBases()
	s.journal.trim()
	hasGapAfterBase := s.journal.logWith(s.journal.base()+1) == ""
	if damaged || hasGapAfterBase {
		return fmt.Errorf("the log %w", errDamaged)
	}
	return nil
}

// listCopies returns the largest size that each journal file has in any copy, and the files whose sizes differ.
func (s *Set) listCopies(ctx context.Context, copies []*Disk) (sizes map[string]int64, unequal map[string]bool) {
	sizes = map[string]int64{}
	unequal = map[string]bool{}
	for _, listing := range each(ctx, s.o.patience, unhurried, copies, (*Disk).listJournal) {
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

// load reads a journal file other than the tail from all sources, and rewrites any copy that is damaged.
func (s *Set) load(ctx context.Context, sources []*Disk, name string, size int64) (merged, error) {
	copies, file, _ := s.readCopies(ctx, sources, name)
	if int64(len(file.content)) != size {
		anyDiskWorks := slices.ContainsFunc(copies, func(o outcome[[]byte]) bool { return o.Trouble() == nil })
		if !anyDiskWorks || ctx.Err() != nil { // the read has failed, but the file may be intact
			return file, errNoJournal
		}
		return file, fmt.Errorf("%s %w", name, errDamaged)
	}
	for _, o := range copies {
		if !bytes.Equal(o.value, file.content) && o.isConclusive(ctx) {
			err := s.put(ctx, o.Disk, name, file.content)
			file.repairs = append(file.repairs, outcome[string]{o.Disk, filepath.Join(journalDir, name), err})
			s.o.Log.Warn().AnErr("error", err).Str("folder", o.Path).Str("file", name).
				Msg("a copy of the metadata was incomplete or damaged, and is taken from the other disks")
		}
	}
	return file, nil
}

func (s *Set) put(ctx context.Context, d *Disk, name string, content []byte) error {
	return onAll(ctx, s.o.patience, []*Disk{d}, func(d *Disk) error {
		return d.failUnlessFull(d.store(name, content))
	})
}

// copyFiles copies to a disk each file that is missing there or has the wrong size.
func (s *Set) copyFiles(ctx context.Context, to *Disk, sources []*Disk, files map[string]int64) error {
	listed := each(ctx, s.o.patience, unhurried, []*Disk{to}, func(d *Disk) (map[string]int64, error) {
		sizes, err := d.listJournal()
		// A failed listing takes the disk out of use, like a failed write. A disk that stays in use without a complete
		// copy would be taken for full.
		return sizes, d.failUnlessFull(err)
	})[0]
	if listed.err != nil {
		return listed.err
	}
	for name, size := range files {
		if listed.value[name] == size {
			continue
		}
		sources = slices.DeleteFunc(slices.Clone(sources), func(d *Disk) bool { return d.Trouble() != nil })
		m, err := s.load(ctx, sources, name, size)
		if err != nil {
			return err
		}
		if err := s.put(ctx, to, name, m.content); err != nil {
			return err
		}
	}
	return nil
}

// completeCopies brings the copies on the disks up to date, and returns the disks on which it has succeeded. The copies
// must not contain files of any other journal. The caller holds s.writing.
func (s *Set) completeCopies(ctx context.Context, disks []*Disk) []*Disk {
	j := &s.journal
	var lackingTail []*Disk
	for _, d := range disks {
		if j.current[d] {
			continue
		}
		// First copy the finished files. The newest log file, the tail, follows below from memory.
		err := s.copyFiles(ctx, d, s.working(s.auth.state.Journal), j.fileSizes)
		// If a file is damaged in all copies, a disk that already holds the journal is no worse than the others, and
		// keeps its copy. Noting the damage asks om for a new base, which repairs it.
		if errors.Is(err, errDamaged) && slices.Contains(s.auth.state.Journal, d.ID()) {
			s.damagedAt.Store(j.lastIndex)
			err = nil
		}
		if err == nil {
			lackingTail = append(lackingTail, d)
		}
	}
	if len(lackingTail) == 0 {
		return j.currentOf(disks)
	}
	// An operation that hangs outlives the lock, so it gets its own copy of the name and the content.
	tail := j.tail
	content := padded(j.tailContent)
	storeTail := func(d *Disk) (struct{}, error) { return struct{}{}, d.storeTail(tail, content) }
	for _, o := range each(ctx, s.o.patience, unhurried, lackingTail, storeTail) {
		j.current[o.Disk] = o.err == nil
		if o.err == nil {
			s.prune([]*Disk{o.Disk})
		}
	}
	return j.currentOf(disks)
}

// storeTail is an operation that writes the newest log file anew. It does so even if the file looks right, because a
// failed sync may have left the right bytes only in the cache.
func (d *Disk) storeTail(name string, content []byte) error {
	d.closeLog()
	err := d.store(name, content)
	if isFull(err) { // a second file does not fit, but the old one will do if the disk itself has the right bytes
		path := filepath.Join(journalDir, name)
		if stored, _ := uncached.ReadFileIn(d.root, path); bytes.Equal(stored, content) {
			err = syncFile(d.root, path)
		}
	}
	return d.failUnlessFull(err)
}

func (j *journal) currentOf(disks []*Disk) []*Disk {
	return slices.DeleteFunc(slices.Clone(disks), func(d *Disk) bool { return !j.current[d] })
}

// prune deletes, in the background, the files that are no longer part of the journal. The caller holds s.writing.
func (s *Set) prune(disks []*Disk) {
	keep := s.journal.names()
	for _, d := range disks {
		d.enqueue(func() { _ = d.keepOnly(keep) }) // what is left now is deleted the next time
	}
}

// keepOnly is an operation that deletes all files of a copy except those in keep. The last part of a base marks the
// base as complete, so that part is durably deleted before any other.
func (d *Disk) keepOnly(keep []string) error {
	unwanted, err := d.listJournal()
	if err != nil {
		return err
	}
	for _, name := range keep {
		delete(unwanted, name)
	}
	for name := range unwanted {
		if strings.HasSuffix(name, lastPart) {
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

// eraseJournal is an operation that deletes the disk's copy of the journal. No committed label may name that copy.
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

// addCopies copies the journal to more disks until there are enough copies. leaving is the id of a disk whose copy does
// not count, or "". Appends continue during the copying.
func (s *Set) addCopies(ctx context.Context, leaving string) error {
	if s.o.Role != nil { // a machine of a cluster has no journal
		return nil
	}
	if err := s.copying.LockContext(ctx); err != nil {
		return err
	}
	defer s.copying.Unlock()
	for {
		if err := s.writing.LockContext(ctx); err != nil {
			return err
		}
		to := s.prepareNextCopy(leaving)
		sources := s.withoutSlow(s.copies(), 2) // a second source makes up for damaged records of the first
		files := maps.Clone(s.journal.fileSizes)
		s.journalBytes.Store(s.journal.totalSize() + uint64(len(s.journal.tailContent)))
		if to == nil {
			s.writing.Unlock()
			return nil
		}
		var eraseErr error
		// Queue the erasure of any old copy under the lock. Later, it could destroy a copy that replaceCopies has made
		// on the same disk.
		to.enqueue(func() { eraseErr = to.eraseJournal() })
		s.writing.Unlock()
		// The operations of a disk run in order, so this waits for the erasure.
		if err := onAll(ctx, s.o.patience, []*Disk{to}, func(*Disk) error { return eraseErr }); err != nil {
			return err
		}
		err := s.copyFiles(ctx, to, sources, files)
		if errors.Is(err, errDamaged) && s.isAnyFileObsolete(ctx, slices.Collect(maps.Keys(files))...) {
			continue // no damage: a new base has deleted files during the copying
		}
		if err != nil {
			return err
		}
		// The change also copies what was appended in the meantime, and leaves the disk out if that fails.
		err = s.change(ctx, func(next *state) {
			if !slices.Contains(next.Journal, to.ID()) {
				next.Journal = append(next.Journal, to.ID())
			}
		})
		if err != nil || !slices.Contains(s.committed().Journal, to.ID()) {
			return err
		}
	}
}

// prepareNextCopy chooses the disk for a further copy of the journal, and prepares the journal for that copy. It
// returns nil if no copy is needed or possible now. leaving is the id of a disk whose copy does not count, or "".
// prepareNextCopy also records a lack of space, because the store then refuses changes. The caller holds s.writing.
func (s *Set) prepareNextCopy(leaving string) (to *Disk) {
	now := s.auth.state.clone()
	now.drop(leaving)
	candidates := s.candidatesForCopy(now)
	if len(candidates) > 0 {
		if best := mostFreeSpace(candidates); s.journal.fitsOn(best) {
			to = best
			s.journal.freeSpaceOn(to)     // drops the previous base if that would not fit too
			delete(s.journal.current, to) // whatever the disk has of the journal will be erased
		}
	}
	hasTooFewCopies := len(now.Journal) < s.fewestCopies(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noSpaceForCopy = to == nil && len(candidates) > 0
	s.tooFewCopies = s.noSpaceForCopy && hasTooFewCopies
	return to
}

// candidatesForCopy returns the spare disks of which one should get a copy of the journal, if a copy is needed. Only a
// quick disk can relieve a slow one, but any disk is better than a missing copy. There are no candidates while the
// existing copies or the labels are not up to date.
func (s *Set) candidatesForCopy(now state) (candidates []*Disk) {
	wanted := wantedCopies(len(now.Members), s.o.Parity)
	if s.isDurable() && len(s.quick(s.working(now.Journal))) < wanted {
		candidates = s.quickSpares(now)
	}
	lacksCopy := s.isDurable() && len(now.Journal) < wanted
	if lacksCopy && len(candidates) == 0 {
		return s.spares(now)
	}
	return candidates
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

// keepCopies replaces lost copies of the journal, and scrubs them, until ctx ends.
func (s *Set) keepCopies(ctx context.Context) {
	nextScrub := time.Now().Add(firstScrub)
	backoff := ticks.Backoff{First: tendInterval, Longest: shortestPause}
	for ticks.Sleep(ctx, backoff.Next()) {
		// Copying comes first, because it relieves a slow disk, and every call here may have to wait for that disk.
		err := s.addCopies(ctx, "")
		s.restoreDeletedFiles(ctx)
		if err == nil && time.Now().After(nextScrub) {
			nextScrub = time.Now().Add(scrubInterval)
			_, err = s.Journal(ctx).Scrub() // it logs the damage
		}
		if err == nil || ctx.Err() != nil {
			backoff.Reset()
			continue
		}
		s.o.Log.Error().Err(err).Msg("could not copy the metadata, will retry")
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

// restoreDeletedFiles completes the copies in which another program has deleted or replaced files. Append does not
// notice that, because its file stays open. restoreDeletedFiles accesses the disks only if an entry was appended since
// its last check.
func (s *Set) restoreDeletedFiles(ctx context.Context) {
	if s.writing.LockContext(ctx) != nil {
		return
	}
	defer s.writing.Unlock()
	// Skip the check if no entry is new, or while the labels or the copies are being brought up to date anyway.
	if s.journal.lastChecked == s.journal.lastIndex || !s.isDurable() {
		return
	}
	var mustRepeat atomic.Bool
	names := s.journal.names()
	s.onCopies(ctx, s.copies(), func(d *Disk) error {
		err := d.checkFiles(names)
		lacksDescriptors := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
		if lacksDescriptors || errors.Is(err, syscall.ENOMEM) {
			mustRepeat.Store(true) // that says nothing about the disk
			return nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return d.failUnlessFull(err)
		}
		s.o.Log.Warn().Err(err).Str("folder", d.Path).
			Msg("files of the metadata were deleted or replaced, and are written again")
		return err // the copy is no longer current, so settle completes it
	})
	if !mustRepeat.Load() {
		s.journal.lastChecked = s.journal.lastIndex
	}
	if !s.isDurable() {
		_ = s.settle(ctx, nil) // tend tries again, and keeps the error
	}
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
