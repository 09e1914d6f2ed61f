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
	// readerValid is how long the log is kept for a reader of changes after its last call.
	readerValid = 10 * time.Minute
)

// ErrNoChanges means that a node does not have the entries after a backup. A new export is needed.
var ErrNoChanges = errors.New("the log does not continue this backup")

// Changes returns the next applied entries after the one with this index and term, and index and term of the last of
// them. It returns nothing if there are none. The log is then kept for the reader as for a raft member that catches up.
//
// Two logs that have the same term at an index are equal up to there. So the changes fit the reader's backup, whichever
// member it came from.
func (n *Node) Changes(reader string, index, term uint64) (changes []byte, last, lastTerm uint64, err error) {
	applied, appliedTerm := n.fsm.position()
	return n.ChangesUpTo(reader, index, term, applied, appliedTerm)
}

// ChangesUpTo returns the next log entries for an incremental backup. The backup ends with the entry (index, term) so
// far. The result goes no further than the entry (applied, appliedTerm), which must have been applied. last and
// lastTerm identify the last returned entry. The error is ErrNoChanges if the log does not continue that backup.
func (n *Node) ChangesUpTo(reader string, index, term, applied, appliedTerm uint64) (
	changes []byte, last, lastTerm uint64, err error) {
	// logs[0] must be the backup's last entry, and is only compared. The changes are the entries after it. If there are
	// none, the log is not read, and a stand-in for the applied entry is compared.
	logs := []*raft.Log{{Index: applied, Term: appliedTerm}}
	if index < applied {
		if logs, err = n.entriesForBackup(index, applied); err != nil {
			return nil, 0, 0, err
		}
	}
	if len(logs) == 0 {
		return nil, 0, 0, ErrNoChanges
	}
	continuesBackup := logs[0].Index == index && logs[0].Term == term
	lacksNextEntry := index < applied && len(logs) == 1
	if !continuesBackup || lacksNextEntry {
		return nil, 0, 0, ErrNoChanges
	}
	// Keep the log for the reader's next call, as for a follower that catches up.
	n.trans.followers.keep(raft.ServerID("backup of "+reader), index, readerValid)
	if record := encodeRecord(logs[1:]); len(record) > 0 {
		changes = append(binary.AppendUvarint(nil, uint64(len(record))), record...)
	}
	return changes, logs[len(logs)-1].Index, logs[len(logs)-1].Term, nil
}

// entriesForBackup reads the log entries from first to last for a backup. It stops early at a gap in the log, or when
// the entries exceed maxChanges bytes. The backup has the first entry already, so its size does not count.
func (n *Node) entriesForBackup(first, last uint64) (logs []*raft.Log, err error) {
	const headerBytes = 4 * binary.MaxVarintLen64 // of an entry in a record, at most; see encodeRecord
	size := 0
	for first <= last {
		batch, err := n.readBatch(first)
		if err != nil || len(batch) == 0 {
			return logs, err
		}
		for _, l := range batch {
			if len(logs) > 0 { // the first entry is only compared, and not sent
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

// UnpackInSteps creates a table in dir from a backup, which is an export followed by records of changes, and returns
// the table's position. Unless step is nil, it gets a view after the export and after each record. An error of step
// ends the work.
func UnpackInSteps(dir string, backup io.Reader, step func(*table.Txn) error) (index, term uint64, err error) {
	backup = &spaceGuard{Reader: backup, dir: filepath.Dir(dir)}
	// With a buffer of this size, Import adds no buffer of its own, which would swallow the start of the changes.
	in := bufio.NewReaderSize(backup, 1<<20)
	if index, term, err = table.Import(dir, in, table.Options{}); err != nil {
		return 0, 0, err
	}
	if _, err := in.Peek(1); err == io.EOF && step == nil { // no changes follow, so the table need not be opened
		return index, term, nil
	}
	f, err := openFSM(dir, table.Options{}, ompb.Release{})
	if f == nil { // an fsm that comes with an error is closed below
		return 0, 0, err
	}
	if err == nil {
		err = f.replayUntilEOF(in, index, step)
	}
	if err == io.EOF { // the backup has no further record
		err = nil
	}
	index, term = f.position()
	return index, term, errors.Join(err, f.close())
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
	record := make([]byte, min(size, maxChanges)) // a damaged size must not exhaust the memory
	if _, err := io.ReadFull(in, record); err != nil {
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
