package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/mini-ozone/mini-ozone/internal/system/uncached"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// verifyRestartable checks that the node could start again from its files. A running node would not otherwise notice
// damage to them, because it has the files open, or their content in memory. If the node is closed during the check,
// it returns the context's error.
func (n *Node) verifyRestartable() (err error) {
	// The node keeps changing its files, which can fail a single attempt. Make five attempts in about a second.
	for pause := 10 * time.Millisecond; pause < time.Second; pause *= 3 {
		if err = n.verifyFilesOnce(); err == nil {
			return n.ctx.Err() // nil unless the node was closed meanwhile
		}
		if !ticks.Sleep(n.ctx, pause) {
			return n.ctx.Err()
		}
	}
	// This adds ErrDamaged, except to problems of the environment, such as a missing permission.
	return markAsDamage(err)
}

// verifyFilesOnce opens the files of the table, the checkpoint and the log by their names, as a start would.
func (n *Node) verifyFilesOnce() error {
	if err := n.fsm.use((*table.DB).VerifyStart); err != nil {
		return err
	}
	if n.cfg.Journal != nil { // such a node starts from its journal instead of a checkpoint and a log
		return nil
	}
	checkpointErr := n.snaps.verifyCheckpoint()
	logErr := n.logs.verifySegments(filepath.Join(n.cfg.Dir, "log"))
	return cmp.Or(checkpointErr, logErr)
}

// verifyCheckpoint returns an error unless the file has the checkpoint that is in memory, or a newer one.
func (s *snapshots) verifyCheckpoint() error {
	indexInMemory := s.index()
	path := filepath.Join(s.dir, checkpointFile)
	stored, err := readCheckpoint(path)
	if err != nil {
		return err
	}
	if indexInMemory == 0 {
		return nil // there is no checkpoint yet, so the file need not exist
	}
	if stored == nil || stored.Meta.Index < indexInMemory {
		return fmt.Errorf("%s is missing or outdated", path)
	}
	return nil
}

// verifySegments checks that the files of the log can be opened, and that they reach its last entry.
func (s *logStore) verifySegments(dir string) error {
	want, err := s.LastIndex()
	if err != nil {
		return err
	}
	last, err := lastStoredIndex(dir)
	if err == nil && last < want {
		err = fmt.Errorf("its files end at entry %d instead of %d", last, want)
	}
	if err != nil {
		return fmt.Errorf("raft log %s: %w", dir, err)
	}
	return nil
}

// lastStoredIndex returns the index at which the files of the log end. It opens every segment, in order to find damage.
func lastStoredIndex(dir string) (last uint64, err error) {
	segments, err := storedSegments(dir)
	if err != nil {
		return 0, err
	}
	for _, info := range segments {
		err = recoverFaults(func() (err error) {
			last, err = endOfSegment(dir, info)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	return last, nil
}

// storedSegments reads raft-wal's list of segments. It opens a copy of the file, because the original is locked.
func storedSegments(dir string) ([]types.SegmentInfo, error) {
	content, err := uncached.ReadFile(filepath.Join(dir, metadb.FileName))
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp(dir, "verify-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // a leftover does no harm
	if err := os.WriteFile(filepath.Join(scratch, metadb.FileName), content, 0o600); err != nil {
		return nil, err
	}
	var meta metadb.BoltMetaDB
	var state types.PersistentState
	err = recoverFaults(func() (err error) {
		state, err = meta.Load(scratch)
		return err
	})
	return state.Segments, errors.Join(err, meta.Close())
}

// endOfSegment verifies that raft-wal can open a segment of the log, and returns the index of the segment's last entry.
func endOfSegment(dir string, info types.SegmentInfo) (uint64, error) {
	if isStillWritten := info.SealTime.IsZero(); isStillWritten {
		return endOfTailSegment(dir, info)
	}
	sealed, err := segment.NewFiler(dir, fs.New()).Open(info)
	if err != nil {
		return 0, err
	}
	return info.MaxIndex, sealed.Close()
}

// endOfTailSegment scans the segment to which the log is appending, and returns the index of its last entry.
func endOfTailSegment(dir string, info types.SegmentInfo) (uint64, error) {
	// raft-wal would mistake a truncated file for a torn write and report no error, so test for truncation first.
	path := filepath.Join(dir, segment.FileName(info))
	if _, err := checkSegmentLength(path, info.SizeLimit); err != nil {
		return 0, err
	}

	// RecoverTail only reads the file, so it is safe to call while the log is in use.
	tail, err := segment.NewFiler(dir, fs.New()).RecoverTail(info)
	if err != nil {
		return 0, err
	}
	lastIndex := max(tail.LastIndex(), info.BaseIndex-1) // an empty segment ends before its first index
	return lastIndex, tail.Close()
}
