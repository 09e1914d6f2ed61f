package ombackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	partSize = 1 << 20
	// spoolIdle is how long a backup is kept after the last request for a part.
	spoolIdle = time.Minute
	maxSpools = 3
	// exportStall is how long an export may make no progress before its callers stop waiting for it.
	exportStall = 5 * time.Minute
)

// Spool serves backups that are created on demand. Each backup is a file, so a slow reader
// delays nothing else, and several readers can share it. Create a Spool with NewSpool.
type Spool struct {
	dir         string
	exporter    Exporter
	usableSpace func() (uint64, error)
	exportLock  chan struct{} // capacity 1; held while a backup is created, or old ones are removed
	writes      atomic.Uint64 // of all exports, also empty ones

	mu    sync.Mutex
	files map[string]*spooled // by id
}

// Exporter calls write once, with the header of a new backup for a request and a function that writes its stream.
type Exporter func(req *ompb.GetBackup, write func(Header, func(io.Writer) error) error) error

// NewSpool returns a Spool that stores its files in dir, which must have no other files. usableSpace
// returns how many bytes a backup may use.
func NewSpool(dir string, export Exporter, usableSpace func() (uint64, error)) *Spool {
	return &Spool{
		dir: dir, exporter: export, usableSpace: usableSpace,
		exportLock: make(chan struct{}, 1), files: map[string]*spooled{},
	}
}

type spooled struct {
	header  Header
	size    uint64
	made    time.Time // when the file was complete
	used    time.Time
	readers int // that have not read the last part yet
}

// Read returns one part of a backup file to a caller that downloads it. The caller's first request has no id, and makes
// the spool create a backup or share a recent one. Later requests name that backup and an offset in it.
//
// currentIndex is the raft index of om's metadata. If the caller already has a backup at that index, the response has
// no id and no data.
func (s *Spool) Read(ctx context.Context, req *ompb.GetBackup, currentIndex uint64) (*ompb.BackupPart, error) {
	id := req.GetId()
	if id == "" {
		callerIndex := req.GetHave() // 0 if the caller has no backup yet
		if callerIndex > 0 && callerIndex == currentIndex {
			return &ompb.BackupPart{Index: currentIndex}, nil
		}
		var err error
		if id, err = s.beginUnlessStalled(ctx, req); err != nil {
			return nil, err
		}
	}

	backup := s.notePartRead(id, req.GetOffset())
	if backup == nil {
		return nil, ozerr.New(ozerr.InvalidArgument, "the metadata server has no backup %q any more: begin again", id)
	}
	data, err := readPart(s.path(id), req.GetOffset(), backup.size)
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Internal, err, "read backup %s", id)
	}
	return &ompb.BackupPart{Id: id, Size: backup.size, Index: backup.header.Index, Data: data}, nil
}

// notePartRead records that a caller is reading a backup at offset, so that the spool knows which backups are still in
// use. It returns the backup, or nil if there is none with this id.
func (s *Spool) notePartRead(id string, offset uint64) *spooled {
	s.mu.Lock()
	defer s.mu.Unlock()
	backup := s.files[id]
	if backup == nil {
		return nil
	}
	backup.used = time.Now()
	if isLastPart := offset+partSize >= backup.size; isLastPart {
		backup.readers-- // begin counted the caller at its first request
	}
	return backup
}

func (s *Spool) path(id string) string { return filepath.Join(s.dir, id+Suffix) }

// readPart reads up to partSize bytes of a backup file, starting at offset.
func readPart(path string, offset, fileSize uint64) (_ []byte, err error) {
	if offset >= fileSize {
		return nil, fmt.Errorf("byte %d of %d", offset, fileSize)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	data := make([]byte, min(partSize, fileSize-offset))
	_, err = f.ReadAt(data, int64(offset))
	return data, err
}

// beginUnlessStalled runs s.begin, which exports the metadata for a backup, and returns the backup's id. It stops
// waiting if nothing is written for exportStall.
//
// A stalled export cannot be interrupted. It keeps the tables open until its disk answers, which delays a stop of om.
func (s *Spool) beginUnlessStalled(ctx context.Context, req *ompb.GetBackup) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	id := ""
	done := make(chan error, 1)
	go func() {
		var err error
		id, err = s.begin(ctx, req)
		done <- err
	}()
	for {
		before := s.writes.Load()
		select {
		case err := <-done:
			return id, err
		case <-time.After(exportStall):
		}
		if s.writes.Load() == before {
			return "", ozerr.New(ozerr.Timeout,
				"the metadata server's export has made no progress for %v: check its disk", exportStall)
		}
	}
}

// begin returns the id of a backup that satisfies the request, and counts the caller as one of its readers. It shares a
// recent backup if possible, and otherwise creates a new backup.
func (s *Spool) begin(ctx context.Context, req *ompb.GetBackup) (string, error) {
	select {
	case s.exportLock <- struct{}{}: // only one backup is created at a time
		defer func() { <-s.exportLock }()
	case <-ctx.Done():
		return "", ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for another backup to be made")
	}
	if id := s.joinRecent(req); id != "" {
		return id, nil
	}

	// A new backup is needed. Only maxSpools may exist at a time, so first remove those that nobody is reading.
	isUnused := func(backup *spooled) bool { return backup.readers <= 0 || isIdle(backup) }
	if err := s.removeWhere(isUnused); err != nil {
		return "", ozerr.Wrap(ozerr.Internal, err, "remove old backups")
	}
	s.mu.Lock()
	isFull := len(s.files) >= maxSpools
	s.mu.Unlock()
	if isFull {
		return "", ozerr.New(ozerr.Unavailable,
			"%d backups are being read from this metadata server: try again in a minute", maxSpools)
	}
	return s.create(ctx, req)
}

// create exports om's metadata into a new backup file, and returns the id of the backup. The caller becomes its first
// reader.
func (s *Spool) create(ctx context.Context, req *ompb.GetBackup) (string, error) {
	var id string
	backup := &spooled{readers: 1}

	// The exporter calls writeFile once, with the header and a function that produces the content.
	writeFile := func(header Header, writeContent func(io.Writer) error) (err error) {
		id = strconv.FormatInt(header.Time.UnixNano(), 36)
		backup.header = header
		backup.size, err = s.write(ctx, id, header, writeContent)
		return err
	}
	if err := s.exporter(req, writeFile); err != nil {
		if id != "" { // writeFile has run, and may have left a partial file
			err = errors.Join(err, os.Remove(s.path(id)))
		}
		return "", ozerr.Wrap(ozerr.Unavailable, err, "make a backup")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[id] = backup
	backup.made = time.Now()
	backup.used = time.Now()
	return id, nil
}

// joinRecent looks for an existing backup that is recent enough for the request, which saves another export. It adds
// the caller to the readers of that backup and returns its id, or returns "" if there is none.
func (s *Spool) joinRecent(req *ompb.GetBackup) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, backup := range s.files {
		if backup.header.WithBlocks { // includes a list of blocks that was made for one particular caller
			continue
		}
		if backup.header.Index == req.GetHave() { // the caller already has this state of the metadata
			continue
		}
		maxAge := time.Duration(req.GetMaxAgeNs())
		minIndex := req.GetAtLeast()
		if time.Since(backup.made) < maxAge && backup.header.Index >= minIndex {
			backup.readers++
			return id
		}
	}
	return ""
}

// isIdle reports whether a backup has not been read for spoolIdle.
func isIdle(f *spooled) bool { return time.Since(f.used) > spoolIdle }

// removeWhere forgets the backups for which needless returns true. It then deletes every file in the spool's directory
// that belongs to no remaining backup, including any left by an earlier process.
func (s *Spool) removeWhere(needless func(*spooled) bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.files, func(_ string, f *spooled) bool { return needless(f) })
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		idLength := max(len(e.Name())-len(Suffix), 0) // a backup's name is its id, followed by Suffix
		if id := e.Name()[:idLength]; s.files[id] == nil {
			if err := os.Remove(filepath.Join(s.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// Tidy deletes the backup files that nobody has read for a while.
func (s *Spool) Tidy() error {
	s.mu.Lock()
	isEmpty := len(s.files) == 0
	s.mu.Unlock()
	if isEmpty {
		return nil
	}

	// Lock out exports, because removeWhere would take the unfinished file of an export for a leftover, and delete it.
	select {
	case s.exportLock <- struct{}{}:
		defer func() { <-s.exportLock }()
		return s.removeWhere(isIdle)
	default:
		return nil // an export is running, and every export begins by deleting idle backups itself
	}
}

// write creates the file of a backup, within the usable space of the disk, and returns its size.
func (s *Spool) write(ctx context.Context, id string, h Header,
	export func(io.Writer) error) (size uint64, err error) {
	limit, err := s.usableSpace()
	if err != nil {
		return 0, err
	}
	f, err := os.OpenFile(s.path(id), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	out := &limited{ctx: ctx, w: f, left: limit}

	// The writes are counted so that an export that has stalled can be told from one that is slow.
	err = Write(out, h, func(stream io.Writer) error { return export(counted{stream, &s.writes}) })
	bytesWritten := limit - out.left
	return bytesWritten, err
}

// counted is a writer that counts its calls.
type counted struct {
	w     io.Writer
	calls *atomic.Uint64
}

func (c counted) Write(b []byte) (int, error) {
	c.calls.Add(1)
	return c.w.Write(b)
}

// limited is a writer that fails if there is not enough space, or if nobody waits for the result any more.
type limited struct {
	ctx  context.Context
	w    io.Writer
	left uint64 // bytes
}

func (l *limited) Write(b []byte) (int, error) {
	if uint64(len(b)) > l.left {
		return 0, errors.New("the metadata disk has no space for a copy of the metadata")
	}
	n, err := l.w.Write(b)
	l.left -= uint64(n)
	return n, errors.Join(err, l.ctx.Err())
}
