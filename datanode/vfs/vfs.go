// Package vfs defines the file system interface through which the datanode uses its disks.
//
// Disk is the operating system's file system. Package vfstest provides one in memory and one with
// faults. The same tests run on all of them.
//
// Callers rely on these rules:
//   - Bytes are durable after Sync of their file. Before that, any 512 bytes of an
//     unsynced change may be there or not, in any order.
//   - A name (create, rename, remove) is durable after SyncDir of its directory.
//   - Rename replaces an existing name atomically.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"syscall"
)

// FS is a file system. Names are slash-separated paths. Errors satisfy errors.Is
// with fs.ErrNotExist, fs.ErrExist, fs.ErrClosed, syscall.ENOSPC and syscall.EIO
// as on Linux. Safe for concurrent use.
type FS interface {
	// Create creates an empty file and opens it for reading and writing. It fails if the name exists.
	Create(name string) (File, error)
	// Open opens an existing file for reading only.
	Open(name string) (File, error)
	// OpenWrite opens an existing file for reading and writing.
	OpenWrite(name string) (File, error)
	// Rename gives a file a new name in the same file system, replacing what was there.
	Rename(oldname, newname string) error
	// Remove unlinks a file. Open handles continue to work.
	Remove(name string) error
	// MkdirAll creates a directory and its parents, unless they exist.
	MkdirAll(dir string) error
	// List returns the names (not paths) in a directory, sorted.
	List(dir string) ([]string, error)
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on a file, which it creates if necessary. If the lock is
	// held, in this process or another one, Lock fails at once with ErrLocked. Close releases
	// the lock, and so does the end of the process.
	Lock(name string) (io.Closer, error)
	// Usage returns the space of the file system that holds dir.
	Usage(dir string) (Usage, error)
}

// File is an open file. ReadAt, WriteAt and Sync may be called concurrently.
type File interface {
	io.ReaderAt // returns io.EOF at the end of the file
	io.WriterAt
	io.Closer
	// ReadCached is ReadAt for bytes that are in memory. If they are not, it returns
	// ErrNotCached and does not wait for the disk.
	ReadCached(p []byte, off int64) (int, error)
	// SendCached passes up to n bytes at off to a non-blocking socket without copying them, and returns how many the
	// socket took. The error is syscall.EAGAIN if the socket is full, and ErrNotCached unless all n bytes are in
	// memory. The receiver may see changes that are made to the file before it reads.
	SendCached(socket int, off int64, n int) (int, error)
	// ReadUncached is ReadAt from the disk itself, where the system allows that.
	ReadUncached(p []byte, off int64) (int, error)
	// Sync returns when all bytes written before the call and the file's length are on stable
	// storage (fdatasync). After an error, all bytes written since the last success may be lost,
	// even if a later Sync succeeds.
	Sync() error
	// Writeback is a hint to write out the range soon.
	Writeback(off, n int64) error
	// WriteOut writes the range to the disk and waits for it, so that a Sync has less to do. It
	// does not make them durable. An error has the same meaning as an error of Sync.
	WriteOut(off, n int64) error
	// Truncate sets the length.
	Truncate(size int64) error
	// Size returns the length.
	Size() (int64, error)
	// HasName reports whether opening name would open this file.
	HasName(name string) (bool, error)
	// PunchHole erases the range, which reads as zeros from then on, and frees the whole 4 KiB pages in it.
	// If the file system cannot free them, it overwrites them.
	PunchHole(off, n int64) error
	// Allocated returns how many bytes of the disk the file uses, without holes.
	Allocated() (int64, error)
	// Prefetch reads the range into memory without other reads in between, and waits for that. It is a hint.
	Prefetch(off, n int64) error
	// DropCache removes the range, which must be durable, from memory, so that the next reads
	// come from the disk. It is a hint.
	DropCache(off, n int64) error
}

// Usage is the space of a file system in bytes. Free is what the datanode may still use.
type Usage struct {
	Capacity, Free uint64
	NoInodes       bool   // no more files can be created
	Device         uint64 // number of the file system on this machine; 0: unknown
}

// PageSize is the granularity of PunchHole.
const PageSize = 4096

// ErrNotCached is returned by ReadCached if not all bytes are in memory, or the system cannot tell.
var ErrNotCached = errors.New("not cached")

// ErrLocked is returned by Lock when the lock is already held.
var ErrLocked = errors.New("already locked")

// MkdirSynced creates a directory like MkdirAll, and makes its path durable by syncing every ancestor. It does so even
// if the directory exists, because an earlier process may have been killed between creating and syncing it. Ancestors
// without read permission cannot be synced, and are skipped.
func MkdirSynced(fsys FS, dir string) error {
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	for d := path.Clean(dir); d != path.Dir(d); {
		d = path.Dir(d)
		if err := fsys.SyncDir(d); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// WriteFile atomically replaces the content of the file name: after a crash the file contains either
// the old or the new content. When WriteFile returns nil, the new content is durable. It uses
// the temporary file name+".tmp".
func WriteFile(fsys FS, name string, data []byte) error {
	tmp := name + ".tmp"
	if err := fsys.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsys.Create(tmp)
	if err != nil {
		return err
	}
	if err := writeSynced(f, data); err != nil {
		return errors.Join(err, fsys.Remove(tmp))
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return errors.Join(err, fsys.Remove(tmp))
	}
	return fsys.SyncDir(path.Dir(name))
}

func writeSynced(f File, data []byte) error {
	if _, err := f.WriteAt(data, 0); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	return f.Close()
}

// ReadFile returns the content of a file of at most limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > limit {
		return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EFBIG}
	}
	data := make([]byte, size)
	_, err = f.ReadAt(data, 0)
	isEmptyFile := err == io.EOF && size == 0
	if err != nil && !isEmptyFile {
		return nil, err
	}
	return data, nil
}
