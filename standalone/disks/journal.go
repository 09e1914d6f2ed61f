package disks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Journal is om's handle to the journal. It implements raftnode.Journal. While too few disks work or have space, its
// methods block. Only one Journal may be in use at a time.
//
// Invariant: Append returns only when every disk that the committed label names for the journal has synced the record.
// A disk that fails to sync the record is first removed from the label, as far as replaceCopies allows that. So each
// disk that the label names has all acknowledged entries.
type Journal struct {
	set *Set
	ctx context.Context
}

// Journal returns a Journal whose calls are cancelled when ctx is done.
func (s *Set) Journal(ctx context.Context) Journal { return Journal{s, ctx} }

// retryPause is the time between two attempts to write the journal while too few disks work.
const retryPause = 500 * time.Millisecond

// entriesOfAStart is how many entries a new om may write into the ballast of a full disk. It serves no reads without
// its first entries. Later entries wait for space.
const entriesOfAStart = 64

// withSyncedCopies runs f with the journal locked, at a time when all its copies on the disks are up to date. So f sees
// only durable entries. If the result is nil, whatever f has written is durable too.
func (j Journal) withSyncedCopies(f func(*journal) error) error {
	if err := j.lockWhenSynced(); err != nil { // locks j.set.writing
		return err
	}
	err := f(&j.set.journal)
	isStillSynced := j.set.areCopiesSynced()
	j.set.writing.Unlock()
	if err != nil || isStillSynced {
		return err
	}

	// A copy has missed a write of f. Wait until that copy has caught up, or the store has stopped counting on it.
	// The lock itself is not needed.
	if err := j.lockWhenSynced(); err != nil {
		return err
	}
	j.set.writing.Unlock()
	return nil
}

// lockWhenSynced waits until every disk that is recorded as holding the journal has an up-to-date copy, and returns
// with Set.writing locked. It fails only if the Journal's context ends, and then does not hold the lock.
func (j Journal) lockWhenSynced() error {
	s := j.set
	for {
		if err := j.ctx.Err(); err != nil {
			return err
		}
		if err := s.writing.LockContext(j.ctx); err != nil {
			return err
		}
		if s.areCopiesSynced() {
			return nil
		}
		if err := s.repairCopies(j.ctx); err == nil && s.areCopiesSynced() {
			return nil
		}

		// Too few disks work or have space. Instead of failing, wait without the lock, so that disks can return.
		s.writing.Unlock()
		ticks.Sleep(j.ctx, retryPause)
	}
}

// repairCopies brings outdated copies of the journal up to date, and drops or replaces those on failed or full disks.
// The caller holds s.writing.
func (s *Set) repairCopies(ctx context.Context) error {
	// Every update of the store's state includes these repairs, so an update that edits nothing is enough.
	var noEdit func(*state)
	return s.settle(ctx, noEdit)
}

// areCopiesSynced reports whether the label is committed, and all copies that it names are current.
func (s *Set) areCopiesSynced() bool {
	return !s.authority.uncommitted && len(s.copies()) == len(s.authority.state.Journal)
}

// copies returns the disks that the label names for the journal, and that work and are current.
func (s *Set) copies() []*Disk { return s.journal.currentOf(s.working(s.authority.state.Journal)) }

// onCopies runs f on the current copies. A copy stays current only if f succeeds on it.
func (s *Set) onCopies(ctx context.Context, copies []*Disk, f func(*Disk) error) {
	clear(s.journal.current)
	operation := func(d *Disk) (struct{}, error) { return struct{}{}, f(d) }
	for _, o := range each(ctx, s.opts.timeouts, hurried, copies, operation) {
		s.journal.current[o.Disk] = o.err == nil
	}
}

// Bounds returns the index of the journal's base (its newest snapshot), and the index of its last entry. It first waits
// until all copies are in sync, so that om never builds on an entry that could still be lost.
//
// om calls Bounds once, when it starts, so the call also tells the journal that a new om has started.
func (j Journal) Bounds() (base, last uint64, err error) {
	err = j.withSyncedCopies(func(files *journal) error {
		base = files.base()
		last = files.lastIndex
		// A new om must append a few entries before it can serve even reads. On a full disk, the entries up to this
		// index may use the emergency reserve.
		files.lastStartupIndex = last + entriesOfAStart
		return nil
	})
	return base, last, err
}

// Append adds a record to all copies of the journal, and returns when the record is durable. last is the index of the
// last log entry in the record. After an error, the record may still become durable later.
//
// baseDue asks om to write a new base: a snapshot of its tables, which supersedes the journal's older files.
func (j Journal) Append(last uint64, record []byte) (baseDue bool, err error) {
	err = j.withSyncedCopies(func(files *journal) error {
		if last <= files.lastIndex {
			return fmt.Errorf("entry %d does not follow entry %d", last, files.lastIndex)
		}
		if isLogFileFull := len(files.tailContent) >= fileBytes; isLogFileFull {
			baseDue = files.rotate()
		}
		if j.set.shouldRequestBaseForDamage() {
			baseDue = true
		}
		// If the write fails on a disk, withSyncedCopies waits until that copy is repaired or dropped.
		j.set.appendToCopies(j.ctx, last, record)
		return nil
	})
	return baseDue, err
}

// shouldRequestBaseForDamage reports whether the next append should ask om for a new base (a snapshot of its tables),
// in order to supersede a file that is damaged in all copies of the journal. The caller holds s.writing.
func (s *Set) shouldRequestBaseForDamage() bool {
	isDamaged := s.damagedAt.Load() > 0
	// The request is not repeated with every append, but only once after each periodic check of the copies. That check
	// sets lastChecked to lastIndex, and the next append advances lastIndex.
	isFirstAppendSinceCheck := s.journal.lastChecked == s.journal.lastIndex
	return isDamaged && isFirstAppendSinceCheck
}

// appendToCopies adds a record that ends with the entry lastIndex to the newest log file, the tail: first in memory,
// and then on all disks with a copy. A copy whose write fails is marked as outdated. The caller holds s.writing.
func (s *Set) appendToCopies(ctx context.Context, lastIndex uint64, record []byte) {
	files := &s.journal
	name := files.tail
	offset := len(files.tailContent)
	files.tailContent = appendRecord(files.tailContent, name, lastIndex, record)
	files.lastIndex = lastIndex
	encoded := files.tailContent[offset:]

	// The ballast is a file that reserves space for emergencies on a full disk. The first entries of a new om may use
	// that space, because om serves no reads without them.
	mayUseBallast := lastIndex <= files.lastStartupIndex
	copies := s.copies()
	timings := s.beginAppends(copies) // they reveal a disk that is much slower than the others
	s.onCopies(ctx, copies, func(disk *Disk) (err error) {
		defer func() { timings[disk].End(len(encoded), err == nil) }()
		write := func() error { return disk.appendLog(name, encoded, offset) }
		if mayUseBallast {
			return disk.failUnlessFull(ballast.Retry(filepath.Join(disk.Path, journalDir), write))
		}
		return disk.failUnlessFull(write())
	})
}

// rotate finishes the newest log file, the tail, and begins a new one in memory. It reports whether the log has grown
// enough to ask om for a new base: a snapshot of om's tables, which supersedes the log so far.
func (j *journal) rotate() (baseDue bool) {
	j.fileSizes[j.tail] = int64(len(j.tailContent))
	j.tail = logName(j.lastIndex + 1)
	j.tailContent = nil

	// A larger base costs more to write, so the threshold is a fixed fraction of its size, with a minimum.
	baseBytes, logBytes := j.sizes()
	threshold := max(minLog, baseBytes/logShare)
	growthSinceLastRequest := logBytes - j.logBytesAtRequest
	if growthSinceLastRequest < threshold {
		return false
	}
	j.logBytesAtRequest = logBytes // if om writes no base, ask again only after as much further growth
	return true
}

// appendLog durably writes a record at an offset of the named log file. The record at offset 0 creates the file. The
// file stays open in d.log between calls, so appendLog must run on the disk's queue (see Disk.enqueue).
func (d *Disk) appendLog(name string, record []byte, offset int) (err error) {
	if offset == 0 {
		// If another program has replaced the previous log file, the appends to it were lost. Only a comparison with
		// the open file can show that, so check before closing it.
		d.noteReplacedLog()
		d.closeLog()
		// The file gets its full size at once, so that later syncs need not update the file system's metadata.
		return d.store(name, padded(record))
	}
	if d.log == nil {
		path := filepath.Join(journalDir, name)
		if d.log, err = d.root.OpenFile(path, os.O_WRONLY|syscall.O_DSYNC, 0); err != nil {
			return err
		}
	}
	if _, err = d.log.WriteAt(record, int64(offset)); err != nil {
		return err
	}
	if runtime.GOOS == "linux" {
		return nil // O_DSYNC has made the write durable
	}
	return d.log.Sync() // on macOS, O_DSYNC does not flush the disk's cache
}

// store is an operation that writes a whole file of the journal.
func (d *Disk) store(name string, content []byte) error {
	if d.full.Load() {
		return syscall.ENOSPC
	}
	ballast.KeepIn(d.root)
	return replaceFile(d.root, filepath.Join(journalDir, name), content)
}

func (d *Disk) closeLog() {
	if d.log != nil {
		_ = d.log.Close() // every write was synced
		d.log = nil
	}
}

// Records implements raftnode.Journal.
func (j Journal) Records(index uint64) ([][]byte, error) {
	m, err := j.read(func(files *journal) string { return files.logWith(index) })
	return m.payloads, err
}

// BasePart returns part n of a base, a snapshot of om's tables that is stored as one file per part. It reads the newest
// base or, if previous is set, the one before. The result is empty after the last part.
func (j Journal) BasePart(previous bool, n int) ([]byte, error) {
	// The bases can change at any time, so read calls this function with the journal locked.
	chooseFile := func(files *journal) string {
		if previous {
			return files.fileOfPart(files.previousBase(), n)
		}
		return files.fileOfPart(files.base(), n)
	}
	file, err := j.read(chooseFile)
	return slices.Concat(file.payloads...), err // the data, without the headers of the file's records
}

// fileOfPart returns the name of the file with part n of the snapshot at baseIndex, or "" if there is no such part.
func (j *journal) fileOfPart(baseIndex uint64, n int) string {
	name := partName(baseIndex, n)
	if j.fileSizes[name] > 0 {
		return name
	}
	if j.fileSizes[name+lastPartSuffix] > 0 { // the name of the last part has a suffix
		return name + lastPartSuffix
	}
	return ""
}

// read returns the records in a file of the journal. chooseFile runs with the journal locked, and returns the name of
// the file. The result is empty if there is no such file.
func (j Journal) read(chooseFile func(*journal) string) (merged, error) {
	source, err := j.locate(chooseFile)
	if err != nil || source.isInMemory {
		return source.records, err
	}
	if source.size == 0 { // there is no such file
		return merged{}, nil
	}

	// The disks are read without the lock, so that appends can continue. Meanwhile, a new snapshot may supersede the
	// file and delete it, which is not an error.
	file, err := j.set.loadAndRepair(j.ctx, source.disks, source.name, source.size)
	if err != nil && j.set.isAnyFileObsolete(j.ctx, source.name) {
		return merged{}, nil
	}
	return file, err
}

// fileSource says where the content of a journal file is.
type fileSource struct {
	name string

	isInMemory bool   // true for the newest log file
	records    merged // the content, if the file is in memory

	size  int64   // of any other file; 0 if the journal has no such file
	disks []*Disk // the disks that have a copy
}

// locate returns where to read the journal file whose name chooseFile returns. It waits until all copies of the journal
// are in sync, so that the reader sees only durable entries.
func (j Journal) locate(chooseFile func(*journal) string) (source fileSource, err error) {
	err = j.withSyncedCopies(func(files *journal) error {
		name := chooseFile(files)
		source = fileSource{name: name, size: files.fileSizes[name], disks: j.set.copies()}
		if name == files.tail { // the newest log file
			source.isInMemory = true
			// With a single copy, merge only parses the records. The copy in memory has no damage to report.
			source.records, _ = merge(name, [][]byte{files.tailContent})
		}
		return nil
	})
	return source, err
}

// isAnyFileObsolete reports whether any of the files is no longer part of the journal. Files are read without holding
// Set.writing, so a new base may delete a file during a read. That must not be mistaken for damage.
func (s *Set) isAnyFileObsolete(ctx context.Context, names ...string) bool {
	if s.writing.LockContext(ctx) != nil {
		return false
	}
	defer s.writing.Unlock()
	return slices.ContainsFunc(names, func(name string) bool {
		_, has := s.journal.fileSizes[name]
		return !has
	})
}

// errNoSpaceForBase means that a new base does not fit beside the old one.
var errNoSpaceForBase = errors.New("a disk with the metadata has no space for a second copy of it")

// AddBasePart implements raftnode.Journal.
func (j Journal) AddBasePart(index uint64, n int, part []byte, last bool) error {
	return j.withSyncedCopies(func(*journal) error { return j.set.addBasePart(j.ctx, index, n, part, last) })
}

// addBasePart writes part n of a new base to all copies of the journal. A base is a snapshot of om's tables as of the
// log entry at index. The last part completes the base, which then supersedes older files.
func (s *Set) addBasePart(ctx context.Context, index uint64, n int, part []byte, isLast bool) error {
	if n == 0 {
		if err := s.prepareForBase(index); err != nil {
			return err
		}
	}
	name := partName(index, n)
	if isLast {
		name += lastPartSuffix
	}
	content := appendRecord(nil, name, index, part)

	// Every disk that is recorded as holding the journal must get the part. Otherwise a disk could return with a gap
	// in its copy, and be trusted as complete.
	copies := s.copies()
	if len(copies) < len(s.authority.state.Journal) {
		return errors.New("a disk with the metadata has just dropped out")
	}
	write := func(disk *Disk) error { return disk.failUnlessFull(disk.store(name, content)) }
	if err := onAll(ctx, s.opts.timeouts, copies, write); err != nil {
		s.discardUnneededFiles() // the parts written so far
		return err
	}
	s.journal.fileSizes[name] = int64(len(content))

	if isLast {
		s.finishBase(index)
	}
	return nil
}

// prepareForBase checks that a new base (a snapshot of om's tables) at index can be written: it must be newer than the
// current base, and fit on the disks.
func (s *Set) prepareForBase(index uint64) error {
	if current := s.journal.base(); index <= current {
		return fmt.Errorf("there is a base at entry %d already", current)
	}
	s.journal.trim() // forgets the parts of an unfinished earlier attempt
	if s.hasSpaceForBase() {
		return nil
	}

	// The base before the current one is only a fallback. Give it up, so that om's next attempt may find space.
	s.journal.dropPrevious()
	s.deleteObsoleteFiles(s.copies())
	return errNoSpaceForBase
}

// discardUnneededFiles drops unfinished snapshots and superseded files: first from the journal's list of files, and
// then, in the background, from the disks.
func (s *Set) discardUnneededFiles() {
	s.journal.trim()
	s.deleteObsoleteFiles(s.copies())
}

// finishBase is called when all parts of the base at index, a new snapshot of om's tables, are on the disks. It resets
// the triggers for the next base, and deletes the files that this one supersedes.
func (s *Set) finishBase(index uint64) {
	// The previous base and its log are normally kept as a fallback. They are given up if they are damaged, or if the
	// next base will need their space.
	isDamaged := s.damagedAt.Load() > 0
	if isDamaged || !s.hasSpaceForBase() {
		s.journal.dropPrevious()
	}

	// One trigger is the growth of the log, which is measured from this base on.
	s.journal.logBytesAtRequest = 0
	// The other trigger is damage. damagedAt is the log index at which it was discovered. Only a later base repairs the
	// damage, because an earlier one may itself have lost parts.
	if index > s.damagedAt.Load() {
		s.damagedAt.Store(0)
	}

	s.discardUnneededFiles()
}

// spareBytes is the space that stays free for the log when a copy of the journal or a base is written.
const spareBytes = 4 << 20

// hasSpaceForBase reports whether a new base fits on all disks with a copy.
func (s *Set) hasSpaceForBase() bool {
	return !slices.ContainsFunc(s.copies(), func(d *Disk) bool { return !s.journal.fitsOn(d) })
}

// fitsOn reports whether a disk has space for a copy of the journal without the previous base.
func (j *journal) fitsOn(d *Disk) bool {
	base, log := j.sizes()
	_, free := d.Space()
	return free >= uint64(base+log)+spareBytes
}

// freeSpaceOn drops the previous base if the whole journal does not fit on a disk. An additional copy of the journal is
// worth more than the previous base.
func (j *journal) freeSpaceOn(d *Disk) {
	if _, free := d.Space(); free < spareBytes+j.totalSize() {
		j.dropPrevious()
	}
}

// totalSize returns the bytes of one copy of the journal, without the file that is being written.
func (j *journal) totalSize() (bytes uint64) {
	for _, size := range j.fileSizes {
		bytes += uint64(size)
	}
	return bytes
}
