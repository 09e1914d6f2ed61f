package raftnode

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A backup is an export of the table, which may be followed by changes: pieces of the log, each a length as uvarint and
// a record as in a Journal.

const (
	// maxChanges limits a record, so that it fits into one message.
	maxChanges = 3 << 20
	// keepLogForBackup is how long the log is kept for a reader of changes after its last call.
	keepLogForBackup = 10 * time.Minute
)

// ErrCannotContinueBackup means that a node does not have the entries after a backup. A new export is needed.
var ErrCannotContinueBackup = errors.New("the log does not continue this backup")

// Changes returns the next log entries for an incremental backup that ends at index and term, and the position at which
// the backup then ends. It is ChangesUpTo with the last applied entry as the limit.
func (n *Node) Changes(reader string, index, term uint64) (changes []byte, last, lastTerm uint64, err error) {
	applied, appliedTerm := n.fsm.position()
	return n.ChangesUpTo(reader, index, term, applied, appliedTerm)
}

// ChangesUpTo returns the next log entries for an incremental backup, encoded as one record. reader names the client
// that keeps the backup.
//
// Three log positions are involved, each an index and a term: where the backup ends so far (backup), the last entry
// that it may get, which must have been applied (limit), and where it ends with the returned changes (end).
//
// changes is empty if the backup has reached the limit. The error is ErrCannotContinueBackup if a new full backup is
// needed.
func (n *Node) ChangesUpTo(reader string, backupIndex, backupTerm, limitIndex, limitTerm uint64) (
	changes []byte, endIndex, endTerm uint64, err error) {
	var entries []*raft.Log
	// The terms must match too. A backup with another term at the same index belongs to a different history.
	isUpToDate := backupIndex == limitIndex && backupTerm == limitTerm
	if !isUpToDate {
		if entries, err = n.entriesAfterBackup(backupIndex, backupTerm, limitIndex); err != nil {
			return nil, 0, 0, err
		}
	}

	// Keep the log for the reader's next call, as for a follower that catches up.
	n.trans.followers.keep(raft.ServerID("backup of "+reader), backupIndex, keepLogForBackup)
	if len(entries) == 0 {
		return nil, backupIndex, backupTerm, nil
	}

	record := encodeRecord(entries)
	changes = binary.AppendUvarint(nil, uint64(len(record)))
	changes = append(changes, record...)
	lastEntry := entries[len(entries)-1]
	return changes, lastEntry.Index, lastEntry.Term, nil
}

// entriesAfterBackup returns one or more log entries that follow the last entry of a backup, up to limitIndex at most.
// If the log has no such entry, the error is ErrCannotContinueBackup.
func (n *Node) entriesAfterBackup(backupIndex, backupTerm, limitIndex uint64) ([]*raft.Log, error) {
	if backupIndex >= limitIndex {
		return nil, ErrCannotContinueBackup
	}
	// Read the backup's last entry too. If the log has it with the same term, both have the same history up to there.
	entries, err := n.readEntriesForBackup(backupIndex, limitIndex)
	if err != nil {
		return nil, err
	}
	if len(entries) < 2 { // the log lacks that entry or the next
		return nil, ErrCannotContinueBackup
	}
	if entries[0].Index != backupIndex || entries[0].Term != backupTerm {
		return nil, ErrCannotContinueBackup
	}
	return entries[1:], nil
}

// readEntriesForBackup reads the log entries from first to last for a backup. It stops early at a gap in the log, or
// when the entries exceed maxChanges bytes.
//
// first is the entry with which the backup ends so far. The caller needs that entry only to check that this log
// continues the backup, so its size does not count.
func (n *Node) readEntriesForBackup(first, last uint64) (logs []*raft.Log, err error) {
	const headerBytes = 4 * binary.MaxVarintLen64 // of an entry in a record, at most; see encodeRecord
	size := 0
	for first <= last {
		batch, err := n.readBatch(first)
		if err != nil || len(batch) == 0 {
			return logs, err
		}
		for _, l := range batch {
			if isFirstEntry := len(logs) == 0; !isFirstEntry {
				size += headerBytes + len(l.Data)
			}
			if l.Index > last || size > maxChanges {
				return logs, nil
			}
			logs = append(logs, l)
			first = l.Index + 1
		}
	}
	return logs, nil
}

// readBatch returns one or more consecutive entries from an index on, or nothing if the log lacks that entry.
func (n *Node) readBatch(index uint64) ([]*raft.Log, error) {
	if n.cfg.Journal != nil {
		return journalEntries(n.cfg.Journal, index)
	}
	entry := new(raft.Log)
	err := n.logs.GetLog(index, entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return nil, nil
	}
	return []*raft.Log{entry}, err
}

// Unpack creates a table in dir from a backup with its changes, and returns its position.
func Unpack(dir string, backup io.Reader) (index, term uint64, err error) {
	return UnpackInSteps(dir, backup, nil)
}

// UnpackInSteps creates a table in dir from a backup, and returns the index and term of the table's last entry. A
// backup is an export of a table, followed by any number of records with later changes.
//
// The optional function step is called with a view of the table after the export, and again after each record. If step
// returns an error, unpacking stops.
func UnpackInSteps(dir string, backup io.Reader, step func(*table.Txn) error) (index, term uint64, err error) {
	// The buffer must be at least as large as the one that Import wants. Otherwise Import would add its own, read
	// beyond the export, and swallow the first changes.
	const bufferBytes = 1 << 20
	// The guard fails reads before the disk is full. It watches the parent, because dir may not exist yet.
	guarded := &spaceGuard{Reader: backup, dir: filepath.Dir(dir)}
	in := bufio.NewReaderSize(guarded, bufferBytes)
	if index, term, err = table.Import(dir, in, table.Options{}); err != nil {
		return 0, 0, err
	}
	if _, err := in.Peek(1); err == io.EOF && step == nil { // no changes follow, so the table need not be opened
		return index, term, nil
	}

	var thisRelease ompb.Release // the zero value stands for the running version
	stateMachine, err := openFSM(dir, table.Options{}, thisRelease)
	if err != nil {
		if stateMachine == nil {
			return 0, 0, err
		}
		// The table is unusable, but it was opened and must be closed.
		return index, term, errors.Join(err, stateMachine.close())
	}
	err = stateMachine.replayUntilEOF(in, index, step)
	if err == io.EOF { // the regular end of the backup
		err = nil
	}
	index, term = stateMachine.position()
	return index, term, errors.Join(err, stateMachine.close())
}

// replayUntilEOF applies a backup's records of changes, which must continue directly after index. It returns io.EOF at
// the end of the backup. step may be nil. Otherwise it gets a view of the table at the beginning and after each record.
func (f *fsm) replayUntilEOF(in *bufio.Reader, index uint64, step func(*table.Txn) error) error {
	for {
		if step != nil {
			if err := f.view(step); err != nil {
				return err
			}
		}
		err := recoverFaults(func() (err error) {
			index, err = f.replayChanges(in, index)
			return err
		})
		if err != nil {
			return err
		}
	}
}

// replayChanges reads one record of a backup's changes, and applies its entries, which must continue directly after
// index. It returns the index of the last entry, or io.EOF at the end of the backup.
func (f *fsm) replayChanges(in *bufio.Reader, index uint64) (uint64, error) {
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return 0, err
	}
	// No record is written with more than maxChanges bytes, so a larger size is damaged. The cap only keeps it from
	// exhausting the memory. The damage itself is reported below, when the bytes run out or fail to decode.
	record := make([]byte, min(size, maxChanges))
	if _, err := io.ReadFull(in, record); err != nil {
		// Only a bare io.EOF means the regular end, so wrapping it here makes it a failure.
		return 0, fmt.Errorf("the changes after entry %d are incomplete: %w", index, err)
	}
	logs, err := decodeRecord(record)
	if err != nil {
		return 0, err
	}
	for _, l := range logs {
		index++
		if l.Index != index {
			return 0, fmt.Errorf("the changes lack entry %d", index)
		}
	}
	return index, f.replay(logs)
}
