package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

const smallSegment = 4 << 10

// onlySegment returns the path and the content of the only segment of a log.
func onlySegment(t *testing.T, dir string) (path string, content []byte) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
	if len(paths) != 1 {
		t.Fatalf("the segments are %v", paths)
	}
	content, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	return paths[0], content
}

// readableEnd replaces the content of a segment, and returns the last index of the log if every entry is readable.
func readableEnd(t *testing.T, path string, content []byte) (uint64, error) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := openLogStore(filepath.Dir(path), smallSegment, func(err error) { t.Error(err) })
	if err != nil {
		return 0, err
	}
	last, err := s.LastIndex()
	return last, errors.Join(err, s.verify(func() bool { return true }), s.close())
}

func TestDamageIsDistinguishedFromATornWrite(t *testing.T) {
	testenv.Long(t)
	testenv.WithoutRace(t)
	dir := testenv.FastTempDir(t)
	s, store := testLog(t, dir, smallSegment)
	store(2, []byte("acknowledged"))
	_, synced := onlySegment(t, dir)
	if err := errors.Join(s.StoreLogs([]*raft.Log{{Index: 3}, {Index: 4}, {Index: 5}}), s.close()); err != nil {
		t.Fatal(err)
	}
	path, whole := onlySegment(t, dir)
	lastWrite := 0
	for synced[lastWrite] == whole[lastWrite] {
		lastWrite++
	}
	for at := range lastWrite {
		for _, bit := range []byte{1, 2, 64} {
			damaged := bytes.Clone(whole)
			damaged[at] ^= bit
			if last, err := readableEnd(t, path, damaged); err == nil && last != 5 {
				t.Errorf("with bit %d of byte %d flipped, the log silently ends at entry %d", bit, at, last)
			}
		}
	}
	for at := lastWrite; at < len(bytes.TrimRight(whole, "\x00")); at += 8 {
		torn := bytes.Clone(whole)
		clear(torn[at : at+8])
		if last, err := readableEnd(t, path, torn); err != nil {
			t.Errorf("with a write that is torn at byte %v: %v", at, err)
		} else if last < 2 {
			t.Errorf("with a write that is torn at byte %v: last entry: got %v, want at least 2", at, last)
		}
	}
}

func TestFramesInsideAnEntryAreNotTakenForAWrite(t *testing.T) {
	other := t.TempDir()
	_, store := testLog(t, other, smallSegment)
	store(5, nil)
	_, frames := onlySegment(t, other)
	for padding := range 8 {
		dir := testenv.FastTempDir(t)
		s, store := testLog(t, dir, smallSegment)
		store(1, append(make([]byte, padding), frames[:1000]...))
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		path, content := onlySegment(t, dir)
		if last, err := readableEnd(t, path, content); err != nil {
			t.Errorf("padding %v: %v", padding, err)
		} else if last != 1 {
			t.Errorf("padding %v: last entry: got %v, want 1", padding, last)
		}
	}
}

// A power failure takes the table back to an earlier state. Here the log has lost the same entries without a trace.
func TestLogThatLostItsEndIsRefusedAfterAPowerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, cfg := checkpointedNode(t)
		defer closeNode(t, n)
		cfg.Dir = testenv.FastTempDir(t)
		copyDir(t, n.cfg.Dir, cfg.Dir)
		mustPropose(t, n, createVolume("acknowledged"))
		time.Sleep(2 * checkpointTick) // simulated time
		votes, err := os.ReadFile(n.logs.votes.path)
		if err := errors.Join(err, os.WriteFile(filepath.Join(cfg.Dir, "log", votesFile), votes, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(cfg); !errors.Is(err, ErrDamaged) {
			t.Errorf("want a refused start, got %v", err)
		}
	})
}

func TestTruncationIsDistinguishedFromATornWrite(t *testing.T) {
	testenv.Long(t)
	dir := testenv.FastTempDir(t)
	s, store := testLog(t, dir, smallSegment)
	store(3, make([]byte, 40))
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	path, whole := onlySegment(t, dir)
	written := len(bytes.TrimRight(whole, "\x00"))
	for size := 1; size < written; size++ {
		if last, err := readableEnd(t, path, whole[:size]); err == nil {
			t.Fatalf("with %d of %d bytes, the log silently ends at entry %d", size, written, last)
		}
	}
	if last, err := readableEnd(t, path, whole[:written+2*frameHeader]); err != nil {
		t.Errorf("the log without its unused space: %v", err)
	} else if last != 3 {
		t.Errorf("the log without its unused space: last entry: got %v, want 3", last)
	}
}

// A crash or a full disk can interrupt the allocation of a new segment.
func TestPartlyAllocatedSegmentIsNotTakenForTruncated(t *testing.T) {
	for _, size := range []int64{0, 64} {
		dir := testenv.FastTempDir(t)
		s, _ := testLog(t, dir, smallSegment)
		path, _ := onlySegment(t, dir)
		if err := errors.Join(s.close(), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
		s, store := testLog(t, dir, smallSegment)
		store(3, nil)
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		_, content := onlySegment(t, dir)
		if last, err := readableEnd(t, path, content); err != nil {
			t.Errorf("size %v: %v", size, err)
		} else if last != 3 {
			t.Errorf("size %v: last entry: got %v, want 3", size, last)
		}
	}
}

func TestDamageAfterALargeEntryIsNotTakenForATornWrite(t *testing.T) {
	dir := testenv.FastTempDir(t)
	s, store := testLog(t, dir, 2*maxRequestBytes)
	store(1, make([]byte, maxRequestBytes))
	store(2, []byte("acknowledged"))
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	path, content := onlySegment(t, dir)
	firstCommit := segmentHeader + frameSize(content[segmentHeader:])
	secondEntry := firstCommit + frameHeader
	clear(content[secondEntry : secondEntry+frameHeader])
	if last, err := readableEnd(t, path, content); !errors.Is(err, ErrCorruptLog) {
		t.Errorf("the log ends at entry %d with the error %v, want %v", last, err, ErrCorruptLog)
	}
}

func TestDamageOfALargeEntryIsNotTakenForATornWrite(t *testing.T) {
	dir := testenv.FastTempDir(t)
	s, store := testLog(t, dir, 3*maxRequestBytes)
	store(1, []byte("intact"))
	store(2, bytes.Repeat([]byte("x"), maxRequestBytes))
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	path, content := onlySegment(t, dir)
	firstCommit := segmentHeader + frameSize(content[segmentHeader:])
	secondEntry := firstCommit + frameHeader
	clear(content[secondEntry : secondEntry+frameHeader])
	if last, err := readableEnd(t, path, content); !errors.Is(err, ErrCorruptLog) {
		t.Errorf("the log ends at entry %d with the error %v, want %v", last, err, ErrCorruptLog)
	}
}
