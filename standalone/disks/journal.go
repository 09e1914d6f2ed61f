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

// durably runs f under the journal's lock. Before f, it waits until all copies of the journal are up to date. If f
// succeeds, it waits for that again, so the writes of f are durable when it returns nil.
func (j Journal) durably(f func(*journal) error) error {
	if err := j.lockDurable(); err != nil {
		return err
	}
	err := f(&j.set.journal)
	durable := j.set.isDurable()
	j.set.writing.Unlock()
	if err != nil || durable {
		return err
	}
	// A copy has failed during f. Wait until that copy has been completed, or has left the label.
	if err = j.lockDurable(); err == nil {
		j.set.writing.Unlock()
	}
	return err
}

// lockDurable waits until all copies that the label names are current, and returns with Set.writing
// locked unless it fails.
func (j Journal) lockDurable() error {
	s := j.set
	for {
		if err := j.ctx.Err(); err != nil {
			return err
		}
		if err := s.writing.LockContext(j.ctx); err != nil {
			return err
		}
		if s.isDurable() {
			return nil
		}
		if err := s.settle(j.ctx, nil); err == nil && s.isDurable() {
			return nil
		}
		s.writing.Unlock()
		ticks.Sleep(j.ctx, retryPause)
	}
}

// isDurable reports whether the label is committed, and all copies that it names are current.
func (s *Set) isDurable() bool {
	return !s.auth.uncommitted && len(s.copies()) == len(s.auth.state.Journal)
}

// copies returns the disks that the label names for the journal, and that work and are current.
func (s *Set) copies() []*Disk { return s.journal.currentOf(s.working(s.auth.state.Journal)) }

// onCopies runs f on the current copies. A copy stays current only if f succeeds on it.
func (s *Set) onCopies(ctx context.Context, copies []*Disk, f func(*Disk) error) {
	clear(s.journal.current)
	operation := func(d *Disk) (struct{}, error) { return struct{}{}, f(d) }
	for _, o := range each(ctx, s.o.patience, hurried, copies, operation) {
		s.journal.current[o.Disk] = o.err == nil
	}
}

// Bounds implements raftnode.Journal.
func (j Journal) Bounds() (base, last uint64, err error) {
	err = j.durably(func(files *journal) error {
		base = files.base()
		last = files.lastIndex
		files.lastStartupIndex = last + entriesOfAStart
		return nil
	})
	return base, last, err
}

// Append writes a record with the entries up to the index last to all copies, and returns when it is durable. baseDue
// asks om for a new base. After an error, the record may still become durable later.
func (j Journal) Append(last uint64, record []byte) (baseDue bool, err error) {
	err = j.durably(func(files *journal) error {
		if last <= files.lastIndex {
			return fmt.Errorf("entry %d does not follow entry %d", last, files.lastIndex)
		}
		if len(files.tailContent) >= fileBytes {
			baseDue = files.rotate()
		}
		// A new base replaces a file that is damaged in all copies. Ask for it only with the first append after each
		// periodic check of the copies, and not with every append.
		if j.set.damagedAt.Load() > 0 && files.lastChecked == files.lastIndex {
			baseDue = true
		}
		name := files.tail
		offset := len(files.tailContent)
		files.tailContent = appendRecord(files.tailContent, name, last, record)
		files.lastIndex = last
		added := files.tailContent[offset:]
		// A new om serves no reads without its first entries, so these may use the space set aside for a full disk.
		mayUseBallast := last <= files.lastStartupIndex
		copies := j.set.copies()
		calls := j.set.beginAppends(copies) // measures the writes, to find a slow disk
		// A failed write is no error here. durably waits until that copy is repaired or has left the labels.
		j.set.onCopies(j.ctx, copies, func(d *Disk) (err error) {
			defer func() { calls[d].End(len(added), err == nil) }()
			write := func() error { return d.appendLog(name, added, offset) }
			if mayUseBallast {
				return d.failUnlessFull(ballast.Retry(filepath.Join(d.Path, journalDir), write))
			}
			return d.failUnlessFull(write())
		})
		return nil
	})
	return baseDue, err
}

// rotate begins a new log file, and reports whether the log has grown enough to ask om for a new base.
func (j *journal) rotate() (baseDue bool) {
	j.fileSizes[j.tail] = int64(len(j.tailContent))
	j.tail = logName(j.lastIndex + 1)
	j.tailContent = nil
	baseBytes, logBytes := j.sizes()
	growth := logBytes - j.logBytesAtRequest
	// The threshold grows with the base, because a larger base costs more to write.
	if growth < max(minLog, baseBytes/logShare) {
		return false
	}
	j.logBytesAtRequest = logBytes
	return true
}

// appendLog is an operation that writes a record to a log file, which it creates for the first record.
func (d *Disk) appendLog(name string, record []byte, offset int) (err error) {
	if offset == 0 {
		// This is the last chance to notice that another program has replaced the previous file.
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

// BasePart returns part n of the newest base, or of the previous base. The result is empty after the last part.
func (j Journal) BasePart(previous bool, n int) ([]byte, error) {
	m, err := j.read(func(files *journal) string {
		base := files.base()
		if previous {
			base = files.previousBase()
		}
		// The name of the last part has a suffix, and the caller does not know which part is the last.
		for _, name := range []string{partName(base, n), partName(base, n) + lastPart} {
			if files.fileSizes[name] > 0 {
				return name
			}
		}
		return ""
	})
	return slices.Concat(m.payloads...), err
}

// read returns a file of the journal, merged from its copies, and repairs damaged copies. chooseFile runs under the
// journal's lock, and returns the file's name. The result is empty if there is no such file.
func (j Journal) read(chooseFile func(*journal) string) (m merged, err error) {
	var name string
	var sizeToLoad int64
	var sources []*Disk
	err = j.durably(func(files *journal) error {
		name = chooseFile(files)
		if name == files.tail { // the newest log file is in memory
			m, _ = merge(name, [][]byte{files.tailContent})
		}
		sizeToLoad = files.fileSizes[name] // 0 for the tail and for an unknown name, so no disk is read
		sources = j.set.copies()
		return nil
	})
	if err != nil || sizeToLoad == 0 {
		return m, err
	}
	m, err = j.set.load(j.ctx, sources, name, sizeToLoad)
	if err != nil && j.set.isAnyFileObsolete(j.ctx, name) { // a new base has deleted the file during the read
		return merged{}, nil
	}
	return m, err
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
	return j.durably(func(*journal) error { return j.set.addBasePart(j.ctx, index, n, part, last) })
}

// addBasePart writes part n of the base at an index to all copies. The last part completes the base.
func (s *Set) addBasePart(ctx context.Context, index uint64, n int, part []byte, isLast bool) error {
	files := &s.journal
	name := partName(index, n)
	if isLast {
		name += lastPart
	}
	if n == 0 {
		if index <= files.base() {
			return fmt.Errorf("there is a base at entry %d already", files.base())
		}
		files.trim() // drop the leftovers of an earlier attempt
		if !s.hasSpaceForBase() {
			files.dropPrevious() // deleting the previous base frees space for the next attempt
			s.prune(s.copies())
			return errNoSpaceForBase
		}
	}
	content := appendRecord(nil, name, index, part)
	copies := s.copies()
	// The labels still name a disk that would miss this part. If it returned, its copy would pass for complete.
	if len(copies) < len(s.auth.state.Journal) {
		return errors.New("a disk with the metadata has just dropped out")
	}
	err := onAll(ctx, s.o.patience, copies, func(d *Disk) error {
		return d.failUnlessFull(d.store(name, content))
	})
	if err == nil {
		files.fileSizes[name] = int64(len(content))
	}
	if err == nil && isLast {
		s.noteCompleteBase(index)
	}
	if err != nil || isLast { // delete the parts of the failed base, or the files that the complete one replaces
		files.trim()
		s.prune(s.copies())
	}
	return err
}

// noteCompleteBase resets the two reasons to ask om for a base, growth and damage, once the base at index is complete.
// The caller has not trimmed the journal yet.
func (s *Set) noteCompleteBase(index uint64) {
	isDamaged := s.damagedAt.Load() > 0
	if isDamaged || !s.hasSpaceForBase() { // the previous base is of no use, or the next base needs its space
		s.journal.dropPrevious()
	}
	s.journal.logBytesAtRequest = 0
	// Only a base from after the discovery of the damage repairs it. An earlier one may itself have lost parts.
	if index > s.damagedAt.Load() {
		s.damagedAt.Store(0)
	}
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
