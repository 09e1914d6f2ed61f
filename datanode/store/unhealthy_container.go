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

// writeReason writes the .bad file, which records for the next start and the operator why
// the container is unhealthy. It ignores errors, because the disk may be broken.
func (c *container) writeReason(kind string, err error) {
	if c.isNewLog() {
		return // the file would be about the log that is being replaced
	}
	var werr error
	if !errors.Is(err, errDeleted) && !c.isUnread() { // otherwise the next start may find a good log
		werr = vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), []byte(kind+err.Error()+"\n"))
	}
	c.opt.Log.Error().Err(err).AnErr("note", werr).Uint64("container", c.id).Msg("container is unhealthy")
	c.stateChanged()
}

// loadReason makes the container unhealthy again for the reason in its .bad file.
func (c *container) loadReason() {
	why, err := vfs.ReadFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), 64<<10)
	if err != nil { // nothing is written until a start can read the note
		why = []byte(err.Error())
	}
	if strings.HasPrefix(string(why), noteSuspect) {
		c.transition(eventDamage)
	} else {
		c.transition(eventFail)
		c.writeErr = ozerr.New(ozerr.DiskFailed, "container %d is unhealthy since an earlier run: %s", c.id,
			strings.TrimSpace(string(why)))
	}
}

func (c *container) healthy() bool { return c.report().State != dnpb.ContainerState_UNHEALTHY }
