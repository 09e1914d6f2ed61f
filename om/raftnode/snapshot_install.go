package raftnode

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// sink is a snapshot that is being written. See snapshots.Create.
type sink struct {
	store *snapshots
	meta  raft.SnapshotMeta
	file  *os.File // of a received snapshot; nil before the first byte
}

// ID returns the id of the snapshot.
func (k *sink) ID() string { return k.meta.ID }

// Write receives the next bytes from the leader.
func (k *sink) Write(b []byte) (int, error) {
	if k.file == nil {
		if !k.store.needed(k.meta.Index, k.meta.Term) { // that has changed since filter checked it
			return 0, fmt.Errorf("raftnode: this node already has entry %d of the received snapshot", k.meta.Index)
		}
		f, err := os.Create(filepath.Join(k.store.dir, incomingFile))
		if err != nil {
			return 0, err
		}
		k.file = f
	}
	n, err := k.file.Write(b)
	failpoint.Hit("om/snapshot-mid-receive")
	k.meta.Size += int64(n)
	return n, err
}

// Close completes a received snapshot, from which raft then restores the FSM. The file is not
// synced: after a crash the leader sends it again.
func (k *sink) Close() error {
	if k.file == nil {
		return nil
	}
	path := k.file.Name()
	if err := k.file.Close(); err != nil {
		return err
	}
	k.store.mu.Lock()
	defer k.store.mu.Unlock()
	k.store.incoming = &snapshotFile{meta: k.meta, path: path}
	return nil
}

// Cancel deletes an incomplete received snapshot.
func (k *sink) Cancel() error {
	if k.file == nil {
		return nil
	}
	return errors.Join(k.file.Close(), os.Remove(k.file.Name()))
}

// Restore builds a table from a received snapshot, verifies it, replaces the old table and
// then moves the checkpoint. A crash before the last step leaves the old checkpoint with a newer
// table, which is harmless. The applied index changes at the end.
func (f *fsm) Restore(r io.ReadCloser) error {
	next := f.dir + ".restore"
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	index, term, err := table.Import(next, r, f.opts)
	if err != nil {
		return fmt.Errorf("import snapshot: %w", err)
	}
	if err := f.snaps.checkIncoming(index, term); err != nil {
		return err
	}
	if err := f.snaps.installing(); err != nil {
		return err
	}
	failpoint.Hit("om/restore-before-swap")
	f.swap(next)
	failpoint.Hit("om/restore-after-swap")
	if err := f.snaps.installed(); err != nil {
		return err
	}
	failpoint.Hit("om/restore-after-checkpoint")
	defer f.advanced()
	return f.loaded()
}

// swap replaces the table. It panics on failure, because no table is left to continue with.
func (f *fsm) swap(next string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.db.Close()
	if err == nil {
		failpoint.Hit("om/restore-mid-swap")
		err = table.Replace(f.dir, next)
	}
	if err == nil {
		f.db, err = table.Open(f.dir, f.opts)
	}
	if err != nil {
		panic(fmt.Errorf("raftnode: replace table: %w", err))
	}
}

// needed reports whether a received snapshot contains entries that this node does not have. raft
// must not see any other snapshot, because it would delete the log after it, with acknowledged
// entries. Leaders send none, but a goroutine for a removed member may still send one to the
// node that replaced it.
//
// A crash during Restore can leave the table at the snapshot's index, while neither the checkpoint nor the log has that
// entry. raft then needs the same snapshot again.
func (s *snapshots) needed(index, term uint64) bool {
	if applied := s.fsm.applied.get(); index < applied || index <= min(applied, s.index()) {
		return false
	}
	var l raft.Log
	return s.logs.GetLog(index, &l) != nil || l.Term != term
}

// checkIncoming compares the metadata of a received snapshot with its content.
func (s *snapshots) checkIncoming(index, term uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming == nil {
		return errors.New("raftnode: restore without a received snapshot")
	}
	if m := s.incoming.meta; m.Index != index || m.Term != term {
		return fmt.Errorf(
			"raftnode: the snapshot's metadata says entry %d of term %d, but its content is of entry %d of term %d",
			m.Index, m.Term, index, term)
	}
	return nil
}

// installing durably records that a received snapshot is about to replace the table.
func (s *snapshots) installing() error {
	return atomicfile.ReplaceFile(filepath.Join(s.dir, installingFile), nil, atomicfile.Sync)
}

func (s *snapshots) wasInstalling() (bool, error) {
	_, err := os.Stat(filepath.Join(s.dir, installingFile))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// installed makes the received snapshot the checkpoint and deletes its file.
func (s *snapshots) installed() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.incoming
	s.incoming = nil
	meta := in.meta
	meta.Size = 0
	if err := s.setCheckpoint(&checkpoint{Meta: meta, TableIndex: meta.Index}); err != nil {
		return err
	}
	return errors.Join(os.Remove(filepath.Join(s.dir, installingFile)), os.Remove(in.path))
}
