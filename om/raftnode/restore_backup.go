package raftnode

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// BuildingDir is the subdirectory in which Restore works.
const BuildingDir = "restoring"

// CheckNotRestoring returns an error if a restore into dir has not finished. An om would mistake the directory for that
// of a new, empty store.
func CheckNotRestoring(dir string) error {
	hasBegun, err := presence.Exists(filepath.Join(dir, BuildingDir))
	if err != nil {
		return err
	}
	if !hasBegun {
		return nil
	}

	// Restore builds all parts of the state in BuildingDir, and then moves them into dir, the table last.
	hasFinished, err := presence.Exists(filepath.Join(dir, "table"))
	if err != nil {
		return err
	}
	if !hasFinished {
		return fmt.Errorf("a restore into %s has not finished: repeat it", dir)
	}
	return nil
}

// ErrEditAgain is returned by an edit that is too large for one transaction. Restore commits, and calls the edit again.
var ErrEditAgain = errors.New("the edit is not finished")

// Restore creates the directory of a node that is the only member of its group, from a
// backup (see Unpack). dir must have no state; other files in it are kept. Each of the edits may change the tables, or
// refuse them with an error.
func Restore(dir, id string, stream io.Reader, now time.Time, edits ...func(*table.Txn) error) (err error) {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	for _, part := range append([]string{idFile}, stateParts...) {
		if _, err := os.Lstat(filepath.Join(dir, part)); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(err,
				fmt.Errorf("%s already has metadata (%s): restore into an empty directory", dir, part))
		}
	}

	// Build the state in a subdirectory, and move its parts into dir once all of them are complete.
	building := filepath.Join(dir, BuildingDir)
	if err := os.RemoveAll(building); err != nil { // from an interrupted attempt
		return err
	}
	if err := atomicfile.MkdirAll(building, 0o750); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(building)) }()
	if err := buildFromBackup(building, id, stream, now, edits); err != nil {
		return err
	}

	// The table is moved last. After a crash before that, the other parts count as damaged, and are never taken for
	// the state of a new om.
	for _, part := range []string{idFile, identityFile, originFile, "snapshot", "log", "table"} {
		if err := os.Rename(filepath.Join(building, part), filepath.Join(dir, part)); err != nil {
			return err
		}
		if err := atomicfile.Sync(dir); err != nil {
			return err
		}
	}
	return nil
}

// buildFromBackup unpacks a backup into the empty directory dir, applies the edits to its tables, and adds all else
// that the node with this id needs to start alone.
func buildFromBackup(dir, id string, backup io.Reader, now time.Time, edits []func(*table.Txn) error) error {
	tableDir := filepath.Join(dir, "table")
	tableIndex, term, err := Unpack(tableDir, backup)
	if err != nil {
		return err
	}
	for _, edit := range edits {
		if tableIndex, err = editTables(tableDir, tableIndex, term, edit); err != nil {
			return err
		}
	}

	checkpointIndex := tableIndex // the new log continues right after the table's last entry
	if err := createRaftFiles(dir, id, tableIndex, checkpointIndex, term); err != nil {
		return err
	}

	// The cluster may have gone on after the backup was made. Recover gives the node a new identity, which keeps it
	// apart from the old oms, and makes sure that no id from that time is used again.
	return Recover(dir, now)
}

// editTables commits the changes of edit to the tables in dir, and repeats edit while it returns ErrEditAgain. Each
// commit counts as one more log entry of this term after index. It returns the index of the last commit.
func editTables(dir string, index, term uint64, edit func(*table.Txn) error) (uint64, error) {
	db, err := table.Open(dir, table.Options{})
	if err != nil {
		return 0, err
	}
	for {
		tx := db.Update()
		err := edit(tx)
		again := errors.Is(err, ErrEditAgain)
		if again || err == nil {
			index++
			err = tx.Commit(index, term)
		}
		tx.Discard()
		if err != nil || !again {
			return index, errors.Join(err, db.Close())
		}
	}
}

// createRaftFiles writes the files that a node needs, besides an existing table, to start as the only raft member: its
// id, an empty log, the current term and a checkpoint.
//
// The log will continue after checkpointIndex. tableIndex is the last entry that the table has applied. It may be lower
// than checkpointIndex, because some of raft's own entries, such as a new leader's no-op, never reach the table.
func createRaftFiles(dir, id string, tableIndex, checkpointIndex, term uint64) (err error) {
	if err := writeID(dir, id); err != nil {
		return err
	}

	onFailedAppend := func(error) {} // no entries are appended here
	logs, err := openLogStore(filepath.Join(dir, "log"), DefaultConfig().SegmentBytes, onFailedAppend)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, logs.close()) }()
	if err := logs.votes.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}

	snaps, err := openSnapshots(filepath.Join(dir, "snapshot"), logs)
	if err != nil {
		return err
	}
	return snaps.setCheckpoint(&checkpoint{TableIndex: tableIndex, Meta: raft.SnapshotMeta{
		Version: 1, ID: fmt.Sprintf("%d-%d", term, checkpointIndex), Index: checkpointIndex, Term: term,
		Configuration: onlyMember(id), ConfigurationIndex: checkpointIndex,
	}})
}
