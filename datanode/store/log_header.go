package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

func (c *container) readHeader() (format.FileHeader, error) {
	h, err := format.ReadFileHeader(c.file)
	if err == nil && logOf(h) != c.name {
		err = fmt.Errorf("%w: the log of %v under the name of %v", format.ErrInvalid, logOf(h), c.name)
	}
	return h, err
}

// loadHeader reads the header at a start. If the first sector is lost, the caller must treat the log as damaged.
func (c *container) loadHeader() (lost bool, err error) {
	h, err := c.readHeader()
	lost = errors.Is(err, format.ErrHeaderLost)
	if lost {
		h, err = c.recoverHeader()
		if isDamage(err) {
			err = fmt.Errorf("%w, and so is the first record: %w", format.ErrHeaderLost, err)
		}
	}
	if err == nil {
		c.setHeader(h)
	}
	return lost, err
}

// recoverHeader reads the copy of the header. Without a copy it recovers only the salt, which is all that reads and
// deletions need.
func (c *container) recoverHeader() (format.FileHeader, error) {
	if h, err := format.ReadHeaderCopy(c.file); !isDamage(err) {
		return h, err
	}
	salt, err := c.recoverSalt()
	return format.FileHeader{Salt: salt}, err
}

// recoverSalt prefers the checkpoint's salt, which survives the loss of many sectors. A record must confirm that salt,
// because a crash after a repair or a compaction leaves the checkpoint of the previous log.
func (c *container) recoverSalt() (uint64, error) {
	salt, checkpointErr := c.saltOfCheckpoint()
	if checkpointErr == nil {
		return salt, nil
	}
	salt, logErr := format.RecoverSalt(c.file)
	if isDamage(logErr) && !isDamage(checkpointErr) { // the salt is not lost while the checkpoint may be intact
		return 0, checkpointErr
	}
	return salt, logErr
}

// saltOfCheckpoint returns the checkpoint's salt, if a record to which the checkpoint points is valid with that salt.
func (c *container) saltOfCheckpoint() (uint64, error) {
	var rows []row
	cp, err := c.readCheckpoint(func(page []byte) { rows = parseRows(rows, page) })
	if errors.Is(err, sectors.ErrBad) { // in a file of one sector, a passing error looks like damage
		return 0, fmt.Errorf("the salt of the checkpoint cannot be read: %v", err)
	} else if err != nil {
		return 0, err
	}
	for _, r := range slices.Backward(slices.DeleteFunc(rows, row.deleted)) {
		// After an error of the disk, each further attempt can take seconds.
		if _, err := format.ReadRecord(c.file, cp.Salt, r.off()); err == nil || isDiskError(err) {
			return cp.Salt, err
		}
	}
	return 0, fmt.Errorf("%w: no record has the salt of the checkpoint", format.ErrInvalid)
}
