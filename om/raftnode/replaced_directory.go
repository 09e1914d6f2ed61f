package raftnode

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
)

// errRetired is the result of a write to a log that the next start will not use.
var errRetired = errors.New("the directory of the raft log was replaced")

// leaveDirectory ends the process, because another directory has taken the place of the node's.
func (n *Node) leaveDirectory(cause error) {
	n.leaving.Do(func() { n.cfg.end(errors.Join(cause, n.completeCopy())) })
}

// completeCopy stops the log. If the directory was replaced by a copy of itself, the copy lacks the entries that the
// node has acknowledged since then, and completeCopy appends them. The directory of another store is left alone.
func (n *Node) completeCopy() error {
	if !n.hasLogFiles.Load() {
		return nil
	}
	n.logs.retired.Store(true)
	dir := filepath.Join(n.cfg.Dir, "log")
	list, err := os.Stat(filepath.Join(dir, metadb.FileName))
	if err != nil || os.SameFile(list, n.logs.segmentList) || NotedIdentity(n.cfg.Dir) != n.Identity() {
		return nil
	}
	lock, err := lockDir(n.cfg.Dir)
	if err != nil {
		return err
	}
	copied, err := openLogStore(dir, n.cfg.SegmentBytes, func(error) {}) // StoreLogs returns the error too
	if err != nil {
		return errors.Join(err, lock.Release())
	}
	return errors.Join(n.logs.appendRestTo(copied), copied.close(), lock.Release())
}

// appendRestTo appends the entries that a copy of the log lacks. The copy must be of the present term, because an
// older one lacks votes too.
func (s *logStore) appendRestTo(copied *logStore) error {
	const batchSize = 256
	end, errCopied := copied.LastIndex()
	last, errOwn := s.LastIndex()
	var theirs, ours, newest raft.Log
	err := errors.Join(errCopied, errOwn, copied.read(end, &theirs), s.read(end, &ours), s.read(last, &newest))
	if err != nil || theirs.Term != newest.Term || theirs.Term != ours.Term || !bytes.Equal(theirs.Data, ours.Data) {
		return errors.Join(errors.New("the raft log there is not a recent copy, and stays as it is"), err)
	}
	for end < last {
		batch := make([]*raft.Log, min(batchSize, last-end))
		for i := range batch {
			end++
			batch[i] = new(raft.Log)
			if err := s.read(end, batch[i]); err != nil {
				return err
			}
		}
		if err := copied.StoreLogs(batch); err != nil {
			return err
		}
	}
	return nil
}
