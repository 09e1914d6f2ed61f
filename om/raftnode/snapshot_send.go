package raftnode

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// Open returns the received snapshot with this id. For any other id it returns an export of the
// current table: raft uses the metadata that is returned, not the id.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming != nil && s.incoming.meta.ID == id {
		return s.incoming.open()
	}
	if err := s.freshSpool(); err != nil {
		return nil, nil, err
	}
	failpoint.Hit("om/snapshot-before-send")
	return s.spool.open()
}

// freshSpool exports the table, unless the log still contains all entries after the last export. The
// caller holds s.mu.
func (s *snapshots) freshSpool() error {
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
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err // an open reader keeps the old file's content
	}
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	buf := bufio.NewWriterSize(file, 1<<20)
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
	if err := errors.Join(err, buf.Flush()); err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	out.meta.Size = info.Size()
	return out, nil
}

// dropSpool deletes the spool file.
func (s *snapshots) dropSpool() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.spool == nil {
		return nil
	}
	path := s.spool.path
	s.spool = nil
	return os.Remove(path)
}
