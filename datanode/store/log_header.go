package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
)

func (c *container) readHeader() (format.FileHeader, error) {
	h, err := format.ReadFileHeader(c.file)
	if err == nil && logOf(h) != c.name {
		err = fmt.Errorf("%w: the log of %v under the name of %v", format.ErrInvalid, logOf(h), c.name)
	}
	return h, err
}

// loadHeader reads the header at a start. If the header is lost, loadHeader recovers the salt, which is all that reads
// and deletions need. The caller must then treat the log as damaged.
func (c *container) loadHeader() (lost bool, err error) {
	h, err := c.readHeader()
	if lost = errors.Is(err, format.ErrHeaderLost); lost {
		if h.Salt, err = c.recoverSalt(); err != nil {
			err = fmt.Errorf("%w, and so is the first record: %w", format.ErrHeaderLost, err)
		}
	}
	if err == nil {
		c.setHeader(h)
	}
	return lost, err
}

// recoverSalt prefers the checkpoint's salt, which survives the loss of many sectors. A record must confirm that salt,
// because a crash after a repair or a compaction leaves the checkpoint of the previous log.
func (c *container) recoverSalt() (uint64, error) {
	if cp, err := c.readCheckpoint(); err == nil {
		for _, r := range slices.Backward(cp.rows) {
			if r.deleted() {
				continue
			}
			if _, err := format.ReadRecord(c.file, cp.Salt, r.off()); err == nil {
				return cp.Salt, nil
			} else if isDiskError(err) {
				break // each further attempt can take seconds
			}
		}
	}
	return format.RecoverSalt(c.file)
}
