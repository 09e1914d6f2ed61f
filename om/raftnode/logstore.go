package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/fileid"
)

// ErrCorruptLog means that the checksum of a log record does not match. Such a node must not
// vote. It rejoins the group with an empty directory.
var ErrCorruptLog = errors.New("raft log record is corrupt")

// logStore keeps raft's log in raft-wal, and the votes in a file of their own. raft-wal does
// not verify records when it reads them, so every record carries a CRC32C at the end of its
// Extensions. It covers index, term, type, data and the other extensions.
type logStore struct {
	wal      raft.LogStore // raft-wal, or a journalLog
	writer   recordWriter  // the wal, or a faulty disk in tests
	segments *segmentFiles // nil with a journalLog
	votes    *votes
	files    []io.Closer
	purged   uint64 // if the log was empty when it was opened: the last index that it had, 0 if none

	log             zerolog.Logger
	checkpointIndex atomic.Uint64 // index of the checkpoint; the durable table holds everything before it
	dropped         atomic.Uint64 // how often GetLog has deleted a bad record
	fatal           func(error)
	opened          time.Time
	writing         atomic.Int64 // start of the current write in ns since opened, which identifies it; 0: none
}

// recordWriter is the part of the log that can fail or hang.
type recordWriter interface{ StoreLogs([]*raft.Log) error }

// openLogStore checks and opens the raft log and the file of votes in dir, or creates them. fatal is called after a
// failed write.
func openLogStore(dir string, segmentSize int, fatal func(error)) (*logStore, error) {
	if err := atomicfile.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if err := checkSegmentList(dir); err != nil {
		return nil, err
	}

	meta := &metadb.BoltMetaDB{}
	files := &segmentFiles{VFS: walfs.New(), log: new(zerolog.Nop())}
	var raftLog *wal.WAL
	err := recoverFaults(func() (err error) { // the libraries panic on some damaged files
		raftLog, err = openWAL(dir, segmentSize, meta, files)
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open raft log %s: %w", dir, err), meta.Close())
	}
	voteStore, err := openVotes(dir)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open votes: %w", err), raftLog.Close(), meta.Close())
	}

	toClose := []io.Closer{raftLog, meta} // closing only the log would leave meta open and locked
	store := newLogStore(raftLog, voteStore, fatal, toClose...)
	store.segments = files
	files.log = &store.log // share the store's logger, which the caller sets later

	// If all entries were deleted, remember where the log ended, so that they are not mistaken for lost entries.
	if store.purged, err = purgedIndex(dir, raftLog, meta); err != nil {
		return nil, errors.Join(fmt.Errorf("open raft log %s: %w", dir, err), store.close())
	}
	return store, nil
}

// openWAL opens the log in dir with raft-wal. Before that, it repairs the last segment after a crash, and checks for
// damage that would make raft-wal drop entries silently.
func openWAL(dir string, segmentSize int, meta types.MetaStore, files *segmentFiles) (_ *wal.WAL, err error) {
	if err := prepareTail(dir, meta); err != nil {
		return nil, err
	}
	if err := checkNoLaterSegment(dir, meta); err != nil {
		return nil, err
	}
	// Remember which file holds the list of segments, so that later writes notice if another disk is mounted over dir.
	if files.metaDBID, err = fileid.Lookup(filepath.Join(dir, metadb.FileName)); err != nil {
		return nil, err
	}
	return wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentSize(segmentSize),
		wal.WithSegmentFiler(segment.NewFiler(dir, files)))
}

// checkSegmentList returns ErrDamaged if the log has lost its list of segments. raft-wal would begin an empty log.
func checkSegmentList(dir string) error {
	_, err := os.Stat(filepath.Join(dir, metadb.FileName))
	segments, _ := fs.Glob(os.DirFS(dir), "*.wal") // fails only for a bad pattern
	if errors.Is(err, fs.ErrNotExist) && len(segments) > 0 {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

func newLogStore(log raft.LogStore, v *votes, fatal func(error), files ...io.Closer) *logStore {
	return &logStore{wal: log, writer: log, votes: v, files: files, fatal: fatal, opened: time.Now()}
}

// purgedIndex returns where a log ended before all of its entries were deleted. For example, it is 100 for an empty log
// whose next entry will be 101. It is 0 if the log is new, or still has entries.
func purgedIndex(dir string, w *wal.WAL, meta *metadb.BoltMetaDB) (uint64, error) {
	last, err := w.LastIndex()
	if err != nil || last > 0 {
		return 0, err
	}
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return 0, err
	}
	// Even an empty log has a segment, which begins at the index of the next entry.
	return state.Segments[len(state.Segments)-1].BaseIndex - 1, nil
}

func (s *logStore) close() error {
	err := s.votes.close()
	for _, f := range s.files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// term returns raft's current term, 0 in a log that was never used.
func (s *logStore) term() (uint64, error) { return s.votes.GetUint64([]byte(currentTermKey)) }

// stalled returns how long the current write has taken so far.
func (s *logStore) stalled() time.Duration {
	if t := s.writing.Load(); t != 0 {
		return s.age() - time.Duration(t)
	}
	return 0
}

// age returns the time since the log was opened, from the monotonic clock.
func (s *logStore) age() time.Duration { return time.Since(s.opened) }

// StoreLogs appends entries and syncs them. An error is fatal, because the content of the disk
// is unknown after it.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	// raft goes on using its entries, so the checksums are added to copies.
	checked := make([]*raft.Log, len(logs))
	copies := make([]raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = *l
		copies[i].Extensions = withChecksum(l)
		checked[i] = &copies[i]
	}

	// Publish when the write began, so that the watchdog (stallLoop) notices if it hangs. 0 means that no write is in
	// progress.
	sinceOpen := s.age()
	s.writing.Store(max(1, int64(sinceOpen)))
	err := s.writer.StoreLogs(checked)
	s.writing.Store(0)
	if err != nil {
		s.fatal(fmt.Errorf("write raft log: %w", err))
	}
	failpoint.Hit("om/after-logstore")
	return err
}

// StoreLog stores one entry, see StoreLogs.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// verify reads the whole log, and returns ErrCorruptLog for a damaged record. It stops early if shouldContinue returns
// false.
func (s *logStore) verify(shouldContinue func() bool) error {
	first, err := s.wal.FirstIndex()
	isEmpty := first == 0
	if err != nil || isEmpty {
		return err
	}
	last, err := s.wal.LastIndex()
	if err != nil {
		return err
	}
	for i := first; i <= last && shouldContinue(); i++ {
		var entry raft.Log
		err := s.GetLog(i, &entry)
		if err == nil {
			continue
		}
		if errors.Is(err, ErrCorruptLog) || isEnvironmentError(err) {
			return err
		}
		// Any other error means that the record was deleted in the meantime.
	}
	return nil
}

// GetLog reads and verifies the entry at index. It implements raft.LogStore.
//
// raft would retry an unreadable entry forever, whereas for a missing entry it sends the follower a snapshot. So if an
// unreadable entry is no longer needed here, GetLog trims the log past it, and reports it as missing.
func (s *logStore) GetLog(index uint64, entry *raft.Log) error {
	first, err := s.wal.FirstIndex()
	if err != nil {
		return err
	}
	if index < first { // raft-wal would still return a deleted entry from its last segment
		return raft.ErrLogNotFound
	}

	err = s.read(index, entry)
	if err == nil {
		return nil
	}
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) {
		return err // nothing is damaged
	}
	if index >= s.checkpointIndex.Load() {
		return err // the entry is still needed, because a restart replays the log from the checkpoint
	}

	s.log.Warn().Err(err).Msg("deleting log records up to a bad one; the table already has their changes")
	s.dropped.Add(1)
	if err := s.DeleteRange(first, index); err != nil {
		return err
	}
	return raft.ErrLogNotFound
}

// read reads a record and removes its checksum. Any failure that points to wrong bytes becomes ErrCorruptLog.
func (s *logStore) read(index uint64, l *raft.Log) error {
	err := recoverFaults(func() error { return s.wal.GetLog(index, l) }) // raft-wal panics on some garbage
	switch {
	case err == nil:
		isIntact := cutChecksum(l)
		if isIntact && l.Index == index {
			return nil
		}
		return fmt.Errorf("%w: index %d", ErrCorruptLog, index)
	case errors.Is(err, os.ErrClosed): // raft-wal has deleted the segment at the same time
		return raft.ErrLogNotFound
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, wal.ErrClosed), isEnvironmentError(err):
		return err
	}
	return fmt.Errorf("%w: index %d: %w", ErrCorruptLog, index, err)
}

// hasEntry reports whether the log has a readable entry with this index and term.
func (s *logStore) hasEntry(index, term uint64) bool {
	var entry raft.Log
	return s.GetLog(index, &entry) == nil && entry.Term == term
}

// DeleteRange drops a prefix or a suffix of the log.
func (s *logStore) DeleteRange(first, last uint64) error {
	failpoint.Hit("om/before-compact")
	err := s.wal.DeleteRange(first, last)
	failpoint.Hit("om/after-compact")
	return err
}

// FirstIndex is the lowest index kept, 0 if there is none.
func (s *logStore) FirstIndex() (uint64, error) { return s.wal.FirstIndex() }

// LastIndex is the highest index kept, 0 if there is none.
func (s *logStore) LastIndex() (uint64, error) { return s.wal.LastIndex() }

// IsMonotonic reports that the log must not have gaps.
func (s *logStore) IsMonotonic() bool { return true }

// withChecksum returns l's extensions followed by the checksum.
func withChecksum(l *raft.Log) []byte {
	ext := make([]byte, 0, len(l.Extensions)+4)
	ext = append(ext, l.Extensions...)
	return binary.LittleEndian.AppendUint32(ext, recordCRC(l))
}

// cutChecksum removes the checksum from l and reports whether it matches.
func cutChecksum(l *raft.Log) bool {
	n := len(l.Extensions) - 4
	if n < 0 {
		return false
	}
	want := binary.LittleEndian.Uint32(l.Extensions[n:])
	l.Extensions = l.Extensions[:n]
	if n == 0 {
		l.Extensions = nil
	}
	return recordCRC(l) == want
}

func recordCRC(l *raft.Log) uint32 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[0:], l.Index)
	binary.LittleEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	crc := crc32c.Update(0, head[:])
	crc = crc32c.Update(crc, l.Data)
	return crc32c.Update(crc, l.Extensions)
}
