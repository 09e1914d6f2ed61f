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

// loadHeader reads the log's header at a start. If the header is lost, it is recovered from the first record or the
// checkpoint. lost is true then, and the caller must treat the log as damaged. The error is ErrHeaderLost if the header
// is beyond recovery.
func (c *container) loadHeader() (lost bool, err error) {
	h, err := c.readHeader()
	lost = errors.Is(err, format.ErrHeaderLost)
	if lost {
		h, err = c.recoverHeader()
		if isDamage(err) {
			err = fmt.Errorf("%w, and so is the first record: %w", format.ErrHeaderLost, err)
		}
	}
	if err != nil {
		return lost, err
	}
	c.setHeader(h)
	return lost, nil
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

// recoverSalt finds the salt of a log whose header is lost. The salt seeds the checksums, so no record can be verified
// without it.
//
// The checkpoint's copy is tried first, because the checkpoint is a separate file. The fallback computes the salt from
// the log's first record, which may have been destroyed along with the header.
func (c *container) recoverSalt() (uint64, error) {
	salt, checkpointErr := c.saltOfCheckpoint()
	if checkpointErr == nil {
		return salt, nil
	}
	salt, logErr := format.RecoverSalt(c.file)
	// An error that means permanent damage makes the caller give up on the log. Avoid that as long as a later start
	// might read the salt from the checkpoint.
	isLostInLog := isDamage(logErr)
	checkpointErrIsTransient := !isDamage(checkpointErr)
	if isLostInLog && checkpointErrIsTransient {
		return 0, checkpointErr
	}
	return salt, logErr
}

// saltOfCheckpoint returns the checkpoint's copy of the salt, the random value that seeds the checksums of the log's
// records. It is needed when the log's header, which holds the original, is lost.
func (c *container) saltOfCheckpoint() (uint64, error) {
	var rows []row
	saved, err := c.readCheckpoint(func(page []byte) { rows = parseRows(rows, page) })
	if errors.Is(err, sectors.ErrBad) {
		// Hide ErrBad by using %v, or the caller would assume permanent damage and give up on the log. The diagnosis is
		// unreliable here: in a file of just one sector, a brief outage of the disk looks the same as a bad sector.
		return 0, fmt.Errorf("the salt of the checkpoint cannot be read: %v", err)
	}
	if err != nil {
		return 0, err
	}

	// The checkpoint may be left over from an earlier log, so trust its salt only if some record is valid with it. The
	// beginning of the log is known to be damaged, which makes the last blocks the best candidates.
	live := slices.DeleteFunc(rows, row.deleted)
	for _, block := range slices.Backward(live) {
		_, err := format.ReadRecord(c.file, saved.Salt, block.off())
		if err == nil {
			return saved.Salt, nil
		}
		if isDiskError(err) {
			// Give up, because each further read could take seconds. The salt is unconfirmed, and the caller ignores
			// it.
			return saved.Salt, err
		}
	}
	return 0, fmt.Errorf("%w: no record has the salt of the checkpoint", format.ErrInvalid)
}
