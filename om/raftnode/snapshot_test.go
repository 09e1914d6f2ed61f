package raftnode

import (
	"errors"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// After a snapshot was installed, raft deletes the log before it. If the process ended in between,
// the log would get a gap, and raft-wal refuses to append after a gap.
func TestOlderLogBehindAnInstalledSnapshotIsDropped(t *testing.T) {
	tests := []struct {
		checkpoint, applied, last uint64
		wantLast                  uint64
		wantErr                   bool
	}{
		{checkpoint: 100, applied: 100, last: 5, wantLast: 0},
		{checkpoint: 100, applied: 120, last: 5, wantLast: 0},
		{checkpoint: 5, applied: 5, last: 5, wantLast: 5},
		{checkpoint: 3, applied: 5, last: 5, wantLast: 5},
		{checkpoint: 100, applied: 99, last: 5, wantLast: 5, wantErr: true},
	}
	for _, tt := range tests {
		dir := t.TempDir()
		logs, err := openLogStore(filepath.Join(dir, "log"), 1<<20, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		for i := range tt.last {
			if err := logs.StoreLog(&raft.Log{Index: i + 1, Term: 1}); err != nil {
				t.Fatal(err)
			}
		}
		s, err := openSnapshots(filepath.Join(dir, "snapshot"), logs)
		if err != nil {
			t.Fatal(err)
		}
		meta := raft.SnapshotMeta{Index: tt.checkpoint, Term: 1}
		if err := s.setCheckpoint(&checkpoint{Meta: meta, TableIndex: tt.checkpoint}); err != nil {
			t.Fatal(err)
		}
		s, err = openSnapshots(s.dir, logs)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.index(); got != tt.checkpoint {
			t.Fatalf("index of the checkpoint: got %v, want %v", got, tt.checkpoint)
		}
		if err := s.recoverAtStart(tt.applied, 0); (err != nil) != tt.wantErr {
			t.Errorf("%+v: %v", tt, err)
		}
		if last, err := logs.LastIndex(); err != nil {
			t.Errorf("%+v: %v", tt, err)
		} else if last != tt.wantLast {
			t.Errorf("%+v: last entry of the log: got %v, want %v", tt, last, tt.wantLast)
		}
		if !tt.wantErr && tt.wantLast == 0 {
			if err := logs.StoreLog(&raft.Log{Index: tt.checkpoint + 1, Term: 1}); err != nil {
				t.Errorf("%+v: %v", tt, err)
			}
		}
		if err := logs.close(); err != nil {
			t.Error(err)
		}
	}
}

// TestLogThatLostItsEnd: raft-wal treats a truncated log like one with a torn last write, and
// continues with the rest. Then acknowledged entries would be lost, or new entries before the
// checkpoint would be skipped.
func TestLogThatLostItsEnd(t *testing.T) {
	for _, tt := range []struct {
		last, checkpoint, newest uint64
		purged                   bool // nothing is left in the log, because the checkpoint covers it
		refused                  bool
	}{
		{last: 9, checkpoint: 5, newest: 9},
		{last: 9, checkpoint: 5, newest: 7},
		{last: 8, checkpoint: 5, newest: 9, refused: true},
		{last: 4, checkpoint: 5, newest: 5, refused: true},
		{last: 0, checkpoint: 5, newest: 5, refused: true},
		{last: 5, checkpoint: 5, newest: 5, purged: true},
		{last: 5, checkpoint: 5, newest: 6, purged: true, refused: true},
		{last: 4, checkpoint: 5, newest: 5, purged: true, refused: true},
	} {
		dir := t.TempDir()
		logs, err := openLogStore(filepath.Join(dir, "log"), 1<<20, func(err error) { t.Error(err) })
		if err != nil {
			t.Fatal(err)
		}
		for i := range tt.last {
			if err := logs.StoreLog(&raft.Log{Index: i + 1, Term: 1}); err != nil {
				t.Fatal(err)
			}
		}
		if tt.purged {
			if err := errors.Join(logs.DeleteRange(1, tt.last), logs.close()); err != nil {
				t.Fatal(err)
			}
			if logs, err = openLogStore(filepath.Join(dir, "log"), 1<<20, func(err error) { t.Error(err) }); err != nil {
				t.Fatal(err)
			}
		}
		s, err := openSnapshots(filepath.Join(dir, "snapshot"), logs)
		if err != nil {
			t.Fatal(err)
		}
		meta := raft.SnapshotMeta{Index: tt.checkpoint, Term: 1}
		m := &checkpoint{Meta: meta, TableIndex: tt.checkpoint, LogReaches: true}
		if err := s.setCheckpoint(m); err != nil {
			t.Fatal(err)
		}
		if err := s.recoverAtStart(tt.checkpoint, tt.newest); tt.refused && !errors.Is(err, ErrCorruptLog) {
			t.Errorf("%+v: got %v, want %v", tt, err, ErrCorruptLog)
		} else if !tt.refused && err != nil {
			t.Errorf("%+v: got %v, want no error", tt, err)
		}
		if err := logs.close(); err != nil {
			t.Error(err)
		}
	}
}

// A checkpoint never moves back. An own checkpoint may be completed after a newer one was received.
func TestCheckpointNeverGoesBack(t *testing.T) {
	s, err := openSnapshots(t.TempDir(), &logStore{})
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []uint64{5, 9, 7} {
		if err := s.setCheckpoint(&checkpoint{Meta: raft.SnapshotMeta{Index: i}}); err != nil {
			t.Fatal(err)
		}
	}
	if s.index() != 9 {
		t.Errorf("checkpoint at %d", s.index())
	}
}

// The export of a snapshot can take minutes. The node must answer its peers and metrics in the meantime.
func TestAnswersDuringAnExport(t *testing.T) {
	n := openOne(t, oneConfig(t, t.TempDir()))
	defer closeNode(t, n)
	n.fsm.mu.Lock() // the export waits for the table
	var exporting sync.WaitGroup
	exporting.Go(func() {
		_, r, err := n.snaps.Open("")
		if err == nil {
			err = r.(*lazySnapshot).export(new(raft.InstallSnapshotRequest))
		}
		if err != nil {
			t.Error(err)
			return
		}
		_ = r.Close()
	})
	for n.snaps.spooling.TryLock() { // until the export has begun
		n.snaps.spooling.Unlock()
		runtime.Gosched()
	}
	answered := make(chan error, 1)
	exporting.Go(func() {
		n.Stats()
		_, err := n.Group()
		_, listed := n.snaps.List() // takes the lock of checkpoints
		answered <- errors.Join(err, listed, n.snaps.dropSpool())
	})
	select {
	case err := <-answered:
		if err != nil {
			t.Error(err)
		}
	case <-testContext(t).Done():
		t.Error("the request was not answered before the timeout")
	}
	n.fsm.mu.Unlock()
	exporting.Wait()
}
