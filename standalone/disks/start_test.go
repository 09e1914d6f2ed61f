package disks

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAnyPathsInAnyOrder(t *testing.T) {
	s := newShelf(t, 4)
	s.stop()
	for i, path := range s.o.Paths {
		s.o.Paths[i] = path + "-moved"
		s.must(os.Rename(path, s.o.Paths[i]))
	}
	slices.Reverse(s.o.Paths)
	s.starts()
	s.want("++++")
}

func TestMostDisks(t *testing.T) {
	s := newShelf(t, MaxDisks)
	if got := s.copies(); len(got) != 5 {
		t.Errorf("the journal is on %v", got)
	}
	if err := s.set.Add(t.Context(), s.path(1)+"-more", true); !strings.Contains(fmt.Sprint(err), "at most 60") {
		t.Error(err)
	}
}

func TestHalvesCannotTakeTurns(t *testing.T) {
	s := newShelf(t, 4)
	s.only(1, 2)
	s.refuses("2 of 4 disks are missing")
	s.only(3, 4)
	s.refuses("ozone admin disk recover " + s.path(3) + " " + s.path(4))
	s.only(1, 2, 3, 4)
	s.starts()

	s.disk(3).Fail(os.ErrClosed) // only a running server can create a half
	s.disk(4).Fail(os.ErrClosed)
	s.await("++--")
	s.append(1, 10)
	s.only(3, 4)
	s.refuses("2 of 4 disks are missing")
	s.only(1, 2)
	s.starts()
	s.append(1, 10)
	s.only(2, 3, 4)
	s.starts()
}

// A start that may not write leaves the labels and the journal as they are, so it cannot fork them.
func TestRefusedStartChangesNothing(t *testing.T) {
	s := newShelf(t, 4)
	s.only(1, 2)
	files := func() (all string) {
		for _, pattern := range []string{labelFile, journalDir + "/*"} {
			for disk := 1; disk <= 2; disk++ {
				names, _ := filepath.Glob(s.path(disk, pattern))
				for _, name := range names {
					all += name + s.read(name)
				}
			}
		}
		return all
	}
	before := files()
	s.refuses("2 of 4 disks are missing")
	if !strings.Contains(before, "/log-") {
		t.Error("the two disks have no journal, so the test shows nothing")
	}
	if files() != before {
		t.Error("the refused start has changed a label or a file of the journal")
	}
}

// The operator recovers both halves. When they meet, nothing is changed.
func TestBothHalvesAreRecovered(t *testing.T) {
	s := newShelf(t, 4)
	before := s.records
	for _, half := range [][]int{{1, 2}, {3, 4}} {
		s.only(half...)
		_, err := Recover(t.Context(), s.o, "")
		s.must(err)
		s.records = slices.Clone(before)
		s.starts()
		s.append(1, half[0])
	}
	s.only(1, 2, 3, 4)
	label := s.read(s.path(1, labelFile))
	s.refuses("has gone on as a store of its own")
	if got := s.read(s.path(1, labelFile)); got != label {
		t.Errorf("label after the refused start = %q, want %q", got, label)
	}
	s.only(3, 4)
	s.starts()
}

func TestRecoveryRefusesAMistypedFolder(t *testing.T) {
	s := newShelf(t, 4)
	s.only(1, 2)
	mistyped := s.o
	mistyped.Paths = []string{s.path(1), s.path(2) + "x"}
	if lost, err := Recover(t.Context(), mistyped, ""); err == nil {
		t.Fatal("the recovery has given up", lost)
	}
	s.refuses("ozone admin disk recover " + s.path(1) + " " + s.path(2))
}

func TestDiskReturnsAfterRecovery(t *testing.T) {
	s := newShelf(t, 2)
	s.only(1)
	s.refuses("ozone admin disk recover")
	lost, err := Recover(t.Context(), s.o, "")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(lost, s.o.Paths[1:]) {
		t.Fatalf("lost disks = %+v, want %+v", lost, s.o.Paths[1:])
	}
	s.starts()
	s.append(1, 10)
	s.only(1, 2)
	s.starts()
	s.want("++")
	s.only(1)
	s.refuses("1 of 2 disks are missing") // it has its vote again
}

func TestEmptyFoldersAreNoVotes(t *testing.T) {
	s := newShelf(t, 4)
	s.stop()
	s.must(os.RemoveAll(s.path(3)), os.RemoveAll(s.path(4)))
	s.write(s.path(3, NewFile), "")
	s.refuses("the folder is empty")
}

func TestClonesAndForeignDisks(t *testing.T) {
	s, other := newShelf(t, 4), emptyShelf(t, 2)
	s.stop()
	s.must(os.RemoveAll(s.path(4)), os.CopyFS(s.path(4), os.DirFS(s.path(2))))
	s.refuses(s.path(2) + " and " + s.path(4) + " are copies of one disk")
	other.starts()
	other.stop()
	s.must(os.RemoveAll(s.path(4)), os.Rename(other.path(1), s.path(4)))
	s.refuses(s.path(4) + " has data of another store")
}

// A disk is put back to an earlier time. Its journal is not believed, although the labels name it.
func TestOlderCopyOfADisk(t *testing.T) {
	s := newShelf(t, 5)
	copies := s.copies()
	s.stop()
	old := s.path(copies[0])
	s.must(os.CopyFS(old+".old", os.DirFS(old)))
	s.starts()
	s.append(1, 10)
	s.stop()
	s.must(os.RemoveAll(old), os.Rename(old+".old", old))
	s.only(slices.DeleteFunc([]int{1, 2, 3, 4, 5}, func(d int) bool { return slices.Contains(copies[1:], d) })...)
	s.refuses(errNoJournal.Error())
}

func TestDamagedLabel(t *testing.T) {
	s := newShelf(t, 3)
	s.stop()
	s.flip(s.path(1, labelFile), 20)
	s.flip(s.path(2, labelFile), labelBytes+20)
	s.only(1, 2)
	s.starts()
	s.only(1, 2, 3)
	s.write(s.path(3, labelFile), "garbage")
	s.starts()
	s.want("+++")
}

func TestScrubSavesAKeyThatAllDisksHaveLost(t *testing.T) {
	s := newShelf(t, 2)
	for content, want := range map[string]int{"a new key\nthe key\n": 0, "a new key\n": 2} {
		s.write(s.path(1, SSEKey), content)
		s.write(s.path(2, SSEKey), content)
		if damage, err := s.set.Journal(t.Context()).Scrub(); err != nil {
			t.Errorf("with %q: %v", content, err)
		} else if len(damage) != want {
			t.Errorf("with %q: the scrub finds %v, want %d findings", content, damage, want)
		}
	}
	if saved, _ := filepath.Glob(s.path(1, SSEKey+".in-use-*")); len(saved) != 1 {
		t.Errorf("the key in use was saved as %v, want one file", saved)
	} else if got := s.read(saved[0]); got != "the key\n" {
		t.Errorf("saved key = %q, want %q", got, "the key\n")
	}
}

func TestDamagedKeyIsOutvoted(t *testing.T) {
	s := newShelf(t, 2)
	s.stop()
	s.flip(s.path(1, SSEKey), 2)
	damaged := s.read(s.path(1, SSEKey))
	s.starts()
	kept, _ := filepath.Glob(s.path(1, SSEKey+".outvoted-*"))
	if got, want := s.read(s.path(1, SSEKey)), "the key\n"; got != want {
		t.Errorf("the key is %q, want %q", got, want)
	}
	if len(kept) != 1 {
		t.Fatalf("%v were kept, want one file", kept)
	}
	if got := s.read(kept[0]); got != damaged {
		t.Errorf("the kept file has %q, want %q", got, damaged)
	}
	s.stop()
	s.write(s.path(1, SSEKey), "one")
	s.write(s.path(2, SSEKey), "another")
	s.refuses("differ, but each disk needs the same keys")
}

// The key is changed while two of five disks are absent. They are the majority of a later start.
func TestChangedKeyIsKept(t *testing.T) {
	s := newShelf(t, 5)
	s.only(1, 2, 3)
	for disk := 1; disk <= 3; disk++ {
		s.write(s.path(disk, SSEKey), "new key")
	}
	s.starts()
	s.only(3, 4, 5)
	s.starts()
	if got := s.read(s.path(5, SSEKey)); got != "new key" {
		t.Errorf("the key is %q", got)
	}
}

func TestUnmountedFolderIsNotFilled(t *testing.T) {
	s := newShelf(t, 3)
	s.stop()
	for _, path := range s.o.Paths {
		s.write(s.o.Fstab, "LABEL=disk "+path+" ext4 nofail 0 2\n")
	}
	s.must(os.RemoveAll(s.path(3)))
	s.starts()
	s.want("++-")
	if err := s.set.Add(t.Context(), s.path(3), false); !strings.Contains(fmt.Sprint(err), "is not mounted") {
		t.Error(err)
	}
	if _, err := os.Stat(s.path(3)); err == nil {
		t.Error("the folder was created")
	}
	s.write(s.path(3, NewFile), "")
	s.await("+++")

	s.stop()
	s.must(os.RemoveAll(s.path(1)), os.RemoveAll(s.path(2)), os.RemoveAll(s.path(3)))
	s.refuses("Nothing was changed. Mount all disks")
}

// A server that was writing during the unmount may leave such files. They do not make the folder the missing disk.
func TestUnmountedFolderWithoutALabelDoesNotJoin(t *testing.T) {
	s := newShelf(t, 3)
	s.stop()
	s.must(os.RemoveAll(s.path(3)), os.MkdirAll(s.path(3, omDirName, "log"), 0o750))
	s.write(s.path(3, omDirName, "log", "segment"), "entries")
	s.write(s.o.Fstab, "LABEL=disk "+s.path(3)+" ext4 nofail 0 2\n")
	s.starts()
	s.want("++-")
	s.write(s.path(3, NewFile), "")
	s.await("+++")
}

func TestWhichEmptyFoldersAreFilled(t *testing.T) {
	folder := func(path, mount string, device uint64) *Disk {
		return &Disk{resolved: path, mount: mount, device: device}
	}
	const first = 1 << 60 // no real device has such a number
	others, members := []*Disk{folder("/a/data", "/a", first)}, []Member{{Mount: "/a"}, {Mount: "/b"}}
	for name, c := range map[string]struct {
		*Disk
		want bool
	}{
		"a mount point":                 {folder("/c", "/c", first+1), true},
		"where a member was mounted":    {folder("/b/data", "/b", first+1), true},
		"below a mount point":           {folder("/mnt/b", "/mnt", first+1), false},
		"on the disk of another member": {folder("/b", "/b", first), false},
		"on the system disk":            {folder("/b", "/b", statFolder("/").device), false},
	} {
		if err := checkOnOwnDisk(c.Disk, others, members); (err == nil) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMissingMountPoint(t *testing.T) {
	const fstab = `# /dev/sda /old ext4
/dev/sda / ext4
/dev/sdb /mnt auto nofail
/dev/sdc	/srv/my\040disk/	xfs
/dev/sdd /data xfs
/dev/sde none swap
`
	const mounted = "overlay / overlay\n/dev/sdd /data xfs\n/dev/sdf /mnt/usb vfat\n"
	for dir, want := range map[string]string{"/home/data": "", "/old": "", "/data/a": "", "/mnt/usb/a": "", "/mnt2": "",
		"/mnt": "/mnt", "/mnt/a": "/mnt", "/srv/my disk/a/b": "/srv/my disk"} {
		if got := missingMountPoint(dir, mountPoints(fstab), mountPoints(mounted)); got != want {
			t.Errorf("%s: %q, want %q", dir, got, want)
		}
	}
}

func TestLostKeyHasNoVote(t *testing.T) {
	s := newShelf(t, 2)
	s.stop()
	for disk := 1; disk <= 2; disk++ {
		s.write(s.path(disk, SSEKey), string(make([]byte, 8)))
	}
	s.refuses("every copy of a key is damaged")
	s.write(s.path(2, SSEKey), "the key\n")
	s.starts()
	if got := s.read(s.path(1, SSEKey)); got != "the key\n" {
		t.Errorf("the key is %q", got)
	}
}

func TestFilesOfAnotherUserAreNoLostDisks(t *testing.T) {
	s := newShelf(t, 2)
	advice := s.set.withAdvice(errors.Join(errNoJournal, os.ErrPermission)).Error()
	for _, want := range []string{"chown -R", s.path(2)} {
		if !strings.Contains(advice, want) {
			t.Errorf("the advice is %q, want one with %q", advice, want)
		}
	}
	if strings.Contains(advice, "disk recover") {
		t.Errorf("the advice is %q, want one without a recovery", advice)
	}
}

func TestCopyLeavesTheAddedDiskOfItsOriginalAlone(t *testing.T) {
	s, copied := newShelf(t, 2), emptyShelf(t, 2)
	added := s.path(2) + "-added"
	s.must(s.set.Add(t.Context(), added, false))
	s.stop()
	label := s.read(filepath.Join(added, labelFile))
	s.must(os.CopyFS(copied.path(1), os.DirFS(s.path(1))), os.CopyFS(copied.path(2), os.DirFS(s.path(2))))
	copied.refuses("does not name: " + added)
	if _, err := Recover(t.Context(), copied.o, ""); !strings.Contains(fmt.Sprint(err), "does not name: "+added) {
		t.Errorf("the recovery of the copy: %v", err)
	}

	copied.o.Paths, copied.records = append(copied.o.Paths, copied.path(2)+"-added"), slices.Clone(s.records)
	s.must(os.CopyFS(copied.path(3), os.DirFS(added)))
	copied.starts()
	copied.want("+++")
	copied.append(1, 10)
	copied.o.Paths = copied.o.Paths[:2]
	copied.starts()
	if got := s.read(filepath.Join(added, labelFile)); got != label {
		t.Errorf("the copy has written to the original: label = %q, want %q", got, label)
	}
	s.starts()
}

func TestMovedStoreStartsWithoutItsLostAddedDisk(t *testing.T) {
	s := newShelf(t, 2)
	added := s.path(2) + "-added"
	s.must(s.set.Add(t.Context(), added, false))
	s.stop()
	s.must(os.Rename(s.path(1), s.path(1)+"-moved"))
	s.o.Paths[0] += "-moved"
	s.refuses("name all its disks")
	s.must(os.RemoveAll(added))
	s.starts()
}

func TestCopyOfOneDiskJoinsTheOthersOnlyWithoutItsOriginal(t *testing.T) {
	s := newShelf(t, 3)
	s.stop()
	original := s.path(1)
	s.o.Paths[0] += "-copy"
	s.must(os.CopyFS(s.path(1), os.DirFS(original)))
	s.refuses("first unmount or rename " + original)
	s.must(os.Rename(original, original+"-old"), os.Symlink(s.path(1), original)) // a second name is no copy
	s.starts()
	s.want("+++")
}

func TestCopyDoesNotShareTheTablesOfItsOriginal(t *testing.T) {
	s, copied := newShelf(t, 2), emptyShelf(t, 2)
	s.must(s.set.updateState(t.Context(), func(next *state) { next.Tables = "tables-original" }))
	s.stop()
	s.must(os.CopyFS(copied.path(1), os.DirFS(s.path(1))), os.CopyFS(copied.path(2), os.DirFS(s.path(2))))
	copied.o.TablesDir, copied.records = t.TempDir(), slices.Clone(s.records)
	s.must(os.Mkdir(filepath.Join(copied.o.TablesDir, "tables-original"), 0o700))
	copied.refuses("may also use " + copied.o.TablesDir)
	for _, path := range s.o.Paths { // nobody can read through a link that points to itself
		s.must(os.RemoveAll(path), os.Symlink(path, path))
	}
	copied.refuses("may also use " + copied.o.TablesDir)
	copied.o.TablesDir = t.TempDir()
	copied.starts()
}

func TestCopyThatHasRunTakesNoDiskOfItsOriginal(t *testing.T) {
	s, copied := newShelf(t, 3), emptyShelf(t, 2)
	s.stop()
	s.must(os.CopyFS(copied.path(1), os.DirFS(s.path(1))), os.CopyFS(copied.path(2), os.DirFS(s.path(2))))
	copied.records = slices.Clone(s.records)
	copied.starts()
	copied.append(1, 10)
	copied.stop()
	copied.o.Paths = append(copied.o.Paths, s.path(3))
	copied.refuses("mixes the folders")
	s.starts()
}
