// The disk of a machine is a real folder together with a simulated disk. These functions handle both as one thing.

package sim

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
)

// diskAt returns the disk that is mounted at a folder, or nil.
func (c *cluster) diskAt(folder string) *disk { return c.disks[c.diskIn(folder)] }

// mountedIn returns the folders with a disk in a machine, or in another location such as a shelf.
func (c *cluster) mountedIn(location string) (folders []string) {
	for _, name := range slices.Sorted(maps.Keys(c.disks)) {
		if strings.HasPrefix(name, location+"/") {
			folders = append(folders, filepath.Join(c.root, filepath.Dir(name)))
		}
	}
	return folders
}

func (c *cluster) insertEmptyDisk(folder string, capacity int64) {
	c.lastSerial++
	c.attach(&disk{files: vfstest.NewMem(capacity), home: folder, serial: c.lastSerial}, c.newDir(), folder)
}

// cloneDisk copies a disk to a new one, and mounts the new disk at the folder to.
func (c *cluster) cloneDisk(from, to string) {
	synctest.Wait()
	c.lastSerial++
	original := c.diskAt(from)
	c.attach(&disk{files: original.files.Kill(), home: original.home, serial: c.lastSerial}, c.copyOf(from), to)
}

// moveDisk mounts a disk at another folder, and leaves an empty mount point. Open files stay usable, as after
// "umount --lazy".
func (c *cluster) moveDisk(from, to string) {
	synctest.Wait()
	d := c.diskAt(from)
	delete(c.disks, c.diskIn(from))
	c.attach(d, from, to)
	c.must(os.Mkdir(from, 0o750))
	c.setUnmounted(from, true)
}

func (c *cluster) unmount(folder string) { c.moveDisk(folder, folder+".away") }
func (c *cluster) mount(folder string)   { c.moveDisk(folder+".away", folder) }

// attach mounts a disk, whose real files are in dir, at a folder. What the mount would hide is deleted.
func (c *cluster) attach(d *disk, dir, folder string) {
	synctest.Wait()
	if c.diskAt(folder) != nil {
		c.t.Fatalf("%s has a disk already", folder)
	}
	c.must(errors.Join(os.RemoveAll(folder), os.MkdirAll(filepath.Dir(folder), 0o750), os.Rename(dir, folder)))
	c.disks[c.diskIn(folder)] = d
	c.setUnmounted(folder, false)
	for _, p := range c.running {
		p.boot.files.mount(c)
	}
}

// fstab returns the path of the fstab of all machines. Nothing is really mounted, so the file lists only the mount
// points without a disk.
func (c *cluster) fstab() string { return filepath.Join(c.root, "fstab") }

func (c *cluster) setUnmounted(folder string, isUnmounted bool) {
	before, _ := os.ReadFile(c.fstab()) // at first there is no file
	line := "disk " + folder + " auto nofail\n"
	text := strings.ReplaceAll(string(before), line, "")
	if isUnmounted {
		text += line
	}
	c.must(os.WriteFile(c.fstab(), []byte(text), 0o600))
}
