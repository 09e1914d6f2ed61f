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

// verifyStart checks that the next start will work, by opening the node's files by their names. A running node would
// not notice damage there, because it has their content in memory, or has them open. It returns ErrDamaged, or an error
// of the environment. The node changes its files meanwhile, so only a persistent error counts.
func (n *Node) verifyStart() (err error) {
	for pause := 10 * time.Millisecond; pause < time.Second; pause *= 3 { // five attempts in about a second
		err = n.fsm.use((*table.DB).VerifyStart)
		if err == nil && n.cfg.Journal == nil {
			err = cmp.Or(n.snaps.verifyCheckpoint(), n.logs.verifySegments(filepath.Join(n.cfg.Dir, "log")))
		}
		if err == nil || !ticks.Sleep(n.ctx, pause) {
			return n.ctx.Err() // nil unless the node is closing
		}
	}
	return markAsDamage(err)
}

// verifyCheckpoint returns an error unless the file has the checkpoint that is in memory, or a newer one.
func (s *snapshots) verifyCheckpoint() error {
	want := s.index()
	path := filepath.Join(s.dir, checkpointFile)
	stored, err := readCheckpoint(path)
	if err != nil || want == 0 {
		return err
	}
	if stored == nil || stored.Meta.Index < want {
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

// endOfSegment opens a segment as raft-wal does, and returns the index of its last entry. It writes nothing.
func endOfSegment(dir string, info types.SegmentInfo) (uint64, error) {
	files := segment.NewFiler(dir, fs.New())
	if !info.SealTime.IsZero() {
		sealed, err := files.Open(info)
		if err != nil {
			return 0, err
		}
		return info.MaxIndex, sealed.Close()
	}
	// A short file is accepted here, unless frames may have been cut off.
	if _, err := checkNotTruncated(filepath.Join(dir, segment.FileName(info)), info.SizeLimit); err != nil {
		return 0, err
	}
	tail, err := files.RecoverTail(info)
	if err != nil {
		return 0, err
	}
	return max(tail.LastIndex(), info.BaseIndex-1), tail.Close() // an empty segment ends before its first index
}
