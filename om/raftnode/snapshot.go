package raftnode

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// snapshots is raft's snapshot store. Its newest snapshot is only a marker: a small file which
// records that the table on disk holds every entry up to an index. When a lagging follower needs the
// content, Open exports the current table to a spool file, because raft needs the exact size first.
// The file is kept for a while, in case the follower tries again.
type snapshots struct {
	dir  string
	fsm  *fsm
	logs *logStore

	mu       sync.Mutex
	marker   *marker
	spool    *snapshotFile
	incoming *snapshotFile
}

// marker is the content of marker.json.
type marker struct {
	Meta raft.SnapshotMeta
	// TableIndex is the index up to which the table was durable. Meta.Index may be higher,
	// because some entries do not concern the table.
	TableIndex uint64
	// LogReaches is true if the log had the marker's entry when the marker was written. It is
	// false for a received snapshot, and for markers of versions without this field.
	LogReaches bool `json:",omitempty"`
}

// checkedMarker is the content of marker.json: the marker and its checksum.
type checkedMarker struct {
	CRC32C uint32
	Marker json.RawMessage
}

// snapshotFile is a snapshot with content, which is sent or was received.
type snapshotFile struct {
	meta raft.SnapshotMeta
	path string
}

const (
	markerFile   = "marker.json"
	spoolFile    = "spool.snap"
	incomingFile = "incoming.snap"
	// installingFile exists while a received snapshot replaces the table. Only then may the
	// table be ahead of log and marker.
	installingFile = "installing"
)

func openSnapshots(dir string, logs *logStore) (*snapshots, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	for _, left := range []string{spoolFile, incomingFile} {
		if err := os.RemoveAll(filepath.Join(dir, left)); err != nil {
			return nil, err
		}
	}
	s := &snapshots{dir: dir, logs: logs}
	m, err := readMarker(filepath.Join(dir, markerFile))
	if err != nil {
		return nil, err
	}
	if m != nil {
		s.use(m)
	}
	return s, nil
}

// use makes m the current marker. It must be on disk already.
func (s *snapshots) use(m *marker) {
	s.marker = m
	s.logs.covered.Store(m.Meta.Index)
}

// check compares marker, table and log before raft starts. applied is the table's durable
// index, newest the highest index of any of its rows. An entry is durable in the log before it
// is applied. So a log that ends earlier has lost entries, maybe acknowledged ones, and the
// node must not vote.
func (s *snapshots) check(applied, newest uint64) error {
	var m marker
	if s.marker != nil {
		m = *s.marker
	}
	if applied < m.TableIndex {
		return fmt.Errorf("raftnode: the table is at entry %d, but the marker says %d: "+
			"state was lost; wipe this node and let it rejoin", applied, m.TableIndex)
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	installing, err := s.wasInstalling()
	if err != nil {
		return err
	}
	end := max(last, s.logs.purged)
	if (newest > max(end, m.Meta.Index) && !installing) || (end < m.Meta.Index && m.LogReaches) {
		return fmt.Errorf("%w: the log ends at entry %d, but the table has rows of entry %d and the marker is at %d: "+
			"the end of the log was lost; wipe this node and let it rejoin", ErrCorruptLog, end, newest, m.Meta.Index)
	}
	if installing && newest <= max(end, m.Meta.Index) { // the log has caught up
		if err := os.Remove(filepath.Join(s.dir, installingFile)); err != nil {
			return err
		}
	}
	if last == 0 || last >= m.Meta.Index {
		return nil
	}
	// The process ended after a snapshot was installed and before raft deleted the older log.
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	return s.logs.DeleteRange(first, last)
}

// installing durably records that a received snapshot is about to replace the table.
func (s *snapshots) installing() error {
	return atomicfile.ReplaceFile(filepath.Join(s.dir, installingFile), nil, atomicfile.Sync)
}

func (s *snapshots) wasInstalling() (bool, error) {
	_, err := os.Stat(filepath.Join(s.dir, installingFile))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Create begins a snapshot. It becomes a marker if barrier.Persist calls mark, and a received
// snapshot if bytes are written to it.
func (s *snapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration,
	cIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	meta := raft.SnapshotMeta{
		Version: v, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: c, ConfigurationIndex: cIndex,
	}
	return &sink{store: s, meta: meta}, nil
}

// List returns the marker, if there is one.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.marker == nil {
		return nil, nil
	}
	meta := s.marker.Meta
	return []*raft.SnapshotMeta{&meta}, nil
}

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

// needed reports whether a received snapshot contains entries that this node does not have. raft
// must not see any other snapshot, because it would delete the log after it, with acknowledged
// entries. Leaders send none, but a goroutine for a removed member may still send one to the
// node that replaced it.
func (s *snapshots) needed(index, term uint64) bool {
	if index <= s.fsm.applied.get() {
		return false
	}
	var l raft.Log
	return s.logs.GetLog(index, &l) != nil || l.Term != term
}

// checkIncoming compares the metadata of a received snapshot with its content.
func (s *snapshots) checkIncoming(index, term uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incoming == nil {
		return errors.New("raftnode: restore without a received snapshot")
	}
	if m := s.incoming.meta; m.Index != index || m.Term != term {
		return fmt.Errorf(
			"raftnode: the snapshot's metadata says entry %d of term %d, but its content is of entry %d of term %d",
			m.Index, m.Term, index, term)
	}
	return nil
}

// installed makes the received snapshot the marker and deletes its file.
func (s *snapshots) installed() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.incoming
	s.incoming = nil
	meta := in.meta
	meta.Size = 0
	if err := s.setMarker(&marker{Meta: meta, TableIndex: meta.Index}); err != nil {
		return err
	}
	return errors.Join(os.Remove(filepath.Join(s.dir, installingFile)), os.Remove(in.path))
}

// setMarker makes m durable, unless there is a newer marker: this node may finish one while a
// received snapshot is installed. The caller holds s.mu.
func (s *snapshots) setMarker(m *marker) error {
	if s.marker != nil && m.Meta.Index < s.marker.Meta.Index {
		return nil
	}
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	checked, err := json.Marshal(checkedMarker{CRC32C: crc32c.Sum(body), Marker: body})
	if err != nil {
		return err
	}
	if err := atomicfile.ReplaceFile(filepath.Join(s.dir, markerFile), checked, atomicfile.Sync); err != nil {
		return fmt.Errorf("write marker: %w", err)
	}
	s.use(m)
	return nil
}

// readMarker returns nil if there is no marker yet.
func readMarker(path string) (*marker, error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var checked checkedMarker
	if err := json.Unmarshal(b, &checked); err != nil {
		return nil, fmt.Errorf("raftnode: marker %s is damaged: %w", path, err)
	}
	if crc32c.Sum(checked.Marker) != checked.CRC32C {
		return nil, fmt.Errorf("raftnode: marker %s is damaged: checksum differs", path)
	}
	m := new(marker)
	return m, json.Unmarshal(checked.Marker, m)
}

func (f *snapshotFile) open() (*raft.SnapshotMeta, io.ReadCloser, error) {
	r, err := os.Open(f.path)
	if err != nil {
		return nil, nil, err
	}
	meta := f.meta
	return &meta, r, nil
}
