package disks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
)

func TestSwapDiskWhileRunning(t *testing.T) {
	s := newShelf(t, 2)
	s.must(os.Rename(s.path(2), s.path(2)+".out"), os.WriteFile(s.path(2), nil, 0o600))
	s.await("+-")
	s.append(1, 10)
	s.must(os.Remove(s.path(2)), os.Mkdir(s.path(2), 0o750))
	s.await("++")
	s.must(s.set.addCopies(t.Context(), ""))
	s.disk(1).Fail(os.ErrClosed)
	s.append(1, 10)
	s.only(2)
	s.starts()

	s.stop() // the disk that was replaced joins again
	s.o.Paths = append(s.o.Paths, s.path(2)+".out")
	s.starts()
	s.want("-++")
}

func TestAddAndRemove(t *testing.T) {
	s := newShelf(t, 3)
	added := s.path(3) + "-added"
	s.must(s.set.Add(t.Context(), added, false))
	s.starts() // without the folder in its options
	if got := s.set.InUse(); len(got) != 4 {
		t.Fatalf("%d disks are in use", len(got))
	}
	s.must(s.set.Remove(t.Context(), s.disk(1).ID()))
	if got := s.set.committed().Journal; len(got) != 3 {
		t.Errorf("the journal is on %v", got)
	}
	s.must(s.set.Remove(t.Context(), s.disk(2).ID()))
	if err := s.set.Remove(t.Context(), s.disk(3).ID()); !strings.Contains(fmt.Sprint(err), "at least 2") {
		t.Error(err)
	}
	s.append(1, 10)
	s.starts()
	s.want("??+")
	s.must(s.set.Add(t.Context(), s.path(1), false))
	s.want("+?+")

	s.stop() // the removed disks cannot start a store of their own
	s.o.Paths = slices.Clone(s.o.Paths[1:2])
	s.must(os.Rename(added, added+".away"))
	s.refuses("disks are missing")
}

// The disk is about to be given away, so it must not get the keys again.
func TestErasedDiskStaysRemoved(t *testing.T) {
	s := newShelf(t, 4)
	s.must(s.set.Remove(t.Context(), s.disk(1).ID()))
	s.stop()
	s.must(os.RemoveAll(s.path(1)), os.Mkdir(s.path(1), 0o750))
	s.starts()
	files, err := os.ReadDir(s.path(1))
	s.must(err)
	if len(files) > 0 {
		t.Errorf("the folder has %v, want it empty", files)
	}
	if folder := s.set.Status().Disks[3]; !folder.Removed() {
		t.Errorf("the status of the folder is %+v, want that of a removed disk", folder)
	}
	s.must(s.set.Add(t.Context(), s.path(1), false))
	s.want("++++")
}

// Any two of four disks may be lost, so three have to be among the paths.
func TestTooFewDisksAreNamed(t *testing.T) {
	s := newShelf(t, 2)
	added := []string{s.path(1) + "-added", s.path(2) + "-added"}
	s.must(s.set.Add(t.Context(), added[0], false), s.set.Add(t.Context(), added[1], false))
	if got := s.set.Status().HardToFind; !slices.Equal(got, added) {
		t.Errorf("with two named disks: %q", got)
	}
	s.stop()
	s.o.Paths = append(s.o.Paths, added[0])
	s.starts()
	if got := s.set.Status().HardToFind; got != nil {
		t.Errorf("with three named disks: %q", got)
	}
}

// A change of the members is interrupted at each step. The store starts afterwards, with all records.
func TestInterruptedAdd(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for calls, done := 0, false; !done; calls++ {
		s := emptyShelf(t, 2)
		s.starts()
		s.append(1, 10)
		done = s.set.Add(interruptAfter(t.Context(), calls), s.path(2)+"-added", false) == nil
		s.starts()
		s.stop()
	}
}

// Half of the disks are replaced by mistake. They rejoin, also after a recovery, unless they have gone on alone.
func TestReplacedDisksReturn(t *testing.T) {
	s := newShelf(t, 6)
	for disk := 4; disk <= 6; disk++ {
		s.stop()
		s.must(os.Rename(s.path(disk), s.path(disk)+".real"))
		s.starts()
		s.want("++++++")
	}
	s.stop()
	for disk := 4; disk <= 6; disk++ {
		s.must(os.RemoveAll(s.path(disk)), os.Rename(s.path(disk)+".real", s.path(disk)))
	}
	s.refuses("3 of 6 disks are missing")
	_, err := Recover(t.Context(), s.o, "")
	s.must(err)
	alone, _ := parseLabel([]byte(s.read(s.path(6, labelFile))))
	alone.Recovery = 1
	root, err := os.OpenRoot(s.path(6))
	s.must(err)
	s.must(writeLabel(root, alone), root.Close())
	s.starts()
	s.want("+++++-")
}

func TestRemovedDiskDoesNotHideALostOne(t *testing.T) {
	s := newShelf(t, 4)
	s.must(s.set.Remove(t.Context(), s.disk(1).ID()))
	s.stop()
	s.must(os.RemoveAll(s.path(2)), os.Rename(s.path(1), s.path(2)), os.WriteFile(s.path(1), nil, 0o600))
	s.starts()
	s.want("?-++")
	if lost := s.set.Status().Disks[0]; lost.Removed() {
		t.Errorf("%+v counts as removed", lost)
	}
}

func TestFilesOfOthersAreLeftAlone(t *testing.T) {
	s := newShelf(t, 3)
	refused := func(path string, force bool) {
		t.Helper()
		if err := s.set.Add(t.Context(), path, force); !errors.Is(err, ozerr.InvalidRequest) {
			t.Errorf("%s: %v", path, err)
		}
	}
	for _, name := range []string{"journal/diary", "folders", "new/mail", "new", "photo"} {
		s.stop()
		s.must(os.RemoveAll(s.path(3)))
		s.write(s.path(3, name), "mine")
		s.starts()
		refused(s.path(3), name == "journal/diary" || name == "folders")
		s.want("++-")
		if entries, _ := os.ReadDir(s.path(3)); len(entries) != 1 {
			t.Errorf("the folder with %s: got the entries %v, want 1", name, entries)
		} else if got := s.read(s.path(3, name)); got != "mine" {
			t.Errorf("the folder with %s: content = %q, want %q", name, got, "mine")
		}
	}
	refused(s.path(3, "photo"), true)
	s.must(s.set.Add(t.Context(), s.path(3), true))
	s.want("+++")
	s.must(os.MkdirAll(s.path(3)+"-new/lost+found", 0o700), s.set.Add(t.Context(), s.path(3)+"-new", false))

	first := emptyShelf(t, 2)
	first.write(first.path(1, "journal/diary"), "mine")
	first.refuses("a name that the store needs")
	first.must(os.Rename(first.path(1, "journal"), first.path(1, "diaries")))
	first.starts()
}

func TestFilesStayOnTheirDisk(t *testing.T) {
	s := newShelf(t, 2)
	files := s.disk(1).Files()
	lock, err := files.Lock(s.path(1, "lock"))
	s.must(err, files.MkdirAll(s.path(1, "before")))
	if _, watched := lock.(*os.File); watched {
		t.Error("a datanode would end the process after a swap")
	}
	s.must(lock.Close(), os.Rename(s.path(1), s.path(1)+".out"), os.Rename(s.path(2), s.path(1)))
	if files.MkdirAll(s.path(1, "after")) == nil {
		t.Error("MkdirAll has changed the other disk, want an error")
	} else if files.Remove(s.path(1, labelFile)) == nil {
		t.Error("Remove has changed the other disk, want an error")
	}
}

// The added disk has a path that is not like the others.
func TestAddedDiskIsFoundAtItsMountPoint(t *testing.T) {
	for _, folder := range []string{"", "data"} {
		t.Run(folder, func(t *testing.T) {
			mount := t.TempDir()
			testenv.MountTmpfs(t, mount, "16m")
			s, added := newShelf(t, 2), filepath.Join(mount, folder)
			s.must(s.set.Add(t.Context(), added, true))
			if s.set.Status().HardToFind != nil {
				t.Error("the status asks to name the disk")
			}
			s.stop()
			s.must(os.RemoveAll(s.path(1)), os.RemoveAll(s.path(2)))
			s.refuses("also had these disks: " + added)
			s.o.Paths = append(s.o.Paths, added)
			s.refuses("ozone admin disk recover ")
		})
	}
}

// Copies of the named disks, such as a backup, neither become the store nor stop a new one.
func TestCopiesOfDisksAreLeftAlone(t *testing.T) {
	s := newShelf(t, 2)
	s.stop()
	s.must(os.Rename(s.path(1), s.path(1)+"-copy"), os.Rename(s.path(2), s.path(2)+"-copy"))
	s.records = nil
	s.starts()
	if len(s.set.InUse()) != 2 {
		t.Errorf("%d disks are in use", len(s.set.InUse()))
	}
}

// All disks that the options name are replaced by empty ones. That is no reason for a new store.
func TestOnlyAddedDisksAreLeft(t *testing.T) {
	for added, starts := range map[int]bool{1: false, 3: true} {
		t.Run(fmt.Sprint(added), func(t *testing.T) {
			s := newShelf(t, 2)
			for i := range added {
				s.must(s.set.Add(t.Context(), fmt.Sprint(s.path(2), "-added", i), false))
			}
			s.must(s.set.addCopies(t.Context(), ""))
			s.stop()
			s.must(os.RemoveAll(s.path(1)), os.RemoveAll(s.path(2)))
			s.refuses("also had these disks: " + s.path(2) + "-added0")
			s.o.Paths = append(s.o.Paths, s.path(2)+"-added0")
			if starts {
				s.starts()
				return
			}
			s.refuses("ozone admin disk recover ")
			s.o.Paths, s.records = []string{s.path(1) + "-other", s.path(2) + "-other"}, nil
			s.starts() // a store with other folders has nothing to do with that disk
		})
	}
}

// The cause of the failure goes away without a change that watch could see, as after chown.
func TestFailedAddIsTriedAgain(t *testing.T) {
	s := newShelf(t, 3)
	s.stop()
	obstacle := s.path(3, "in_use.lock")
	s.must(os.RemoveAll(s.path(3)), os.MkdirAll(obstacle, 0o750))
	s.starts()
	if s.set.Add(t.Context(), s.path(3), false) == nil {
		t.Fatal("the folder was added")
	}
	s.must(os.Remove(obstacle))
	if d := s.disk(3); d.retryAt.IsZero() {
		t.Fatal("the folder is never tried again")
	} else {
		d.rememberFolderStat()
		d.retryAt = time.Now()
	}
	s.await("+++")
}

func TestFolderOfARemovedLostDiskIsNoTrouble(t *testing.T) {
	s := newShelf(t, 4)
	id := s.disk(1).ID()
	s.must(os.Rename(s.path(1), s.path(1)+".out"), os.WriteFile(s.path(1), nil, 0o600))
	s.await("-+++")
	s.must(s.set.Remove(t.Context(), id))
	for range 2 {
		if folder := s.set.Status().Disks[3]; !folder.Removed() {
			t.Errorf("%s: %v", folder.Path, folder.Trouble)
		}
		s.starts()
	}
}

func TestOneFolderUnderTwoNames(t *testing.T) {
	s := emptyShelf(t, 3)
	s.must(os.Mkdir(s.path(1), 0o750), os.Symlink(s.path(1), s.path(3)))
	s.refuses(s.path(1) + " and " + s.path(3) + " are the same folder")
}

// A disk dies, and at the next boot the disk after it takes its path. The new disk gets the path that is left.
func TestNewDiskReplacesOneWhosePathIsTaken(t *testing.T) {
	s := newShelf(t, 4)
	lost := s.disk(3).ID()
	s.stop()
	s.must(os.RemoveAll(s.path(3)), os.Rename(s.path(4), s.path(3)), os.Mkdir(s.path(4), 0o750))
	s.starts()
	s.await("++++")
	if now := s.set.committed(); len(now.Members) != 4 {
		t.Errorf("got the member disks %v, want 4", now.Members)
	} else if now.member(lost) != nil {
		t.Errorf("the member disks are %+v, want them without the lost disk %s", now.Members, lost)
	}
}

// A Disk releases its folder in the background, so later Disks for that folder can come too early for the lock.
func TestFolderReturnsOnceItsLockIsFree(t *testing.T) {
	s := newShelf(t, 3)
	failed := s.disk(3)
	thaw := s.hang(3)
	failed.Fail(errors.New("an I/O error"))
	for range 2 {
		s.disk(3).requestExamination()
		s.must(s.set.reconcileDisks(t.Context()))
		<-s.disk(3).enqueue(func() {})
		if err := s.disk(3).Ended(); !errors.Is(err, dirlock.ErrInUse) {
			t.Fatalf("got %v, want a locked folder", err)
		}
	}

	thaw()
	<-failed.enqueue(func() {})
	if s.disk(3).renewIfDue() == nil {
		t.Fatal("the folder waits for a retry, although its lock is free")
	}
	s.await("+++")
}
