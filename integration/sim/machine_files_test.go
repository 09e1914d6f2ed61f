package sim

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

// machineFiles is the file system of the datanodes of a machine. The containers are on simulated disks, which also
// report the space. The few other files are real, because the server reads the ids of datanodes beside its labels.
type machineFiles struct {
	vfs.Disk
	disks map[string]vfs.FS // by folder
}

func (c *cluster) filesOf(m *machine) vfs.FS {
	files := machineFiles{disks: map[string]vfs.FS{}}
	for _, folder := range m.folders {
		files.disks[folder] = c.disks[c.diskIn(folder)].fs()
	}
	return files
}

func (f machineFiles) diskOf(name string) vfs.FS {
	folder, _, _ := strings.Cut(name, "/datanode-")
	return f.disks[folder]
}

func (f machineFiles) with(name string) vfs.FS {
	if strings.Contains(name, "/containers") {
		return f.diskOf(name)
	}
	return f.Disk
}

func (f machineFiles) Create(name string) (vfs.File, error)    { return f.with(name).Create(name) }
func (f machineFiles) Open(name string) (vfs.File, error)      { return f.with(name).Open(name) }
func (f machineFiles) OpenWrite(name string) (vfs.File, error) { return f.with(name).OpenWrite(name) }
func (f machineFiles) Rename(from, to string) error            { return f.with(from).Rename(from, to) }
func (f machineFiles) Remove(name string) error                { return f.with(name).Remove(name) }
func (f machineFiles) List(dir string) ([]string, error)       { return f.with(dir).List(dir) }
func (f machineFiles) SyncDir(dir string) error                { return f.with(dir).SyncDir(dir) }
func (f machineFiles) Usage(dir string) (vfs.Usage, error)     { return f.diskOf(dir).Usage("/") }

// MkdirAll is durable at once, because a later SyncDir of a parent would not reach the simulated disk.
func (f machineFiles) MkdirAll(dir string) error { return vfs.MkdirSynced(f.with(dir), dir) }
