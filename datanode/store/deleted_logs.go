package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// errDeleted means that the open log is not the file that the next start would find.
var errDeleted = errors.New("another program has deleted or replaced its file; it can be read only until the next stop")

// checkName returns errDeleted if the log has lost its name. Other errors say nothing about that, and are left to the
// checks of the disk. The caller holds appendLock, so this datanode does not replace or remove the log.
func (c *container) checkName() error {
	c.mu.RLock()
	skip := c.stopped || c.state == dnpb.ContainerState_UNHEALTHY
	c.mu.RUnlock()
	if skip || c.disk.usable() != nil {
		return nil
	}
	f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".log"))
	if notExist(err) {
		return errDeleted
	} else if err != nil {
		return nil
	}
	defer f.Close()
	named, errNamed := f.Identity()
	if own, err := c.file.Identity(); err == nil && errNamed == nil && named != own {
		return errDeleted
	}
	return nil
}

// checkLength returns an error if a healthy log has lost its end. The caller holds appendLock.
func (c *container) checkLength() error {
	c.mu.RLock()
	end, skip := c.end, c.state == dnpb.ContainerState_UNHEALTHY
	c.mu.RUnlock()
	if size, err := c.file.Size(); !skip && err == nil && format.AlignUp(size) < end {
		return fmt.Errorf("%w: the file has %d of its %d bytes", format.ErrInvalid, size, end)
	}
	return nil
}

// markDeleted makes all containers of a disk unhealthy whose logs have lost their names or their ends.
// They take no new blocks then, and a repair copies the old ones from the open file to a new log.
func (s *Set) markDeleted(ctx context.Context, d *disk) error {
	if err := d.checkMark(); err != nil {
		d.requestCheck()
		return err
	}
	var noFolder error
	if _, err := d.FS.List(d.containersDir()); err != nil {
		noFolder = vfs.MkdirSynced(d.FS, d.containersDir())
	}
	for _, c := range s.containers() {
		if c.disk != d {
			continue
		}
		if err := c.lockAppend(ctx); err != nil {
			return err
		}
		if err := cmp.Or(c.checkName(), c.checkLength()); err != nil {
			c.markDamaged(err)
		}
		c.unlockAppend()
	}
	return noFolder
}
