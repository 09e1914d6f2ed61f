package raftnode

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// Open opens a snapshot for reading. raft calls it either to install the snapshot that this node has just received, or
// to send a snapshot to a follower.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming != nil && s.incoming.meta.ID == id {
		return s.incoming.open()
	}

	// The snapshot is for a follower. Exporting the table is expensive, and raft keeps asking even while the follower
	// is down. So return an empty snapshot, which the transport fills once it knows that the follower answers.
	lazy := &lazySnapshot{ReadCloser: io.NopCloser(strings.NewReader("")), store: s}
	return &lazy.meta, lazy, nil
}

// lazySnapshot is a snapshot that has no content yet. raft does not tell Open which raft member the snapshot is for,
// and keeps asking on behalf of a member that is down. So the transport calls export, once it knows that the member
// answers.
type lazySnapshot struct {
	io.ReadCloser
	store *snapshots
	meta  raft.SnapshotMeta // after the installation, raft continues behind this index
}

// export gives the snapshot its content, and updates raft's request to match. The content comes from the spool, which
// is an export of the metadata table that is kept for reuse.
func (s *lazySnapshot) export(req *raft.InstallSnapshotRequest) error {
	s.store.spooling.Lock()
	defer s.store.spooling.Unlock()
	// Export the table anew, unless the existing spool is recent enough for a follower to catch up from.
	if err := s.store.refreshSpool(); err != nil {
		return err
	}
	failpoint.Hit("om/snapshot-before-send")
	m, content, err := s.store.spool.open()
	if err != nil {
		return err
	}
	s.meta = *m
	s.ReadCloser = content
	req.SnapshotVersion = m.Version
	req.LastLogIndex = m.Index
	req.LastLogTerm = m.Term
	req.Size = m.Size
	req.Configuration = raft.EncodeConfiguration(m.Configuration)
	req.ConfigurationIndex = m.ConfigurationIndex
	return nil
}

// refreshSpool makes sure that s.spool is an export of the table from which a follower can catch up. The last export is
// reused if the log still has all later entries. The caller holds s.spooling.
func (s *snapshots) refreshSpool() error {
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	if s.spool != nil && s.spool.meta.Index >= first {
		return nil
	}
	s.spool = nil
	next, err := s.export()
	if err != nil {
		return fmt.Errorf("export table: %w", err)
	}
	s.spool = next
	return nil
}

// export writes the current table to the spool file.
func (s *snapshots) export() (*snapshotFile, error) {
	path := filepath.Join(s.dir, spoolFile)
	// Remove the old file instead of truncating it, so that a transfer in progress keeps its content.
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	buf := bufio.NewWriterSize(&spaceLimitedWriter{file: file}, 1<<20)
	failpoint.Hit("om/snapshot-mid-export")
	out := &snapshotFile{path: path}
	err = s.fsm.view(func(tx *table.Txn) error {
		members, index := configuration(tx)
		out.meta = raft.SnapshotMeta{
			Version: 1, ID: fmt.Sprintf("%d-%d-live", tx.Term(), tx.Index()), Index: tx.Index(), Term: tx.Term(),
			Configuration: members, ConfigurationIndex: index,
		}
		return tx.Export(buf)
	})
	flushErr := buf.Flush()
	if err := errors.Join(err, flushErr); err != nil {
		removeErr := os.Remove(path)
		return nil, errors.Join(err, removeErr)
	}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	out.meta.Size = info.Size()
	return out, nil
}

// spaceLimitedWriter writes to a file, and fails before the file fills the disk.
type spaceLimitedWriter struct {
	file    *os.File
	written int
}

// Write appends to an export of the table. It fails if less than minFree bytes are left on the disk, so that a large
// export cannot fill the disk. A small export is attempted regardless of the free space.
func (w *spaceLimitedWriter) Write(p []byte) (int, error) {
	const smallExport = minFree / 4 // takes only a fraction of the reserve
	w.written += len(p)
	if w.written > smallExport {
		if free, err := freeBytes(w.file.Name()); err != nil || free < minFree {
			return 0, cmp.Or(err, errors.New("the disk has no space for a copy of the table"))
		}
	}
	return w.file.Write(p)
}

// dropSpool deletes the spool file, which holds a snapshot for sending to followers. If the file is being written,
// dropSpool does nothing rather than wait.
func (s *snapshots) dropSpool() error {
	if !s.spooling.TryLock() {
		return nil
	}
	defer s.spooling.Unlock()
	if s.spool == nil {
		return nil
	}
	path := s.spool.path
	s.spool = nil
	return os.Remove(path)
}
