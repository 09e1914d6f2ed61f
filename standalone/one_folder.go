package standalone

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// startInFolder starts om and the datanodes of a store with one folder.
func (c *Cluster) startInFolder(ctx context.Context) error {
	if err := c.lockFolder(); err != nil {
		return err
	}
	if err := cmp.Or(disks.CheckNotInCluster(c.DataDir()), c.checkAlone(), c.checkSSEKey(c.has)); err != nil {
		return err
	}
	if err := c.recoverKeyFiles(); err != nil {
		return err
	}
	if err := c.startOM(); err != nil {
		return err
	}
	n, err := c.countDatanodes(c.DataDir(), c.opts.Datanodes)
	if err != nil {
		return err
	}
	for i := 1; i <= n; i++ {
		d, err := c.openDatanode(vfs.Disk{}, c.DataDir(), i, datanodeName(i), false, map[string]string{
			"hdds.heartbeat.interval": "1s", // a Go call is cheap
		})
		if err != nil {
			return err
		}
		c.watch(datanodeName(i), d.Failed())
		c.parts = append(c.parts, d.Close)
	}
	c.openClient()
	c.parts = append(c.parts, c.client.Close)
	return c.waitDatanodes(ctx)
}

// lockFolder creates the folder if necessary, and locks it.
func (c *Cluster) lockFolder() error {
	prepare := c.checkMounted
	if c.opts.Ephemeral {
		prepare = c.makeTemporary
	}
	if err := prepare(); err != nil {
		return err
	}
	if err := dataformat.CheckDir(c.DataDir()); err != nil {
		return err
	}
	lock, err := dirlock.Acquire(c.DataDir())
	if err != nil {
		return err
	}
	lock.Watch(dirlock.End)
	c.parts = append(c.parts, lock.Release)
	if c.opts.Ephemeral {
		c.parts = append(c.parts, func() error { return os.RemoveAll(c.opts.DataDir) })
	}
	return nil
}

func (c *Cluster) makeTemporary() error {
	parent := c.opts.DataDir
	if parent != "" {
		if err := os.MkdirAll(parent, 0o750); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp(parent, "mini-ozone-")
	c.opts.DataDir = dir
	return err
}

// checkMounted returns an error if the folder has no trace of a store, and its file system is configured but not
// mounted.
func (c *Cluster) checkMounted() error {
	if slices.ContainsFunc([]string{disks.NewFile, disks.ListFile, "om", datanodeName(1)}, c.has) {
		return nil
	}
	if err := disks.CheckMounted(c.DataDir(), c.opts.fstab); err != nil {
		return ozerr.New(ozerr.Unavailable, "%s has no data, and %v. Mount it, then start again. "+
			"To use the folder as it is, create an empty file %q in it", c.DataDir(), err, disks.NewFile)
	}
	return nil
}

// checkAlone returns an error if the folder belongs to a store on several disks.
func (c *Cluster) checkAlone() error {
	if !c.has(disks.ListFile) {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "%s belongs to a store on several disks; "+
		"name the folders of all of them, also of those that are lost", c.DataDir())
}

// has reports whether the folder has a file.
func (c *Cluster) has(name string) bool {
	_, err := os.Stat(filepath.Join(c.DataDir(), name))
	return err == nil
}
