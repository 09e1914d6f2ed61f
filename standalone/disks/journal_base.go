// This file writes a new base, a snapshot of om's tables, to the journal, and checks that there is space.

package disks

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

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
	if len(copies) < len(s.consensus.state.Journal) {
		return errors.New("a disk with the metadata has just dropped out")
	}
	write := func(disk *Disk) error { return disk.failUnlessFull(disk.store(name, content)) }
	if err := onAll(ctx, s.opts.timeouts, copies, write); err != nil {
		s.discardUnneededFiles() // the parts written so far
		return err
	}
	s.journal.finishedSizes[name] = int64(len(content))

	if isLast {
		s.finishBase(index)
	}
	return nil
}

// prepareForBase readies the journal for a new base, a snapshot of om's tables as of the log entry at index. It fails
// if the base would not be newer than the current one, or would not fit on the disks. In the latter case, it also
// begins to free space for om's next attempt.
func (s *Set) prepareForBase(index uint64) error {
	if current := s.journal.base(); index <= current {
		return fmt.Errorf("there is a base at entry %d already", current)
	}
	s.journal.trim() // forgets the parts of an unfinished earlier attempt
	if s.hasSpaceForBase() {
		return nil
	}

	// The base before the current one is only a fallback, so give it up. Its files are deleted in the background, which
	// is too late for this attempt.
	s.journal.dropFallbackBase()
	s.deleteObsoleteFiles(s.copies())
	return errNoSpaceForBase
}

// discardUnneededFiles drops unfinished snapshots and superseded files: first from the journal's list of files, and
// then, in the background, from the disks.
func (s *Set) discardUnneededFiles() {
	s.journal.trim()
	s.deleteObsoleteFiles(s.copies())
}

// finishBase cleans up after a new base, a snapshot of om's tables as of the log entry at index, has been written in
// full. The journal asks om for a base when it is damaged, or when its log has grown long. finishBase resets both
// triggers, and deletes the files that the base supersedes.
func (s *Set) finishBase(index uint64) {
	// The previous base and its log are normally kept as a fallback. They are given up if they are damaged, or if the
	// next base will need their space.
	damageFoundAt := s.damagedAt.Load() // a log index, or 0 if no damage is known
	if damageFoundAt > 0 || !s.hasSpaceForBase() {
		s.journal.dropFallbackBase()
	}

	// If this base was begun before the damage was found, its own files may be among the damaged ones. Only a base that
	// was begun afterwards makes the journal whole again.
	if index > damageFoundAt {
		s.damagedAt.Store(0)
	}

	s.journal.logBytesAtRequest = 0 // the log's growth is measured from zero again
	s.discardUnneededFiles()
}

// spareBytes is the space that stays free for the log when a copy of the journal or a base is written.
const spareBytes = 4 << 20

// hasSpaceForBase reports whether a new base (a snapshot of om's tables) fits on all disks that hold the journal. Its
// size is estimated as that of the current base plus the log, which is what fitsOn tests.
func (s *Set) hasSpaceForBase() bool {
	return !slices.ContainsFunc(s.copies(), func(d *Disk) bool { return !s.journal.fitsOn(d) })
}

// fitsOn reports whether a disk has space for a copy of the journal without the previous base.
func (j *journal) fitsOn(d *Disk) bool {
	base, log := j.sizes()
	_, free := d.Space()
	return free >= uint64(base+log)+spareBytes
}

// shrinkToFit gives up the older of the journal's two snapshots, if the whole journal would not fit on the target disk.
// That snapshot is only a fallback, and worth less than a further copy of the journal.
func (j *journal) shrinkToFit(target *Disk) {
	if _, free := target.Space(); free < spareBytes+j.totalSize() {
		j.dropFallbackBase()
	}
}

// totalSize returns the bytes of one copy of the journal, without the file that is being written.
func (j *journal) totalSize() (bytes uint64) {
	for _, size := range j.finishedSizes {
		bytes += uint64(size)
	}
	return bytes
}
