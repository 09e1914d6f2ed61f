package raftnode

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// snapshots is raft's snapshot store. Its newest snapshot is only a checkpoint: a small file which
// records that the table on disk holds every entry up to an index. When a lagging follower needs the
// content, the current table is exported to a spool file, because raft needs the exact size first.
// The file is kept for a while, in case the follower tries again.
type snapshots struct {
	dir  string
	fsm  *fsm
	logs *logStore

	mu         sync.Mutex
	checkpoint *checkpoint
	incoming   *snapshotFile

	spooling sync.Mutex // guards spool; held during an export
	spool    *snapshotFile

	receivedTerms atomic.Pointer[termSpans] // of the snapshot that has arrived last
}

// snapshotFile is a snapshot with content, which is sent or was received.
type snapshotFile struct {
	meta raft.SnapshotMeta
	path string
}

const (
	checkpointFile = "marker.json"
	spoolFile      = "spool.snap"
	incomingFile   = "incoming.snap"
	// installingFile holds the checkpoint of a received snapshot while that snapshot replaces the table.
	installingFile = "installing"
)

// openSnapshots opens the store of checkpoints and snapshots in dir. It deletes the files of interrupted transfers.
func openSnapshots(dir string, logs *logStore) (*snapshots, error) {
	if err := atomicfile.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for _, leftover := range []string{spoolFile, incomingFile} {
		if err := os.RemoveAll(filepath.Join(dir, leftover)); err != nil {
			return nil, err
		}
	}
	s := &snapshots{dir: dir, logs: logs}
	saved, err := readCheckpoint(filepath.Join(dir, checkpointFile))
	if err != nil {
		return nil, err
	}
	if saved != nil {
		s.use(saved)
	}
	return s, nil
}

// Create returns the sink for a new snapshot that ends with the entry at index and term. It implements
// raft.SnapshotStore.
//
// No file is created yet. raft calls Create both for snapshots from the leader and for this node's own, and only those
// from the leader have any content.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	meta := raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex,
	}
	return &sink{store: s, meta: meta}, nil
}

// List returns the checkpoint, if there is one.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checkpoint == nil {
		return nil, nil
	}
	meta := s.checkpoint.Meta
	return []*raft.SnapshotMeta{&meta}, nil
}

func (f *snapshotFile) open() (*raft.SnapshotMeta, io.ReadCloser, error) {
	r, err := os.Open(f.path)
	if err != nil {
		return nil, nil, err
	}
	meta := f.meta
	return &meta, r, nil
}
