package disks

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// shelfWithDiskOfAClone returns a stopped store, and the path of the first disk of a clone that has run at its paths.
func shelfWithDiskOfAClone(t *testing.T, startsOfClone int) (s *shelf, clone string) {
	s = newShelf(t, 3)
	s.stop()
	records := slices.Clone(s.records)
	for _, path := range s.o.Paths {
		s.must(os.CopyFS(path+".original", os.DirFS(path)))
	}
	for range startsOfClone {
		s.starts()
		s.append(1, 10)
	}
	s.stop()
	for _, path := range s.o.Paths {
		s.must(os.Rename(path, path+".clone"), os.Rename(path+".original", path))
	}
	s.records = records
	s.starts()
	s.append(1, 20)
	s.stop()
	return s, s.path(1) + ".clone"
}

func TestDiskOfACloneDoesNotOutvoteTheOriginal(t *testing.T) {
	testenv.Medium(t)
	for _, startsOfClone := range []int{1, 5} { // the original has one more start too
		t.Run(fmt.Sprint(startsOfClone), func(t *testing.T) {
			s, clone := shelfWithDiskOfAClone(t, startsOfClone)
			s.must(os.RemoveAll(s.path(1)), os.Rename(clone, s.path(1)))
			s.refuses("different times or copies")
			s.only(2, 3)
			s.starts()
		})
	}
}

// To a disk of the original, such a clone looks like its own store, which has gone on without that disk.
func TestCloneThatHasLostADiskDoesNotOutvoteTheOriginal(t *testing.T) {
	s, clone := newShelf(t, 3), emptyShelf(t, 2)
	s.stop()
	s.must(os.CopyFS(clone.path(1), os.DirFS(s.path(1))), os.CopyFS(clone.path(2), os.DirFS(s.path(2))))
	clone.records = slices.Clone(s.records)
	for range 5 {
		clone.starts()
	}
	clone.stop()
	s.starts()
	s.append(1, 20)
	s.stop()
	s.must(os.RemoveAll(clone.path(2)), os.RemoveAll(s.path(1)), os.Rename(clone.path(1), s.path(1)))
	s.only(1, 3)
	s.refuses("different times or copies")
	s.only(2, 3)
	s.starts()
}

func TestDiskOfACloneDoesNotJoinTheRunningOriginal(t *testing.T) {
	s, clone := shelfWithDiskOfAClone(t, 5)
	s.only(2, 3)
	s.starts()
	if err := s.set.Add(t.Context(), clone, false); !strings.Contains(fmt.Sprint(err), errDiverged.Error()) {
		t.Error(err)
	}
}

func TestRemovedKeyDoesNotReturnWithAnAbsentDisk(t *testing.T) {
	s, _, _ := shelfWithKey(t, SecretKey)
	s.o.Keys = nil
	s.only(1, 2)
	s.must(os.Remove(s.path(1, SecretKey)), os.Remove(s.path(2, SecretKey)))
	s.starts()
	s.only(1, 2, 3)
	s.starts()
	s.starts()
	if _, isBack := s.set.Keys()[SecretKey]; isBack {
		t.Error("the key is in use again")
	}
}

func TestStartsWithAStaleDiskDoNotPutItsKeyBack(t *testing.T) {
	s, next := emptyShelf(t, 2), validKey(SSEKey, "4")
	s.o.Role = &machines.Role{Cluster: "cluster", Host: "node1"}
	s.must(s.start(t.Context()))
	s.only(1)
	s.putKey(SSEKey, next, 1)
	s.must(s.start(t.Context()))
	s.only(2)
	s.must(s.start(t.Context()), s.start(t.Context()))
	s.only(1, 2)
	s.refuses("copy the file that you want")
	s.wantKey(SSEKey, next, 1)
}

func TestSwapWithAnAddedDiskIsNoCopy(t *testing.T) {
	s := newShelf(t, 2)
	added := s.path(2) + "-added"
	s.must(s.set.Add(t.Context(), added, false))
	s.stop()
	s.must(os.Rename(added, added+"-hand"), os.Rename(s.path(2), added), os.Rename(added+"-hand", s.path(2)))
	s.refuses("does not name: " + added)
	s.o.Paths = append(s.o.Paths, added)
	s.starts()
	s.want("+++")
}

func TestDisksFromARehearsedGrowthDoNotOutvoteTheOriginal(t *testing.T) {
	testenv.Medium(t)
	s, rehearsal := newShelf(t, 2), emptyShelf(t, 2)
	s.stop()
	s.must(os.CopyFS(rehearsal.path(1), os.DirFS(s.path(1))), os.CopyFS(rehearsal.path(2), os.DirFS(s.path(2))))
	rehearsal.records = slices.Clone(s.records)
	rehearsal.starts()
	for i := range 4 {
		added := fmt.Sprint(s.path(1), "-added", i)
		s.must(rehearsal.set.Add(t.Context(), added, false))
		s.o.Paths = append(s.o.Paths, added)
	}
	s.must(rehearsal.set.addCopies(t.Context(), ""))
	rehearsal.append(1, 10)
	rehearsal.stop()
	s.must(os.RemoveAll(rehearsal.path(1)), os.RemoveAll(rehearsal.path(2)))
	s.refuses("different times or copies")
	used := s.path(3)
	s.o.Paths = s.o.Paths[:2]
	for range 15 { // the label of that disk is first ahead of the store, and then beside an earlier state
		s.starts()
		if err := s.set.Add(t.Context(), used, false); !strings.Contains(fmt.Sprint(err), errDiverged.Error()) {
			t.Fatal("adding a disk of the rehearsal:", err)
		}
	}
}
