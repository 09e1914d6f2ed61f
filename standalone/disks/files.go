package disks

import (
	"cmp"
	"fmt"
	"io"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// Files returns the file system for the datanodes of the disk. Datanodes open files by path, and after a disk swap the
// same path leads to another disk. Every call that takes a path therefore fails if the folder is not the one that was
// examined. Open files stay on their disk.
func (d *Disk) Files() vfs.FS { return files{d: d, fs: d.fileSystem()} }

func (d *Disk) fileSystem() vfs.FS { return cmp.Or[vfs.FS](d.fs, vfs.Disk{}) }

type files struct {
	d  *Disk
	fs vfs.FS
}

// do runs op, unless another folder has appeared at the path of the disk.
func (f files) do(op func() error) error {
	now := statFolder(f.d.Path)
	f.d.mu.Lock()
	before := f.d.stat
	f.d.mu.Unlock()
	if !now.isSameFolder(before) {
		return fmt.Errorf("the disk is no longer at %s", f.d.Path)
	}
	return op()
}

// get is files.do for an operation with a result.
func get[T any](f files, op func(string) (T, error), name string) (result T, err error) {
	err = f.do(func() (err error) {
		result, err = op(name)
		return err
	})
	return result, err
}

func (f files) Create(name string) (vfs.File, error)    { return get(f, f.fs.Create, name) }
func (f files) Open(name string) (vfs.File, error)      { return get(f, f.fs.Open, name) }
func (f files) OpenWrite(name string) (vfs.File, error) { return get(f, f.fs.OpenWrite, name) }
func (f files) List(dir string) ([]string, error)       { return get(f, f.fs.List, dir) }
func (f files) Usage(dir string) (vfs.Usage, error)     { return get(f, f.fs.Usage, dir) }

func (f files) Rename(from, to string) error {
	return f.do(func() error { return f.fs.Rename(from, to) })
}
func (f files) Remove(name string) error  { return f.do(func() error { return f.fs.Remove(name) }) }
func (f files) MkdirAll(dir string) error { return f.do(func() error { return f.fs.MkdirAll(dir) }) }
func (f files) SyncDir(dir string) error  { return f.do(func() error { return f.fs.SyncDir(dir) }) }

// Lock returns a plain io.Closer that hides the lock file. Otherwise the datanode would watch that file, and would
// terminate the whole process after a disk swap.
func (f files) Lock(name string) (io.Closer, error) {
	lock, err := get(f, f.fs.Lock, name)
	if err != nil {
		return nil, err
	}
	return struct{ io.Closer }{lock}, nil
}
