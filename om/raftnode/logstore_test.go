package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// testLog opens a log whose fatal errors fail the test. store appends n records with data.
func testLog(t *testing.T, dir string, segment int) (s *logStore, store func(n int, data []byte)) {
	t.Helper()
	s, err := openLogStore(dir, segment, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.close() })
	return s, func(n int, data []byte) {
		t.Helper()
		for range n {
			last, err := s.LastIndex()
			if err != nil {
				t.Fatal(err)
			}
			if err := s.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: data}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A bad sector can have any content, such as zeros. raft-wal panics on some of it.
func TestGarbageBeforeTheCheckpointIsCutOff(t *testing.T) {
	for _, garbage := range []byte{0, 0x80, 0xff} {
		t.Run(fmt.Sprintf("%#x", garbage), func(t *testing.T) {
			dir := t.TempDir()
			s, store := testLog(t, dir, 1<<20)
			needle := strings.Repeat("needle", 100)
			store(6, []byte("before"))
			store(1, []byte(needle))
			store(10, []byte("behind"))
			s.checkpointIndex.Store(15)
			const head = 5 // of the record: index, term, type, length
			spoil(t, dir, needle, head, func(b []byte) { copy(b, bytes.Repeat([]byte{garbage}, len(b))) })
			var l raft.Log
			if err := s.GetLog(7, &l); !errors.Is(err, raft.ErrLogNotFound) {
				t.Errorf("the bad record: %v", err)
			}
			if err := s.GetLog(8, &l); err != nil {
				t.Errorf("the record after the bad one: %v", err)
			} else if string(l.Data) != "behind" {
				t.Errorf("the record after the bad one: data: got %q, want %q", string(l.Data), "behind")
			}
		})
	}
}

// spoil changes each occurrence of text in the log files of dir, including some bytes before it.
// There must be at least one.
func spoil(t *testing.T, dir, text string, before int, change func([]byte)) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for at := bytes.Index(b, []byte(text)); at >= 0; at = bytes.Index(b, []byte(text)) {
			part := b[at-before : at+len(text)]
			change(part)
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.WriteAt(part, int64(at-before))
			if err := errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
			found = true
		}
	}
	if !found {
		t.Fatalf("no %.20q in %s", text, dir)
	}
}

// raft may delete records at either end of the log while it is verified. That is not damage.
func TestScrubBesideCuts(t *testing.T) {
	testenv.Long(t)
	for _, end := range []string{"old", "new"} {
		t.Run(end, func(t *testing.T) {
			s, store := testLog(t, t.TempDir(), 8<<10)
			data := bytes.Repeat([]byte("x"), 3000)
			store(10, data)
			stop := make(chan struct{})
			var scrubs sync.WaitGroup
			for range 4 {
				scrubs.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
						}
						if err := s.verify(func() bool { return !isClosed(stop) }); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			for range testenv.Cases(100) {
				store(6, data)
				first, _ := s.FirstIndex()
				last, _ := s.LastIndex()
				from, to := first, last-7
				if end == "new" {
					from, to = last-5, last
				}
				if err := s.DeleteRange(from, to); err != nil {
					t.Fatal(err)
				}
			}
			close(stop)
			scrubs.Wait()
		})
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// The next start would open the copy, and miss whatever is written to the original.
func TestNoWriteSucceedsInAReplacedLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	var fatal error
	s, err := openLogStore(dir, 1<<20, func(err error) { fatal = err })
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	err = errors.Join(s.StoreLog(&raft.Log{Index: 1}), os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.StoreLog(&raft.Log{Index: 2}); err == nil {
		t.Error("write to a replaced directory: got no error, want one")
	} else if fatal == nil {
		t.Error("reported fatal error: got none, want one")
	}
}

func TestReplacedListOfSegmentsLosesNoEntry(t *testing.T) {
	dir, data := testenv.FastTempDir(t), make([]byte, smallSegment/4)
	s, store := testLog(t, dir, smallSegment)
	store(10, data)
	list := filepath.Join(dir, "wal-meta.db")
	content, err := os.ReadFile(list)
	if err := errors.Join(err, os.Remove(list), os.WriteFile(list, content, 0o600), s.DeleteRange(1, 9)); err != nil {
		t.Fatal(err)
	}
	s.fatal = func(error) {}
	acknowledged := uint64(10)
	for acknowledged < 30 && s.StoreLog(&raft.Log{Index: acknowledged + 1, Data: data}) == nil {
		acknowledged++
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	s, store = testLog(t, dir, smallSegment)
	if last, err := s.LastIndex(); err != nil {
		t.Error(err)
	} else if last != acknowledged {
		t.Errorf("last entry of the log: got %v, want %v", last, acknowledged)
	}
	store(1, data)
}
