package vfstest

import (
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// Kind names an operation for Fault.
type Kind string

// The operations of FS and File.
const (
	OpCreate    Kind = "create"
	OpOpen      Kind = "open"
	OpRename    Kind = "rename"
	OpRemove    Kind = "remove"
	OpMkdir     Kind = "mkdir"
	OpList      Kind = "list"
	OpSyncDir   Kind = "syncdir"
	OpLock      Kind = "lock"
	OpUsage     Kind = "usage"
	OpRead      Kind = "read"
	OpWrite     Kind = "write"
	OpSync      Kind = "sync"
	OpWriteback Kind = "writeback"
	OpWriteOut  Kind = "writeout"
	OpTruncate  Kind = "truncate"
	OpSize      Kind = "size"
	OpPunch     Kind = "punch"
	OpAllocated Kind = "allocated"
	OpDropCache Kind = "dropcache"
	OpPrefetch  Kind = "prefetch"
	OpClose     Kind = "close"
)

// Op is one operation that is about to happen.
type Op struct {
	N    int // number of earlier operations
	Kind Kind
	Name string
	Off  int64
	Len  int64  // of a prefetch, or of a read that has no Data yet
	Data []byte // the bytes to write, or the bytes that a read has returned
}

// Fault passes operations to another FS, and calls a hook before each one. An error of the hook
// fails the operation, and a hook that blocks delays it. A failed write stores the first half of
// its bytes, as a full or failing disk does.
type Fault struct {
	vfs.FS
	mu    sync.Mutex
	n     int
	hook  func(Op) error
	after func(Op)
}

var _ vfs.FS = (*Fault)(nil)

// NewFault returns a Fault for inner. hook may be nil. It is called concurrently.
func NewFault(inner vfs.FS, hook func(Op) error) *Fault { return &Fault{FS: inner, hook: hook} }

// SetHook replaces the hook; nil means no faults.
func (f *Fault) SetHook(hook func(Op) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hook = hook
}

// AfterRead sets a function that is called after every read, and may change its bytes.
func (f *Fault) AfterRead(after func(Op)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.after = after
}

// Count returns the number of operations so far.
func (f *Fault) Count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.n
}

// FailNth returns a hook that fails operation n (from 0) and no other.
func FailNth(n int, err error) func(Op) error {
	return func(op Op) error {
		if op.N == n {
			return err
		}
		return nil
	}
}

// FailKind returns a hook that fails every operation of a kind.
func FailKind(kind Kind, err error) func(Op) error {
	return func(op Op) error {
		if op.Kind == kind {
			return err
		}
		return nil
	}
}

// BadSector returns a hook that makes the 4 KiB sector around offset off unreadable, until the file is replaced.
// Writes and holes that begin inside the sector fail too, because the kernel has to read the rest of the sector.
// A write of the whole sector makes the sector readable again.
func BadSector(name string, off int64) func(Op) error {
	start := off / vfs.PageSize * vfs.PageSize
	var replaced atomic.Bool
	return func(op Op) error {
		// A file is replaced by the rename of its temporary file or, if it is a log, of its new log.
		isReplacement := op.Name == name+".tmp" || op.Name == strings.TrimSuffix(name, ".log")+".new"
		if op.Kind == OpRename && isReplacement {
			replaced.Store(true)
		}
		if op.Name != name || op.Off >= start+vfs.PageSize {
			return nil
		}
		coversSector := op.Off == start && len(op.Data) >= vfs.PageSize
		if op.Kind == OpWrite && coversSector {
			replaced.Store(true)
		}
		readsSector := false
		switch op.Kind {
		case OpRead:
			readsSector = op.Off+op.Len > start
		case OpWrite, OpPunch, OpTruncate:
			readsSector = op.Off > start
		}
		if readsSector && !replaced.Load() {
			return syscall.EIO
		}
		return nil
	}
}

// callHook numbers an operation, and returns the error that the hook wants it to fail with, or nil.
func (f *Fault) callHook(op Op) error {
	f.mu.Lock()
	op.N = f.n
	f.n++
	hook := f.hook
	f.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(op)
}

func (f *Fault) open(kind Kind, name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	if err := f.callHook(Op{Kind: kind, Name: name}); err != nil {
		return nil, err
	}
	inner, err := open(name)
	if err != nil {
		return nil, err
	}
	return &faultFile{File: inner, fs: f, name: name}, nil
}

func (f *Fault) Create(name string) (vfs.File, error) { return f.open(OpCreate, name, f.FS.Create) }

func (f *Fault) Open(name string) (vfs.File, error) { return f.open(OpOpen, name, f.FS.Open) }

func (f *Fault) OpenWrite(name string) (vfs.File, error) { return f.open(OpOpen, name, f.FS.OpenWrite) }

// Rename implements FS.
func (f *Fault) Rename(oldname, newname string) error {
	if err := f.callHook(Op{Kind: OpRename, Name: oldname}); err != nil {
		return err
	}
	return f.FS.Rename(oldname, newname)
}

// Remove implements FS.
func (f *Fault) Remove(name string) error {
	if err := f.callHook(Op{Kind: OpRemove, Name: name}); err != nil {
		return err
	}
	return f.FS.Remove(name)
}

// MkdirAll implements FS.
func (f *Fault) MkdirAll(dir string) error {
	if err := f.callHook(Op{Kind: OpMkdir, Name: dir}); err != nil {
		return err
	}
	return f.FS.MkdirAll(dir)
}

// List implements FS.
func (f *Fault) List(dir string) ([]string, error) {
	if err := f.callHook(Op{Kind: OpList, Name: dir}); err != nil {
		return nil, err
	}
	return f.FS.List(dir)
}

// SyncDir implements FS.
func (f *Fault) SyncDir(dir string) error {
	if err := f.callHook(Op{Kind: OpSyncDir, Name: dir}); err != nil {
		return err
	}
	return f.FS.SyncDir(dir)
}

// Lock implements FS.
func (f *Fault) Lock(name string) (io.Closer, error) {
	if err := f.callHook(Op{Kind: OpLock, Name: name}); err != nil {
		return nil, err
	}
	return f.FS.Lock(name)
}

// Usage implements FS.
func (f *Fault) Usage(dir string) (vfs.Usage, error) {
	if err := f.callHook(Op{Kind: OpUsage, Name: dir}); err != nil {
		return vfs.Usage{}, err
	}
	return f.FS.Usage(dir)
}

type faultFile struct {
	vfs.File
	fs   *Fault
	name string
}

// ReadCached treats all bytes as uncached, so that reads can fail.
func (*faultFile) ReadCached([]byte, int64) (int, error) { return 0, vfs.ErrNotCached }

func (*faultFile) SendCached(int, int64, int) (int, error) { return 0, vfs.ErrNotCached }

func (f *faultFile) ReadUncached(p []byte, off int64) (int, error) { return f.ReadAt(p, off) }

// ReadAt lets the hook fail the read, and then lets the function of AfterRead change the bytes.
func (f *faultFile) ReadAt(p []byte, off int64) (int, error) {
	op := Op{Kind: OpRead, Name: f.name, Off: off, Len: int64(len(p))}
	if err := f.fs.callHook(op); err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, off)
	f.fs.mu.Lock()
	after := f.fs.after
	f.fs.mu.Unlock()
	if after != nil {
		op.Data = p[:n]
		op.Len = 0
		after(op)
	}
	return n, err
}

// WriteAt stores only the first half of p if the hook fails the write, as a full or failing disk may.
func (f *faultFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.fs.callHook(Op{Kind: OpWrite, Name: f.name, Off: off, Data: p}); err != nil {
		n, werr := f.File.WriteAt(p[:len(p)/2], off)
		if werr != nil {
			err = werr
		}
		return n, err
	}
	return f.File.WriteAt(p, off)
}

func (f *faultFile) Sync() error {
	if err := f.fs.callHook(Op{Kind: OpSync, Name: f.name}); err != nil {
		return err
	}
	return f.File.Sync()
}

func (f *faultFile) Writeback(off, n int64) error {
	if err := f.fs.callHook(Op{Kind: OpWriteback, Name: f.name, Off: off}); err != nil {
		return err
	}
	return f.File.Writeback(off, n)
}

func (f *faultFile) WriteOut(off, n int64) error {
	if err := f.fs.callHook(Op{Kind: OpWriteOut, Name: f.name, Off: off}); err != nil {
		return err
	}
	return f.File.WriteOut(off, n)
}

func (f *faultFile) Truncate(size int64) error {
	if err := f.fs.callHook(Op{Kind: OpTruncate, Name: f.name, Off: size}); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f *faultFile) Size() (int64, error) {
	if err := f.fs.callHook(Op{Kind: OpSize, Name: f.name}); err != nil {
		return 0, err
	}
	return f.File.Size()
}

func (f *faultFile) PunchHole(off, n int64) error {
	if err := f.fs.callHook(Op{Kind: OpPunch, Name: f.name, Off: off}); err != nil {
		return err
	}
	return f.File.PunchHole(off, n)
}

func (f *faultFile) Allocated() (int64, error) {
	if err := f.fs.callHook(Op{Kind: OpAllocated, Name: f.name}); err != nil {
		return 0, err
	}
	return f.File.Allocated()
}

func (f *faultFile) DropCache(off, n int64) error {
	if err := f.fs.callHook(Op{Kind: OpDropCache, Name: f.name, Off: off}); err != nil {
		return err
	}
	return f.File.DropCache(off, n)
}

func (f *faultFile) Close() error {
	if err := f.fs.callHook(Op{Kind: OpClose, Name: f.name}); err != nil {
		_ = f.File.Close() // the descriptor is gone either way
		return err
	}
	return f.File.Close()
}

func (f *faultFile) Prefetch(off, n int64) error {
	if err := f.fs.callHook(Op{Kind: OpPrefetch, Name: f.name, Off: off, Len: n}); err != nil {
		return err
	}
	return f.File.Prefetch(off, n)
}
