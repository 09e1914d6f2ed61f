package sim

import (
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// machineFiles is the file system of the datanodes of a machine. The containers are on simulated disks, which also
// report the space. The few other files are real, because the server reads the ids of datanodes beside its labels.
type machineFiles struct {
	vfs.Disk
	mounts atomic.Pointer[map[string]mountedDisk] // by folder
}

type mountedDisk struct {
	vfs.FS
	home string
}

// mount shows the machine where the disks are now.
func (f *machineFiles) mount(c *cluster) {
	mounts := map[string]mountedDisk{}
	for name, d := range c.disks {
		mounts[filepath.Join(c.root, filepath.Dir(name))] = mountedDisk{d.fs(), d.home}
	}
	f.mounts.Store(&mounts)
}

func (f *machineFiles) diskOf(name string) (d mountedDisk, folder string) {
	folder, _, _ = strings.Cut(name, "/datanode-")
	return (*f.mounts.Load())[folder], folder
}

// locate returns the file system with a file, and the file's name there. A folder without a disk is all real.
func (f *machineFiles) locate(name string) (vfs.FS, string) {
	if d, folder := f.diskOf(name); d.FS != nil && strings.Contains(name, "/containers") {
		return d, d.home + strings.TrimPrefix(name, folder)
	}
	return f.Disk, name
}

func (f *machineFiles) Create(name string) (vfs.File, error) { return f.open(vfs.FS.Create, name) }
func (f *machineFiles) Open(name string) (vfs.File, error)   { return f.open(vfs.FS.Open, name) }
func (f *machineFiles) OpenWrite(name string) (vfs.File, error) {
	return f.open(vfs.FS.OpenWrite, name)
}
func (f *machineFiles) Remove(name string) error          { return vfs.FS.Remove(f.locate(name)) }
func (f *machineFiles) List(dir string) ([]string, error) { return vfs.FS.List(f.locate(dir)) }
func (f *machineFiles) SyncDir(dir string) error          { return vfs.FS.SyncDir(f.locate(dir)) }

func (f *machineFiles) Rename(from, to string) error {
	files, from := f.locate(from)
	_, to = f.locate(to)
	return files.Rename(from, to)
}

func (f *machineFiles) Usage(dir string) (vfs.Usage, error) {
	if d, _ := f.diskOf(dir); d.FS != nil {
		return d.Usage("/")
	}
	return f.Disk.Usage(dir)
}

// MkdirAll is durable at once, because a later SyncDir of a parent would not reach the simulated disk.
func (f *machineFiles) MkdirAll(dir string) error { return vfs.MkdirSynced(f.locate(dir)) }

func (f *machineFiles) open(open func(vfs.FS, string) (vfs.File, error), name string) (vfs.File, error) {
	files, there := f.locate(name)
	file, err := open(files, there)
	if err != nil || there == name {
		return file, err
	}
	return movedFile{file, f}, nil
}

// movedFile is a file on a disk that is not mounted at its home.
type movedFile struct {
	vfs.File
	files *machineFiles
}

func (f movedFile) HasName(name string) (bool, error) {
	_, there := f.files.locate(name)
	return f.File.HasName(there)
}
