package disks

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Any two of six disks are lost while the server is off, without any warning.
func TestAnyTwoDisksMayBeLost(t *testing.T) {
	testenv.Medium(t)
	s := newShelf(t, 6)
	for a := 1; a <= 6; a++ {
		for b := a + 1; b <= 6; b++ {
			s.only(slices.DeleteFunc([]int{1, 2, 3, 4, 5, 6}, func(d int) bool { return d == a || d == b })...)
			s.starts()
			s.append(1, 10)
			if len(s.copies()) != 3 {
				t.Fatalf("without %d and %d, the journal is on %v", a, b, s.copies())
			}
			s.only(1, 2, 3, 4, 5, 6)
			s.starts()
		}
	}
}

// The power fails when one copy has the next record, and another a part of it.
func TestCopiesDifferInTheLastRecord(t *testing.T) {
	testenv.Medium(t)
	for name, disks := range map[string][]int{"with it": {1, 2}, "without it": {2, 3}, "all": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			s := newShelf(t, 3)
			file := slices.Clone(s.set.journal.tailContent)
			s.stop()
			record := s.record(100)
			file = appendRecord(file, logName(1), 4, []byte(record))
			s.write(s.path(1, journalDir, logName(1)), string(padded(file)))
			s.write(s.path(2, journalDir, logName(1)), string(padded(file[:len(file)-50])))
			if disks[0] == 1 {
				s.records = append(s.records, record)
			}
			s.only(disks...)
			s.starts()
			s.append(1, 7) // without it, another record gets its index
			for _, next := range [][]int{{1, 3}, {2, 3}, {1, 2}} {
				s.only(next...)
				s.starts()
			}
		})
	}
}

// hang makes all operations of a disk wait until thaw is called.
func (s *shelf) hang(disk int) (thaw func()) {
	thawed := make(chan struct{})
	s.disk(disk).enqueue(func() { <-thawed })
	thaw = sync.OnceFunc(func() { close(thawed) })
	s.t.Cleanup(thaw)
	return thaw
}

func TestHangingDiskStopsNothing(t *testing.T) {
	s := newShelf(t, 4)
	hanging := s.copies()[0]
	s.set.opts.timeouts.short = time.Second // it applies only when another disk has answered
	thaw := s.hang(hanging)
	s.append(1, 10)
	s.set.opts.timeouts.short = time.Hour
	s.must(s.set.addCopies(t.Context(), ""))
	got := s.copies()
	if len(got) != 3 {
		t.Fatalf("the journal is on %v, want 3 disks", got)
	}
	if slices.Contains(got, hanging) {
		t.Fatalf("the journal is on %v, want it off the hanging disk %v", got, hanging)
	}
	s.append(1, 10)
	thaw()
	s.await("++++")
	s.starts()
}

func TestSleepingDiskIsWaitedFor(t *testing.T) {
	s := newShelf(t, 3)
	before := s.set.committed().Generation
	s.set.opts.timeouts = diskTimeouts{short: time.Millisecond, long: time.Hour}
	time.AfterFunc(100*time.Millisecond, s.hang(1))
	s.append(1, 10)
	if got := s.set.committed().Generation; got != before {
		t.Errorf("the labels have changed: generation = %v, want %v", got, before)
	}
	s.set.opts.timeouts = s.o.timeouts
}

// With too few disks nothing is acknowledged, until one of them returns.
func TestTooFewDisksWhileRunning(t *testing.T) {
	s := newShelf(t, 3)
	s.disk(1).Fail(os.ErrClosed)
	s.disk(2).Fail(os.ErrClosed)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := s.set.Journal(ctx).Append(4, []byte(s.record(1))); err == nil {
		t.Fatal("one of three disks has acknowledged a record")
	}
	s.await("--+")
	if !errors.Is(s.set.Status().Stuck, errTooFew) {
		t.Fatal(s.set.Status())
	}
	<-s.disk(2).enqueue(func() {})
	s.must(s.set.Add(t.Context(), s.path(2), false))
	s.append(1, 10)
	s.starts()
}

func TestRottenCopiesRepairEachOther(t *testing.T) {
	s := newShelf(t, 3)
	s.append(4, fileBytes/3)
	s.append(2, 100)
	names := s.set.journal.names()
	rot := func() {
		for disk := 1; disk <= 3; disk++ { // another record in each copy
			s.flip(s.path(disk, journalDir, names[0]), disk*(recordHeaderBytes+12)-1)
		}
		s.flip(s.path(1, journalDir, names[1]), 30)
		s.flip(s.path(2, journalDir, names[1]), len(s.set.journal.tailContent)-1)
	}
	rot()
	if damage, err := s.set.Journal(t.Context()).Scrub(); err != nil {
		t.Error(err)
	} else if len(damage) != 5 {
		t.Errorf("the scrub finds %v, want 5 findings", damage)
	}
	for _, name := range names {
		if first := s.read(s.path(1, journalDir, name)); first != s.read(s.path(2, journalDir, name)) {
			t.Errorf("the copies of %s on disks 1 and 2 differ", name)
		} else if first != s.read(s.path(3, journalDir, name)) {
			t.Errorf("the copies of %s on disks 1 and 3 differ", name)
		}
	}
	rot()
	s.starts()

	s.stop() // damage in all copies is not taken for an interrupted write
	for disk := 1; disk <= 3; disk++ {
		s.flip(s.path(disk, journalDir, names[1]), 30)
	}
	s.refuses(errDamaged.Error())
}

func TestBaseReplacesTheLog(t *testing.T) {
	s := newShelf(t, 2)
	if s.append(3, fileBytes) {
		t.Fatalf("a base is due already, want it only after %v bytes", minLog)
	}
	if !s.append(2, fileBytes) {
		t.Fatalf("no base is due, want one after %v bytes", minLog)
	}
	s.must(s.writeBase(t.Context()))
	s.append(1, 10)
	s.starts()
	if _, err := os.Stat(s.path(1, journalDir, logName(1))); err == nil {
		t.Error("the old log is still there")
	}
}

// A base replaces a file while a backup reads it. That is no damage.
func TestFileIsReplacedWhileItIsRead(t *testing.T) {
	s := newShelf(t, 2)
	s.append(2, fileBytes)
	thaw := []func(){s.hang(1), s.hang(2)}
	chosen, read := make(chan struct{}), make(chan error)
	go func() {
		_, err := s.set.Journal(t.Context()).read(func(*journal) string { close(chosen); return logName(1) })
		read <- err
	}()
	<-chosen
	s.must(s.set.writing.LockContext(t.Context()))
	delete(s.set.journal.finishedSizes, logName(1))
	s.must(os.Remove(s.path(1, journalDir, logName(1))), os.Remove(s.path(2, journalDir, logName(1))))
	s.set.writing.Unlock()
	thaw[0]()
	thaw[1]()
	s.must(<-read)
}

func TestInterruptedBase(t *testing.T) {
	s := newShelf(t, 2)
	for calls, done := 0, false; !done; calls += 2 {
		done = s.writeBase(interruptAfter(t.Context(), calls)) == nil || s.set.journal.base() > 0
		s.starts()
		done = done || s.set.journal.base() > 0
	}
}

func TestAdviceWhileTheJournalIsCopied(t *testing.T) {
	s := newShelf(t, 4)
	s.disk(s.copies()[0]).Fail(os.ErrClosed)
	s.append(1, 10)
	status := advice.Status{Problems: func() (all []*ompb.Problem, _ error) {
		for _, found := range s.set.Status().JournalProblems(nil) {
			all = append(all, found.Problem())
		}
		return all, nil
	}}
	nextRound := func() { s.must(s.set.addCopies(t.Context(), "")) }
	status.Follow(t, advice.Quotes{"journal-copying": "Wait"}, nextRound)
}

func TestNoSpaceForAnotherCopy(t *testing.T) {
	s := newShelf(t, 4)
	s.disk(s.copies()[0]).Fail(os.ErrClosed)
	s.append(1, 10)
	for _, d := range s.set.all() {
		d.free = 1
	}
	s.must(s.set.addCopies(t.Context(), ""))
	if !s.set.Status().NoSpaceForCopy {
		t.Error("the store does not know that it lacks a copy")
	}
}

// fill makes disks full, or gives them free space again.
func (s *shelf) fill(full bool, disks ...int) {
	for _, n := range disks {
		d := s.disk(n)
		d.full.Store(full)
		if full {
			d.free = 0
		} else {
			d.measureSpace()
		}
	}
}

// others returns the disks from 1 to n without some.
func others(n int, without ...int) (disks []int) {
	for d := 1; d <= n; d++ {
		if !slices.Contains(without, d) {
			disks = append(disks, d)
		}
	}
	return disks
}

func TestFullDisksKeepTheirCopies(t *testing.T) {
	s := newShelf(t, 4)
	s.append(1, fileBytes) // the next record needs a new file
	copies, full := s.copies(), others(4, s.copies()[0])
	s.fill(true, full...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	record, done := s.record(10), make(chan error, 1)
	go func() {
		_, err := s.set.Journal(ctx).Append(5, []byte(record))
		done <- err
	}()
	for !errors.Is(s.set.reconcileDisks(ctx), ErrFull) {
		select {
		case err := <-done:
			t.Fatalf("the write has ended with %v, and the journal is on %v", err, s.copies())
		case <-time.After(time.Millisecond):
		}
	}
	if _, stuck := s.set.Limits(); !errors.Is(stuck, ErrFull) {
		t.Fatalf("stuck = %v, want %v", stuck, ErrFull)
	}
	if got := s.copies(); !slices.Equal(got, copies) {
		t.Fatalf("the journal is on %v, want %v", got, copies)
	}
	for _, n := range full {
		s.disk(n).full.Store(false)
	}
	s.must(<-done, s.set.reconcileDisks(ctx))
	s.records = append(s.records, record)
	s.only(full...)
	s.starts()
}

func TestCopyMovesFromAFullDisk(t *testing.T) {
	s := newShelf(t, 6)
	s.append(1, fileBytes)
	before := s.copies()
	s.fill(true, before[0])
	s.append(1, 10)
	if got := s.copies(); len(got) != 3 {
		t.Fatalf("the journal is on %v, want 3 disks", got)
	}
	if got := s.copies(); slices.Contains(got, before[0]) {
		t.Fatalf("the journal is on %v, want it off the full disk %v", got, before[0])
	}
	s.only(others(6, before[1:]...)...)
	s.starts()
}

// Two copies stall, a write is acknowledged, the power fails, and the third copy is lost.
func TestStallLeavesTwoCopies(t *testing.T) {
	s := newShelf(t, 6)
	before := s.copies()
	s.set.opts.timeouts.short = time.Millisecond // it applies only when one has answered
	thaw1, thaw2 := s.hang(before[1]), s.hang(before[2])
	s.append(1, 10)
	s.set.opts.timeouts = s.o.timeouts
	thaw1()
	thaw2()
	s.await("++++++")
	s.only(others(6, before[0])...)
	s.starts()
}

// A failed disk counts among the losses. Once it is back and full, it does not.
func TestCopyIsMissingForLackOfSpace(t *testing.T) {
	s := newShelf(t, 4)
	first, spare := s.copies()[0], others(4, s.copies()...)[0]
	s.disk(first).Fail(os.ErrClosed)
	s.fill(true, spare)
	s.append(1, 10)
	s.must(s.set.addCopies(t.Context(), ""))
	if s.set.Status().Stuck != nil {
		t.Fatal(s.set.Status())
	}
	s.must(s.set.Add(t.Context(), s.path(first), false))
	s.fill(true, first)
	s.must(s.set.addCopies(t.Context(), ""))
	if !errors.Is(s.set.Status().Stuck, ErrFull) {
		t.Fatal(s.set.Status())
	}
	s.fill(false, spare)
	s.must(s.set.addCopies(t.Context(), ""))
	if got := s.set.Status().Stuck; got != nil {
		t.Fatalf("Stuck = %v, want none", got)
	}
	if got := s.copies(); len(got) != 3 {
		t.Fatalf("the journal is on %v, want 3 disks", got)
	}
}

func TestGarbageAfterTheRecordsOfOneCopy(t *testing.T) {
	s := newShelf(t, 3)
	s.must(s.writeBase(t.Context()))
	s.append(2, fileBytes)
	s.stop()
	names := []string{logName(1), partName(3, 0)}
	for _, name := range names {
		s.write(s.path(2, journalDir, name), s.read(s.path(2, journalDir, name))+string(make([]byte, 4096)))
	}
	s.starts()
	for _, name := range names {
		if s.read(s.path(2, journalDir, name)) != s.read(s.path(1, journalDir, name)) {
			t.Errorf("the copies of %s differ", name)
		}
	}
}

func TestLastPartWithoutTheOthers(t *testing.T) {
	s := newShelf(t, 2)
	s.must(s.writeBase(t.Context()))
	s.append(2, fileBytes)
	s.stop()
	for _, name := range []string{partName(5, 0), partName(5, 4) + lastPartSuffix} {
		s.write(s.path(1, journalDir, name), string(appendRecord(nil, name, 5, []byte("part"))))
	}
	s.starts()
}

func TestLastPartIsDeletedFirst(t *testing.T) {
	s := newShelf(t, 2)
	part := s.path(1, journalDir, partName(3, 0))
	s.write(part, "part")
	s.write(s.path(1, journalDir, partName(3, 1)+lastPartSuffix, "file"), "keeps the last part from being deleted")
	s.set.deleteObsoleteFiles([]*Disk{s.disk(1)})
	<-s.disk(1).enqueue(func() {})
	s.read(part)
}

func TestSchemeIsNoSaferThanTheJournal(t *testing.T) {
	s := newShelf(t, 7)
	s.must(s.set.CheckScheme(ompb.Scheme{Data: 5, Parity: 2}))
	if s.set.CheckScheme(ompb.Scheme{Data: 4, Parity: 3}) == nil {
		t.Error("three parity shards are accepted with the journal on", s.copies())
	}
	s.o.Parity = 3
	s.starts()
	s.must(s.set.CheckScheme(ompb.Scheme{Data: 4, Parity: 3}))
	if len(s.copies()) != 4 {
		t.Error("the journal is on", s.copies())
	}
}

// Somebody deletes a copy while the server has its last file open.
func TestDeletedCopyIsNoticedAfterAWrite(t *testing.T) {
	for name, size := range map[string]int{"in the same file": 10, "with a new file": fileBytes} {
		t.Run(name, func(t *testing.T) {
			s := newShelf(t, 3)
			s.must(os.RemoveAll(s.path(1, journalDir)))
			s.append(2, size)
			ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
			var running sync.WaitGroup
			running.Go(func() { s.set.Run(ctx) })
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				if _, err := os.Stat(s.path(1, journalDir, logName(1))); err == nil {
					s.append(1, 10)
					stop()
				}
			}
			stop()
			running.Wait()
			s.stop()
			s.must(os.RemoveAll(s.path(2, journalDir)), os.RemoveAll(s.path(3, journalDir)))
			s.starts()
		})
	}
}

// The limit is that of the whole process, so this test does not run in parallel.
func TestLackOfDescriptorsIsNoFaultOfTheDisks(t *testing.T) {
	s := emptyShelf(t, 3)
	s.starts()
	s.append(2, 10)
	s.must(os.RemoveAll(s.path(1, journalDir)))
	var limit syscall.Rlimit
	s.must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	s.must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	s.set.restoreDeletedFiles(t.Context())
	s.must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	s.want("+++")
	s.set.restoreDeletedFiles(t.Context()) // it looks again without a new entry
	s.read(s.path(1, journalDir, logName(1)))
}

// replaceByCopy does to a file what cp and mv do.
func (s *shelf) replaceByCopy(path string) {
	s.write(path+".copy", s.read(path))
	s.must(os.Rename(path+".copy", path))
}

// Somebody replaces the file that the server has open, so that the next records go to a file without a name.
func TestReplacedFileIsNoticedAfterAWrite(t *testing.T) {
	t.Run("in the same file", func(t *testing.T) {
		s := newShelf(t, 2)
		s.replaceByCopy(s.path(1, journalDir, logName(1)))
		s.replaceByCopy(s.path(2, journalDir, logName(1)))
		s.append(2, 10)
		s.set.restoreDeletedFiles(t.Context())
		s.append(1, 10)
		s.starts()
	})
	t.Run("with a new file", func(t *testing.T) {
		s := newShelf(t, 2)
		s.replaceByCopy(s.path(1, journalDir, logName(1)))
		s.append(2, fileBytes)
		s.set.restoreDeletedFiles(t.Context())
		s.stop()
		s.must(os.RemoveAll(s.path(2, journalDir)))
		s.starts()
	})
}

// A base that was begun before the loss was found may have lost parts too, so only a later one counts.
func TestJournalIsDamagedUntilANewBase(t *testing.T) {
	s := newShelf(t, 2)
	s.append(3, fileBytes/2)
	s.append(1, 10)
	s.must(os.RemoveAll(s.path(1, journalDir)), os.RemoveAll(s.path(2, journalDir)))
	for range 2 {
		s.set.restoreDeletedFiles(t.Context())
		if !s.set.Status().Damaged {
			t.Fatal("the status does not show the loss")
		}
		if s.set.journal.base() == 0 {
			s.must(s.writeBase(t.Context()))
		}
		if !s.append(1, 10) {
			t.Fatal("the first entry after a round does not ask for a base")
		}
		if s.append(1, 10) {
			t.Fatal("the second entry after a round asks for a base, want only the first to ask")
		}
	}
	s.must(s.writeBase(t.Context()))
	s.set.restoreDeletedFiles(t.Context())
	if s.set.Status().Damaged {
		t.Error("the new base has not ended the damage")
	} else if s.append(1, 10) {
		t.Error("an entry after the new base asks for another base")
	}
	s.starts()
}
