package store

import (
	"errors"
	"strings"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// fail makes the container unhealthy and unwritable, and returns the error for the caller.
func (c *container) fail(err error) error {
	err = ozerr.Wrap(ozerr.DiskFailed, err, "container %d", c.id)
	c.mu.Lock()
	first := c.writeErr == nil
	if first {
		c.writeErr = err
	}
	c.state.apply(eventFail)
	c.mu.Unlock()
	if first {
		c.writeReason(noteFailed, err)
	}
	return err
}

// markDamaged makes the container unhealthy because of damage on the disk. It can still be
// read, and blocks can be deleted.
func (c *container) markDamaged(err error) {
	if c.transition(eventDamage) {
		c.writeReason(noteSuspect, err)
	}
}

// First words of a .bad file.
const (
	noteFailed  = "failed: "  // the container can not be written
	noteSuspect = "suspect: " // blocks can be deleted
)

// writeReason announces that the container is unhealthy because of err: in the server's log, in the next heartbeat, and
// in the .bad file, which keeps it unhealthy after a restart. kind is noteFailed or noteSuspect. A failure to write the
// file is only logged, because the disk may be broken.
func (c *container) writeReason(kind string, err error) {
	if c.isNewLog() {
		return // the file would be about the log that is being replaced
	}
	var werr error
	// A log that was moved away, or that this start could not read, gets no file: the next start may find it intact.
	if !errors.Is(err, errDeleted) && !c.isUnread() {
		werr = vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), []byte(kind+err.Error()+"\n"))
	}
	c.opt.Log.Error().Err(err).AnErr("note", werr).Uint64("container", c.id).Msg("container is unhealthy")
	c.reportSoon()
}

// applyBadFile makes the container unhealthy again for the reason in its .bad file.
func (c *container) applyBadFile() {
	why, err := vfs.ReadFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), 64<<10)
	// An unreadable file is treated like the worse of the two reasons, a failed write.
	if err != nil {
		why = []byte(err.Error())
	}
	if strings.HasPrefix(string(why), noteSuspect) {
		c.transition(eventDamage) // the log has lost bytes, but still takes deletions and repairs
	} else {
		c.transition(eventFail) // the log takes no writes at all
		c.writeErr = ozerr.New(ozerr.DiskFailed, "container %d is unhealthy since an earlier run: %s", c.id,
			strings.TrimSpace(string(why)))
	}
}

func (c *container) healthy() bool { return c.report().State != dnpb.ContainerState_UNHEALTHY }
