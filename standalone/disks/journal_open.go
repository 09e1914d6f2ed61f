// This file opens the journal at startup, from copies that may differ.

package disks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// openJournal sets up s.journal at startup from the copies on the given disks. A journal consists of snapshots of om's
// tables, called bases, and of log files. Only the newest log file, called the tail, is loaded into memory.
func (s *Set) openJournal(ctx context.Context, copies []*Disk) error {
	finishedSizes, tailName, err := s.findJournalFiles(ctx, copies)
	if err != nil {
		return err
	}
	tail, isTailDamaged, err := s.readTail(ctx, copies, tailName)
	if err != nil {
		return err
	}
	firstIndexOfTail, _ := indexOf(tailName) // findJournalFiles returns only valid names
	s.journal = journal{
		finishedSizes: finishedSizes,
		tail:          tailName,
		tailContent:   tail.content,
		lastIndex:     max(tail.lastIndex, firstIndexOfTail-1), // the tail may have no entries yet
		upToDate:      map[*Disk]bool{},
	}

	// A crash may have left incomplete bases and superseded files, which must not count as part of the journal.
	s.journal.forgetBrokenBases()
	s.journal.trim()

	// om needs the newest base, and every entry after it.
	if isTailDamaged || !s.journal.logContinuesFrom(s.journal.base()) {
		return fmt.Errorf("the log %w", errDamaged)
	}
	return nil
}

// readTail reads the newest log file at startup, and merges its copies. They may differ in a final record that was
// never acknowledged, which is kept if any copy has it. isDamaged means that an earlier record is lost in all copies.
// The error means that no copy could be read.
func (s *Set) readTail(ctx context.Context, copies []*Disk, name string) (tail merged, isDamaged bool, err error) {
	reads := s.readCopies(ctx, copies, name)
	hasSucceeded := func(read outcome[[]byte]) bool { return read.err == nil }
	if !slices.ContainsFunc(reads, hasSucceeded) {
		return merged{}, false, errors.Join(errNoJournal, reads[0].err)
	}
	tail, isDamaged = merge(name, contentsOf(reads))
	return tail, isDamaged, nil
}

// findJournalFiles lists the journal on the disks with a copy. tail is the name of the newest log file, which still
// grows. sizes has the size of every other file.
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
		// Either the shorter copy is truncated, or the longer one ends in garbage. If the true size cannot be found,
		// the file is damaged, which is reported when it is loaded.
		nextName := names[i+1] // names contain a log index, so this shows with which entry the file must end
		if size, ok := s.trueSize(ctx, copies, name, nextName); ok {
			sizes[name] = size
		}
	}
	return sizes, tail, nil
}

// trueSize reads all copies of a finished journal file, and returns the total size of its intact records. ok is false
// if records are missing. nextName is the following file, whose name shows with which entry this file must end.
func (s *Set) trueSize(ctx context.Context, copies []*Disk, name, nextName string) (size int64, ok bool) {
	reads := s.readCopies(ctx, copies, name)
	intact, _ := merge(name, contentsOf(reads)) // damage shows as an incomplete file below
	return int64(len(intact.content)), intact.complete(name, nextName)
}

// listCopies lists the journal's files on the given disks. sizes has the largest size of each file on any disk, and
// unequal marks the files whose size differs between disks.
func (s *Set) listCopies(ctx context.Context, copies []*Disk) (sizes map[string]int64, unequal map[string]bool) {
	sizes = map[string]int64{}
	unequal = map[string]bool{}
	// Any disk may have a file that the others lack, so wait for slow disks too (unhurried). A disk whose listing fails
	// contributes nothing, and the other copies stand in for it.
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
