package raftnode

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// storedState describes the parts of a node's stored state. 0 means that a part is empty.
type storedState struct {
	currentTerm uint64 // current term; a bootstrapped log has 1
	first, last uint64 // indexes of the log
	lastLogTerm uint64 // of the last log entry; set only by readStateWithLastTerm
	checkpoint  uint64 // index of the checkpoint
	applied     uint64 // index of the table
}

// empty reports whether the node never was in a group. Such a node must not vote before a
// group has added it: it may have voted earlier and then lost its state.
func (m storedState) empty() bool { return m == storedState{} }

// fresh reports whether the state contains at most the first log entry and there never was an
// election.
func (m storedState) fresh() bool {
	isOnlyBootstrapped := m.currentTerm <= 1 && m.last <= 1
	return isOnlyBootstrapped && !m.hasApplied()
}

func (m storedState) hasApplied() bool { return m.checkpoint > 0 || m.applied > 0 }

// checkComplete returns ErrDamaged if the rest of the state shows that the vote file or the checkpoint has been lost.
func (m storedState) checkComplete() error {
	// raft writes each new term to the vote file before it stores any entry of that term. So a node with entries must
	// have a term in that file, and the term cannot be older than the last entry.
	hasEntries := m.last > 0 || m.hasApplied()
	if hasEntries && m.currentTerm == 0 {
		return fmt.Errorf(
			"%w: the votes are missing, but the log ends at entry %d, the checkpoint is at %d and the table at %d",
			ErrDamaged, m.last, m.checkpoint, m.applied)
	}
	if m.currentTerm < m.lastLogTerm {
		return fmt.Errorf("%w: the log is of term %d, but the last vote of term %d",
			ErrDamaged, m.lastLogTerm, m.currentTerm)
	}

	// The first entries of the log are deleted only after a checkpoint covers them.
	if m.first > 1 && m.checkpoint == 0 {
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
	if stored.currentTerm, err = n.logs.term(); err != nil {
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
	m.lastLogTerm = l.Term
	return m, err
}

// recoverAtStart makes sure that the checkpoint, the table and the log fit together before raft starts. It completes a
// snapshot installation that a crash has interrupted, and fails if the table or the log has lost entries.
//
// The table is complete up to the entry at tableIndex. newestRowIndex is the last entry that has written any row to it.
func (s *snapshots) recoverAtStart(tableIndex, newestRowIndex uint64) error {
	// This comes first, because it may replace the checkpoint.
	if err := s.finishInstall(tableIndex); err != nil {
		return err
	}
	var saved checkpoint
	if s.checkpoint != nil {
		saved = *s.checkpoint
	}

	if tableIndex < saved.TableIndex {
		return fmt.Errorf("raftnode: the table is at entry %d, but the checkpoint says %d: "+
			"state was lost", tableIndex, saved.TableIndex)
	}

	lastLogIndex, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	logEnd := max(lastLogIndex, s.logs.purged) // a log whose entries were all deleted still knows where it ended
	if err := s.checkLogEndNotLost(logEnd, newestRowIndex, saved); err != nil {
		return err
	}

	// An interrupted installation may have left behind the entries that the snapshot replaces. Only entries that still
	// exist can be deleted, hence lastLogIndex and not logEnd.
	return s.dropReplacedLog(saved.Meta, lastLogIndex)
}

// checkLogEndNotLost returns ErrCorruptLog if there is evidence that the log once went on beyond logEnd. The lost
// entries may have been acknowledged, so such a node must not vote. newestRowIndex is the last entry that has written a
// row to the metadata table.
func (s *snapshots) checkLogEndNotLost(logEnd, newestRowIndex uint64, saved checkpoint) error {
	applied, err := s.highestEverApplied(newestRowIndex)
	if err != nil {
		return err
	}
	// The log must reach every entry that was applied or checkpointed. minLogEnd makes an exception for entries that
	// may have arrived in a snapshot, and so were never in the log.
	if logEnd < minLogEnd(applied, saved) {
		lastKnownEntry := max(applied, saved.Meta.Index)
		return fmt.Errorf("%w: the end of the log was lost: the log ends at entry %d, but entry %d was already applied",
			ErrCorruptLog, logEnd, lastKnownEntry)
	}
	return nil
}

// highestEverApplied returns the highest log index that this node is known to have applied before it stopped. One
// source is the table's newest row. But a power failure can take the newest rows, so the node also records its applied
// index in a separate file every second.
func (s *snapshots) highestEverApplied(newestRowIndex uint64) (uint64, error) {
	recordedIndex, err := s.logs.reached()
	if err != nil {
		return 0, err
	}
	return max(recordedIndex, newestRowIndex), nil
}

// minLogEnd returns the index that an intact log must reach, given the last applied entry and the saved checkpoint.
func minLogEnd(applied uint64, saved checkpoint) uint64 {
	checkpointIndex := saved.Meta.Index
	switch {
	case applied > checkpointIndex:
		// Entries after the checkpoint can only have come from the log, where they were durable before being applied.
		return applied
	case saved.LogReaches:
		// The checkpoint says that the log reached its index when it was written.
		return checkpointIndex
	default:
		// The entries may all have arrived in a snapshot, without ever being in the log.
		return 0
	}
}

// dropReplacedLog deletes a log that ends before the checkpoint, or has another entry at its index. Such a log remains
// if the process exits after a snapshot was installed and before raft has deleted the older log.
func (s *snapshots) dropReplacedLog(checkpoint raft.SnapshotMeta, last uint64) error {
	var l raft.Log
	conflicts := s.logs.GetLog(checkpoint.Index, &l) == nil && l.Term != checkpoint.Term
	continuesCheckpoint := last >= checkpoint.Index && !conflicts
	isLogEmpty := last == 0
	if isLogEmpty || continuesCheckpoint {
		return nil
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	return s.logs.DeleteRange(first, last)
}
