package raftnode

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// storedState describes the parts of a node's stored state. 0 means that a part is empty.
type storedState struct {
	term        uint64 // current term; a bootstrapped log has 1
	first, last uint64 // indexes of the log
	lastTerm    uint64 // of the last log entry; set only by readStateWithLastTerm
	checkpoint  uint64 // index of the checkpoint
	applied     uint64 // index of the table
}

// empty reports whether the node never was in a group. Such a node must not vote before a
// group has added it: it may have voted earlier and then lost its state.
func (m storedState) empty() bool { return m == storedState{} }

// fresh reports whether the state contains at most the first log entry and there never was an
// election.
func (m storedState) fresh() bool {
	isOnlyBootstrapped := m.term <= 1 && m.last <= 1
	return isOnlyBootstrapped && !m.hasApplied()
}

func (m storedState) hasApplied() bool { return m.checkpoint > 0 || m.applied > 0 }

// checkComplete returns ErrDamaged if a part of the state is missing.
func (m storedState) checkComplete() error {
	hasEntries := m.last > 0 || m.hasApplied()
	switch {
	case m.term == 0 && hasEntries:
		return fmt.Errorf(
			"%w: the votes are missing, but the log ends at entry %d, the checkpoint is at %d and the table at %d",
			ErrDamaged, m.last, m.checkpoint, m.applied)
	case m.term < m.lastTerm: // a term is durable before its first entry
		return fmt.Errorf("%w: the log is of term %d, but the last vote of term %d", ErrDamaged, m.lastTerm, m.term)
	case m.first > 1 && m.checkpoint == 0:
		return fmt.Errorf("%w: the log begins at entry %d, but the checkpoint is missing", ErrDamaged, m.first)
	}
	return nil
}

// readState reads the state from the stores, before raft is started or while it runs.
func (n *Node) readState() (stored storedState, err error) {
	if stored.first, err = n.logs.FirstIndex(); err != nil {
		return stored, err
	}
	if stored.last, err = n.logs.LastIndex(); err != nil {
		return stored, err
	}
	if stored.term, err = n.logs.term(); err != nil {
		return stored, err
	}
	stored.checkpoint = n.snaps.index()
	stored.applied = n.fsm.applied.get()
	return stored, nil
}

// readStateWithLastTerm also returns the term of the last log entry. The log must not change
// meanwhile, so only Open calls it.
func (n *Node) readStateWithLastTerm() (m storedState, err error) {
	if m, err = n.readState(); err != nil || m.last == 0 {
		return m, err
	}
	var l raft.Log
	err = n.logs.GetLog(m.last, &l)
	m.lastTerm = l.Term
	return m, err
}

// check compares checkpoint, table and log before raft starts. applied is the table's durable
// index, newest the highest index of any of its rows. An entry is durable in the log before it
// is applied. So a log that ends earlier has lost entries, maybe acknowledged ones, and the
// node must not vote.
func (s *snapshots) check(applied, newest uint64) error {
	if err := s.finishInstall(applied); err != nil {
		return err
	}
	var saved checkpoint
	if s.checkpoint != nil {
		saved = *s.checkpoint
	}
	if applied < saved.TableIndex {
		return fmt.Errorf("raftnode: the table is at entry %d, but the checkpoint says %d: "+
			"state was lost; wipe this node and let it rejoin", applied, saved.TableIndex)
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	// The file of votes has an index that the log is known to have reached.
	reached, err := s.logs.reached()
	if err != nil {
		return err
	}
	end := max(last, s.logs.purged) // an empty log still knows where it ended
	reached = max(reached, newest)
	lacksAppliedEntry := reached > max(end, saved.Meta.Index)
	lacksCheckpointEntry := saved.LogReaches && end < saved.Meta.Index // only a received snapshot is ahead of the log
	if lacksAppliedEntry || lacksCheckpointEntry {
		return fmt.Errorf("%w: the end of the log was lost: the log ends at entry %d, but entry %d was already applied",
			ErrCorruptLog, end, max(reached, saved.Meta.Index))
	}
	return s.dropReplacedLog(saved.Meta, last)
}

// dropReplacedLog deletes a log that ends before the checkpoint, or has another entry at its index. Such a log remains
// if the process exits after a snapshot was installed and before raft has deleted the older log.
func (s *snapshots) dropReplacedLog(checkpoint raft.SnapshotMeta, last uint64) error {
	var l raft.Log
	conflicts := s.logs.GetLog(checkpoint.Index, &l) == nil && l.Term != checkpoint.Term
	continuesCheckpoint := last >= checkpoint.Index && !conflicts
	if last == 0 || continuesCheckpoint {
		return nil
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	return s.logs.DeleteRange(first, last)
}
