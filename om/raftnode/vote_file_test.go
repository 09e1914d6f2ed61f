package raftnode

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// voted returns the directory of a log that has a vote in term 7.
func voted(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	logs, err := openLogStore(dir, 1<<20, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	v := logs.votes
	if err := errors.Join(v.SetUint64([]byte("CurrentTerm"), 7), v.SetUint64([]byte("LastVoteTerm"), 7),
		v.Set([]byte("LastVoteCand"), []byte("one")), logs.close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// vote returns the vote in dir.
func vote(t *testing.T, dir string) (term uint64, candidate string, err error) {
	t.Helper()
	logs, err := openLogStore(dir, 1<<20, func(error) {})
	if err != nil {
		return 0, "", err
	}
	defer func() {
		if err := logs.close(); err != nil {
			t.Error(err)
		}
	}()
	term, err = logs.votes.GetUint64([]byte("LastVoteTerm"))
	who, whoErr := logs.votes.Get([]byte("LastVoteCand"))
	return term, string(who), errors.Join(err, whoErr)
}

// Whichever bit of the log's files flips, an om does not forget its vote. Otherwise it could vote
// twice in a term, and the term could have two leaders.
func TestFlippedBitIsNoSecondVote(t *testing.T) {
	testenv.Long(t)
	dir := voted(t)
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for at := 0; at < min(len(whole), 32<<10); at += 61 {
			if whole[at] == 0 && at%8 != 0 {
				continue
			}
			flipped := bytes.Clone(whole)
			flipped[at] ^= 1 << (at % 8)
			copied := t.TempDir()
			copyDir(t, dir, copied)
			if err := os.WriteFile(filepath.Join(copied, filepath.Base(path)), flipped, 0o600); err != nil {
				t.Fatal(err)
			}
			if term, who, err := vote(t, copied); err == nil && term != 7 {
				t.Fatalf("a bit at %v of %v: term of the vote: got %v, want 7", at, filepath.Base(path), term)
			} else if err == nil && who != "one" {
				t.Fatalf("a bit at %v of %v: candidate: got %q, want %q", at, filepath.Base(path), who, "one")
			}
		}
	}
}

// If one copy is torn or damaged, it is repaired. If both are damaged, the om must not vote.
func TestVotesHaveTwoCopies(t *testing.T) {
	dir := voted(t)
	path := filepath.Join(dir, votesFile)
	spoil := func(at ...int64) {
		t.Helper()
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, at := range at {
			if _, err := f.WriteAt([]byte("torn"), at+20); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for _, at := range []int64{0, ballotSize, 0} {
		spoil(at)
		term, who, err := vote(t, dir)
		if err != nil {
			t.Fatalf("the copy at %d is damaged: %v", at, err)
		}
		if term != 7 {
			t.Errorf("the copy at %d is damaged: the term is %d, want 7", at, term)
		}
		if who != "one" {
			t.Errorf("the copy at %d is damaged: the candidate is %q, want one", at, who)
		}
	}
	spoil(0, ballotSize)
	if _, _, err := vote(t, dir); !errors.Is(err, ErrDamaged) {
		t.Errorf("both copies are damaged: %v", err)
	}
}

func TestScrubRepairsACopyOfTheVotes(t *testing.T) {
	logs, _ := testLog(t, voted(t), 1<<20)
	harm(t, logs.votes.path, "LastVoteCand")
	for _, want := range []bool{true, false} {
		repaired, err := logs.votes.scrub()
		if repaired != want {
			t.Errorf("repaired: got %v, want %v", repaired, want)
		}
		if err != nil {
			t.Errorf("scrub: %v", err)
		}
	}
}

// badSectors is a file of votes in which the copies at some offsets can be neither read nor written.
type badSectors struct {
	*os.File
	at []int64
}

func (f badSectors) fault(op string, off int64, length int) error {
	for _, bad := range f.at {
		if off < bad+ballotSize && bad < off+int64(length) {
			return &fs.PathError{Op: op, Path: f.Name(), Err: syscall.EIO}
		}
	}
	return nil
}

func (f badSectors) ReadAt(p []byte, off int64) (int, error) {
	if err := f.fault("read", off, len(p)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func (f badSectors) WriteAt(p []byte, off int64) (int, error) {
	if err := f.fault("write", off, len(p)); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

// onBadSectors opens the votes in dir with bad sectors at some offsets.
func onBadSectors(t *testing.T, dir string, at ...int64) badSectors {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, votesFile), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := file.Close(); err != nil {
			t.Error(err)
		}
	})
	return badSectors{File: file, at: at}
}

// An unreadable copy is like a damaged one: the other one is enough. Both are written to a new
// file, because writing to the bad sector fails as well.
func TestUnreadableVoteIsWrittenAnew(t *testing.T) {
	dir := voted(t)
	path := filepath.Join(dir, votesFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []int64{0, ballotSize} {
		spoilt := bytes.Clone(whole)
		clear(spoilt[bad : bad+ballotSize])
		if err := os.WriteFile(path, spoilt, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := recoverVotes(path, onBadSectors(t, dir, bad)); err != nil {
			t.Fatalf("the copy at %d can't be read: %v", bad, err)
		}
		if now, err := os.ReadFile(path); err != nil {
			t.Errorf("the copy at %v: %v", bad, err)
		} else if !bytes.Equal(now, whole) {
			t.Errorf("the copy at %v: not written anew: the file differs from the undamaged one", bad)
		}
		term, who, err := vote(t, dir)
		if err != nil {
			t.Fatalf("the copy at %d is unreadable: %v", bad, err)
		}
		if term != 7 {
			t.Errorf("the copy at %d is unreadable: the term is %d, want 7", bad, term)
		}
		if who != "one" {
			t.Errorf("the copy at %d is unreadable: the candidate is %q, want one", bad, who)
		}
	}
}

// Without a good copy, the om must not vote. If one copy cannot be read, this is not damage,
// because that copy may be good. Damaged state would be moved.
func TestNoVoteWithoutAGoodCopy(t *testing.T) {
	dir := voted(t)
	path := filepath.Join(dir, votesFile)
	refused := func(bad ...int64) {
		t.Helper()
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		_, err = recoverVotes(path, onBadSectors(t, dir, bad...))
		if err == nil {
			t.Fatalf("unreadable at %v: got no error, want one", bad)
		}
		if errors.Is(markAsDamage(err), ErrDamaged) {
			t.Fatalf("unreadable at %v: got %v, want an error that does not count as damage", bad, err)
		}
		if strings.Contains(err.Error(), "\n") {
			t.Errorf("got %q, want an error of one line", err)
		}
		for _, want := range []string{path, "another disk"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
		if after, err := os.ReadFile(path); err != nil {
			t.Error(err)
		} else if !bytes.Equal(before, after) {
			t.Error("the file was refused and changed all the same, want it untouched")
		}
	}
	refused(0, ballotSize)
	spoilt, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	spoilt[ballotSize+20] ^= 1
	if err := os.WriteFile(path, spoilt, 0o600); err != nil {
		t.Fatal(err)
	}
	refused(0)
}

// An unreadable copy may be the newer one. Its vote was never sent, because Set succeeds only
// when both copies are written. So either copy has every vote that counts.
func TestVoteNeedsBothCopies(t *testing.T) {
	for _, bad := range []int64{0, ballotSize} {
		dir := voted(t)
		disk := onBadSectors(t, dir)
		now, err := recoverVotes(filepath.Join(dir, votesFile), disk)
		if err != nil {
			t.Fatal(err)
		}
		disk.at = []int64{bad}
		v := &votes{file: disk, current: now}
		if err := v.Set([]byte("LastVoteCand"), []byte("two")); err == nil {
			t.Errorf("a vote counts without its copy at %d", bad)
		}
		if who, err := v.Get([]byte("LastVoteCand")); err != nil {
			t.Errorf("after a vote that failed: %v", err)
		} else if string(who) != "one" {
			t.Errorf("after a vote that failed: remembered candidate: got %q, want %q", string(who), "one")
		}
	}
}

// recordedFile notes the writes and the syncs of a file.
type recordedFile struct {
	voteFile
	calls *[]string
}

func (f recordedFile) WriteAt(p []byte, off int64) (int, error) {
	*f.calls = append(*f.calls, "write")
	return f.voteFile.WriteAt(p, off)
}

func (f recordedFile) Sync() error {
	*f.calls = append(*f.calls, "sync")
	return f.voteFile.Sync()
}

// A power loss must neither take a vote that was sent, nor tear both copies.
func TestEachCopyOfAVoteIsSynced(t *testing.T) {
	v, err := openVotes(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var calls []string
	v.file = recordedFile{v.file, &calls}
	err = errors.Join(v.SetUint64([]byte("CurrentTerm"), 7), v.file.Close())
	if got := strings.Join(calls, " "); err != nil {
		t.Error(err)
	} else if got != "write sync write sync" {
		t.Errorf("calls: got %q, want %q", got, "write sync write sync")
	}
}
