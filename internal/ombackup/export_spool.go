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
	export      Exporter
	usableSpace func() (uint64, error)
	making      chan struct{} // capacity 1; held while a backup is created, or old ones are removed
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
		dir: dir, export: export, usableSpace: usableSpace,
		making: make(chan struct{}, 1), files: map[string]*spooled{},
	}
}

type spooled struct {
	header  Header
	size    uint64
	made    time.Time // when the file was complete
	used    time.Time
	readers int // that have not read the last part yet
}

// Read answers one request. current is the raft index of the metadata.
func (s *Spool) Read(ctx context.Context, req *ompb.GetBackup, current uint64) (*ompb.BackupPart, error) {
	id := req.GetId()
	if id == "" { // the first request for a backup
		if req.GetHave() > 0 && req.GetHave() == current { // nothing has changed
			return &ompb.BackupPart{Index: current}, nil
		}
		var err error
		if id, err = s.beginUnlessStalled(ctx, req); err != nil {
			return nil, err
		}
	}
	s.mu.Lock()
	f := s.files[id]
	if f != nil {
		f.used = time.Now()
		if req.GetOffset()+partSize >= f.size { // this is the reader's last part
			f.readers--
		}
	}
	s.mu.Unlock()
	if f == nil {
		return nil, ozerr.New(ozerr.InvalidArgument, "the metadata server has no backup %q any more: begin again", id)
	}
	data, err := readPart(s.path(id), req.GetOffset(), f.size)
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Internal, err, "read backup %s", id)
	}
	return &ompb.BackupPart{Id: id, Size: f.size, Index: f.header.Index, Data: data}, nil
}

func (s *Spool) path(id string) string { return filepath.Join(s.dir, id+Suffix) }

func readPart(path string, offset, size uint64) (_ []byte, err error) {
	if offset >= size {
		return nil, fmt.Errorf("byte %d of %d", offset, size)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	data := make([]byte, min(partSize, size-offset))
	_, err = f.ReadAt(data, int64(offset))
	return data, err
}

// beginUnlessStalled is begin, but fails if the running export hangs. The export cannot be interrupted, and ends when
// its disk answers again. Until then it holds the tables open, which delays a stop of om.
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

// begin returns the id of a backup that fits the request. It creates one if necessary.
func (s *Spool) begin(ctx context.Context, req *ompb.GetBackup) (string, error) {
	select {
	case s.making <- struct{}{}:
		defer func() { <-s.making }()
	case <-ctx.Done():
		return "", ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for another backup to be made")
	}
	if id := s.joinRecent(req); id != "" {
		return id, nil
	}
	if err := s.removeWhere(func(f *spooled) bool { return f.readers <= 0 || isIdle(f) }); err != nil {
		return "", ozerr.Wrap(ozerr.Internal, err, "remove old backups")
	}
	s.mu.Lock()
	busy := len(s.files) >= maxSpools
	s.mu.Unlock()
	if busy {
		return "", ozerr.New(ozerr.Unavailable,
			"%d backups are being read from this metadata server: try again in a minute",
			maxSpools)
	}
	var id string
	f := &spooled{readers: 1}
	err := s.export(req, func(h Header, export func(io.Writer) error) (err error) {
		id = strconv.FormatInt(h.Time.UnixNano(), 36)
		f.header = h
		f.size, err = s.write(ctx, id, h, export)
		return err
	})
	if err != nil {
		if id != "" {
			err = errors.Join(err, os.Remove(s.path(id)))
		}
		return "", ozerr.Wrap(ozerr.Unavailable, err, "make a backup")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[id] = f
	f.made = time.Now()
	f.used = time.Now()
	return id, nil
}

// joinRecent lets a caller share a backup that was made for another one. If a backup is recent enough for the request,
// joinRecent adds a reader to it and returns its id. Otherwise it returns "".
func (s *Spool) joinRecent(req *ompb.GetBackup) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, f := range s.files {
		if f.header.WithBlocks { // made for one round of a backup of the whole store
			continue
		}
		isFresh := time.Since(f.made) < time.Duration(req.GetMaxAgeNs()) && f.header.Index >= req.GetAtLeast()
		if isFresh && f.header.Index != req.GetHave() {
			f.readers++
			return id
		}
	}
	return ""
}

// isIdle reports whether a backup has not been read for spoolIdle.
func isIdle(f *spooled) bool { return time.Since(f.used) > spoolIdle }

// removeWhere removes backups that are not needed, and files of an earlier process.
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

// Tidy frees the space of backups that have not been read for a while. Until then other callers
// may use them.
func (s *Spool) Tidy() error {
	s.mu.Lock()
	isEmpty := len(s.files) == 0
	s.mu.Unlock()
	if isEmpty {
		return nil
	}
	select {
	case s.making <- struct{}{}: // a lock: removeWhere would delete the unfinished file of a running export
		defer func() { <-s.making }()
		return s.removeWhere(isIdle)
	default:
		return nil // each new backup removes old ones first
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
	w := &limited{ctx: ctx, w: f, left: limit}
	err = Write(w, h, func(stream io.Writer) error { return export(counted{stream, &s.writes}) })
	return limit - w.left, err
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
