package disks

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// Some labels may have the proposal, and name a copy that would miss the entry.
func TestNoEntryIsAcknowledgedDuringAProposal(t *testing.T) {
	s := newShelf(t, 3)
	if !s.set.consensus.propose(new(s.set.consensus.draft())) {
		t.Fatal("the proposal is refused")
	}
	s.append(1, 10)
	if !s.set.consensus.settled() {
		t.Error("the proposal is still open")
	}
}

// The disk stalls after the writer has found all copies current, and may answer again before the writer looks next.
func TestACopyCannotMissAWriteAndStayCurrent(t *testing.T) {
	s := newShelf(t, 3)
	defer s.hang(1)()
	s.disk(1).giveUp()
	if s.set.addBasePart(t.Context(), 3, 0, []byte("part"), false) == nil && s.set.journal.upToDate[s.disk(1)] {
		t.Error("the copy has missed a part of a base")
	}
	s.set.onCopies(t.Context(), s.set.copies(), func(*Disk) error { return nil })
	if s.set.journal.upToDate[s.disk(1)] {
		t.Error("the copy has missed an entry")
	}
}

func TestABaseWithoutItsLastPartReplacesNothing(t *testing.T) {
	s := newShelf(t, 2)
	j := s.set.Journal(t.Context())
	for _, full := range [][]int{{1}, {1, 2}} {
		s.must(j.AddBasePart(3, 0, []byte("first"), false))
		s.fill(true, full...)
		if err := j.AddBasePart(3, 1, []byte("last"), true); err == nil {
			t.Fatalf("with the full disks %v: got no error, want one", full)
		}
		if got := s.set.journal.base(); got > 0 {
			t.Fatalf("with the full disks %v: base = %v, want 0", full, got)
		}
		s.fill(false, full...)
	}
	s.starts()
}

func TestAStartCompletesShortFiles(t *testing.T) {
	s := newShelf(t, 2)
	s.must(s.writeBase(t.Context()))
	s.append(2, fileBytes)
	names := s.set.journal.names()
	s.stop()
	for _, name := range names {
		s.must(os.Truncate(s.path(1, journalDir, name), 10))
	}
	s.must(s.start(t.Context())) // without a read, which would repair the files too
	s.stop()
	s.must(os.RemoveAll(s.path(2, journalDir)))
	s.starts()
}

// A copy that is absent may still have the file, so an incomplete one must not take its place.
func TestANewCopyNeedsEveryFile(t *testing.T) {
	s := newShelf(t, 4)
	s.append(2, fileBytes)
	for _, disk := range s.copies() {
		s.flip(s.path(disk, journalDir, logName(1)), 30)
	}
	spare := s.disk(others(4, s.copies()...)[0])
	if len(s.set.completeCopies(t.Context(), []*Disk{spare})) > 0 {
		t.Error("the new copy counts as complete")
	}
}

func TestEveryEntryAfterTheBaseIsKept(t *testing.T) {
	for name, forget := range map[string]func(*journal){"trim": (*journal).trim, "drop": (*journal).dropFallbackBase} {
		for base := uint64(1); base <= 10; base++ {
			j := journal{tail: logName(10), finishedSizes: map[string]int64{
				logName(1): 1, logName(4): 1, logName(7): 1, partName(base, 0) + lastPartSuffix: 1,
			}}
			next := j.logContaining(base + 1)
			forget(&j)
			if got := j.base(); got != base {
				t.Errorf("with a base at %d, %s leaves %v: base = %v, want %v", base, name, j.names(), got, base)
			} else if got := j.logContaining(base + 1); got != next {
				t.Errorf("with a base at %d, %s leaves %v: log after the base = %v, want %v", base, name, j.names(), got, next)
			}
		}
	}
}

// The tables may have entries that the recovered journal lacks.
func TestARecoveryForgetsTheTables(t *testing.T) {
	s := newShelf(t, 2)
	s.must(s.set.SetTables(t.Context(), "tables"))
	s.only(1)
	_, err := Recover(t.Context(), s.o, "")
	s.must(err)
	s.starts()
	if s.set.TablesFolderName() != "" {
		t.Errorf("the tables are %q", s.set.TablesFolderName())
	}
}

// Damage to one copy loses no record, not even the last. Without another copy, a later record shows the damage.
func TestDamageIsNotTakenForTheEndOfTheJournal(t *testing.T) {
	var synced []byte
	for index := range uint64(3) {
		synced = appendRecord(synced, logName(1), index+1, bytes.Repeat([]byte("x"), 300))
	}
	for name, harm := range map[string]func(rest []byte){
		"flipped bit": func(rest []byte) { rest[0] ^= 1 },
		"zeros":       func(rest []byte) { clear(rest[:min(512, len(rest))]) },
	} {
		for at := range synced {
			bad := bytes.Clone(synced)
			harm(bad[at:])
			if m, damaged := merge(logName(1), [][]byte{bad, synced}); damaged {
				t.Fatalf("%s at %d: the merged copies count as damaged", name, at)
			} else if !bytes.Equal(m.content, synced) {
				t.Fatalf("%s at %d: the merged copies have %d bytes up to entry %v, want the %d synced bytes", name, at, len(m.content), m.lastIndex, len(synced))
			}
			if m, damaged := merge(logName(1), [][]byte{appendRecord(bad, logName(1), 4, nil)}); !damaged {
				t.Fatalf("%s at %d: the only copy ends with entry %d", name, at, m.lastIndex)
			}
		}
	}
}

// A kill between the writes to two copies leaves one of them without the last record, or without the newest file.
func TestAStartOnFullDisksCompletesTheLastAppend(t *testing.T) {
	for name, beginsFile := range map[string]bool{"within a file": false, "new file": true} {
		t.Run(name, func(t *testing.T) {
			s := emptyShelf(t, 2)
			size := "8m" // its ballast is smaller than a log file
			if beginsFile {
				if testenv.Quick() {
					t.Skip("only in the full form")
				}
				size = "256m"
			}
			// On one file system, the first disk could take the space that the second releases from its tiny ballast.
			for _, disk := range s.o.Paths {
				s.must(os.Mkdir(disk, 0o750))
				testenv.MountTmpfs(t, disk, size)
			}
			s.starts()
			if beginsFile {
				s.append(1, fileBytes)
			}
			before := s.read(s.path(2, journalDir, s.set.journal.tail))
			s.append(1, 10)
			tail := s.path(2, journalDir, s.set.journal.tail)
			s.stop()
			if beginsFile {
				s.must(os.Remove(tail))
			} else {
				s.write(tail, before)
			}
			for _, disk := range s.o.Paths {
				filler, err := os.Create(filepath.Join(disk, "filler"))
				s.must(err)
				for block := make([]byte, 64<<10); err == nil; {
					_, err = filler.Write(block)
				}
				s.must(filler.Close())
			}

			s.starts()
			if s.read(tail) != s.read(s.path(1, journalDir, filepath.Base(tail))) {
				t.Error("the copies still differ")
			}
		})
	}
}
