package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestWriteRestoresADeletedOrReplacedSegment(t *testing.T) {
	for name, lose := range map[string]func(path string, older []byte) error{
		"deleted":  func(path string, _ []byte) error { return os.Remove(path) },
		"replaced": func(path string, older []byte) error { return atomicfile.ReplaceFile(path, older, atomicfile.Sync) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := testenv.FastTempDir(t)
			for _, want := range []uint64{4, 8} { // a new segment, then a reopened one
				s, store := testLog(t, dir, smallSegment)
				store(1, nil)
				path, older := onlySegment(t, dir)
				store(1, nil)
				if err := lose(path, older); err != nil {
					t.Fatal(err)
				}
				store(2, nil)
				if err := errors.Join(s.GetLog(want, new(raft.Log)), s.close()); err != nil {
					t.Fatal(err)
				}
				_, content := onlySegment(t, dir)
				if last, err := readableEnd(t, path, content); err != nil {
					t.Fatal(err)
				} else if last != want {
					t.Fatalf("last entry of the log: got %v, want %v", last, want)
				}
			}
		})
	}
}

func TestOnlyOMAcknowledgesNothingWithoutItsLog(t *testing.T) {
	cfg := oneConfig(t, testenv.FastTempDir(t))
	cfg.Fatal = func(err error) { t.Errorf("the om has stopped, want it to stay up for a backup: %v", err) }
	n := openOne(t, cfg)
	defer closeNode(t, n)
	dir := filepath.Join(cfg.Dir, "log")
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"first", "second"} {
		if _, err := n.Change(t.Context(), createVolume(name)); !errors.Is(err, ozerr.Unavailable) {
			t.Errorf("the %s change: got %v, want Unavailable", name, err)
		}
	}

	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Change(t.Context(), createVolume("second")); err != nil {
		t.Errorf("repeating the refused change after the log is back: got %v, want no error", err)
	}
}

// A follower's acknowledgement counts towards the majority, so an om with peers must stop.
func TestWriteToADeletedLogIsFatal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s, store := testLog(t, dir, smallSegment)
	store(1, nil)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	var fatal error
	s.fatal = func(err error) { fatal = err }
	if err := s.StoreLog(&raft.Log{Index: 2}); err == nil {
		t.Error("the write: got no error, want one")
	}
	if fatal == nil {
		t.Error("the om goes on, want it to stop")
	}
}

// The other directory may belong to another store, whose disk was mounted late.
func TestSegmentInAnotherDirectoryIsNotOverwritten(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	s, store := testLog(t, dir, smallSegment)
	store(1, nil)
	if err := errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old"))); err != nil {
		t.Fatal(err)
	}
	_, before := onlySegment(t, dir)
	s.fatal = func(error) {} // StoreLog returns the error too
	err := s.StoreLog(&raft.Log{Index: 2})
	_, after := onlySegment(t, dir)
	if err == nil {
		t.Error("the write: got no error, want one")
	}
	if !bytes.Equal(before, after) {
		t.Error("the write has changed the other segment, want it untouched")
	}
}
