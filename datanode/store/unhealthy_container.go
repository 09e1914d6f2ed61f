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
		c.announceUnhealthy(badFilePrefixFailed, err)
	}
	return err
}

// markDamaged makes the container unhealthy because of damage on the disk. It can still be
// read, and blocks can be deleted.
func (c *container) markDamaged(err error) {
	if c.transition(eventDamage) {
		c.announceUnhealthy(badFilePrefixDamaged, err)
	}
}

// First words of a .bad file.
const (
	badFilePrefixFailed  = "failed: "  // the container can not be written
	badFilePrefixDamaged = "suspect: " // blocks can be deleted
)

// announceUnhealthy logs that the container has become unhealthy, and schedules a report to om. It also writes the
// cause to a .bad file, which keeps the container unhealthy after a restart. That file begins with badFilePrefix, which
// records whether the log can still be written.
func (c *container) announceUnhealthy(badFilePrefix string, cause error) {
	if c.isNewLog() {
		// c is the unfinished copy of a repair or a compaction. It shares its id with the original, so any announcement
		// would be taken to be about the original.
		return
	}

	// A file that seems deleted may be moved back, and a file that failed to load may load next time. Neither gets a
	// .bad file, so that a restart can find the container healthy.
	mayBeIntact := errors.Is(cause, errDeleted) || c.failedToLoad()
	var writeErr error // only logged, because the disk may well be broken
	if !mayBeIntact {
		content := badFilePrefix + cause.Error() + "\n"
		writeErr = vfs.WriteFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), []byte(content))
	}

	c.opt.Log.Error().Err(cause).AnErr("note", writeErr).Uint64("container", c.id).Msg("container is unhealthy")
	c.reportSoon()
}

// applyBadFile makes the container unhealthy again for the reason in its .bad file.
func (c *container) applyBadFile() {
	why, err := vfs.ReadFile(c.disk.FS, fileName(c.disk, c.name, ".bad"), 64<<10)
	// An unreadable file is treated like the worse of the two reasons, a failed write.
	if err != nil {
		why = []byte(err.Error())
	}
	if strings.HasPrefix(string(why), badFilePrefixDamaged) {
		c.transition(eventDamage) // the log has lost bytes, but still takes deletions and repairs
	} else {
		c.transition(eventFail) // the log takes no writes at all
		c.writeErr = ozerr.New(ozerr.DiskFailed, "container %d is unhealthy since an earlier run: %s", c.id,
			strings.TrimSpace(string(why)))
	}
}

func (c *container) healthy() bool { return c.report().State != dnpb.ContainerState_UNHEALTHY }
