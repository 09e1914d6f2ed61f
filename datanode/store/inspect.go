package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Inspect looks at a log on its disk, for a check of the store, and returns what is wrong with it, or "". A damaged log
// becomes unhealthy, so that it is repaired. With records, Inspect reads the headers of all records, and the
// checkpoint. mended says what Inspect has repaired without harm to any block.
func (s *Set) Inspect(ctx context.Context, id LogID, records bool) (damage, mended string, err error) {
	for {
		c, err := s.find(id)
		if err != nil {
			return "", "", err
		}
		if err := c.disk.isolationErr(); err != nil {
			return err.Error(), "", nil
		}
		if !c.healthy() {
			return "the datanode has found damage in its file, or has failed to write to it", "", nil
		}
		err = c.disk.do(ctx, func() error { return c.inspect(ctx, records) })
		switch {
		case err == nil:
			return "", "", nil
		case errors.Is(err, errCheckpointRestored): // only mended: the checkpoint merely repeats what the log has
			return "", err.Error(), nil
		case errors.Is(err, errHeaderRestored): // repaired too, but it was damage to the log itself
			return err.Error(), "", nil
		case ctx.Err() != nil:
			return "", "", ozerr.Ended(ctx, "inspecting a container")
		}
		// The error shows damage only if the log was not replaced or removed during the inspection.
		if current, _ := s.find(id); current != c {
			continue
		}
		if c.isStopped() {
			return "", "", ozerr.New(ozerr.Unavailable, "container %d is being replaced or removed", c.id)
		}
		c.markDamaged(err)
		return err.Error(), "", nil
	}
}

// inspect checks the name, the length and the header of the log; with records, also its records and its checkpoint.
// It returns the first damage, or errHeaderRestored or errCheckpointRestored for damage that it has repaired.
func (c *container) inspect(ctx context.Context, records bool) error {
	// The lock keeps appends from changing the file while its length is checked.
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	durable := c.durable
	end := c.end
	c.mu.RUnlock()
	err := cmp.Or(c.checkFileExists(), c.checkLength())
	c.unlockAppend()
	if err != nil {
		return err
	}
	if records {
		_ = c.file.DropCache(0, durable) // a hint, so that the records come from the disk
		return c.inspectContent(ctx, end)
	}
	if err := c.checkHeader(); err != nil {
		return err
	}
	return c.restoreHeader() // checkHeader accepts one good copy of two, so the other may need a repair
}

// inspectContent checks the log's header, the records before the offset end, and the checkpoint. It returns the first
// damage, or errHeaderRestored or errCheckpointRestored for damage that it has repaired.
func (c *container) inspectContent(ctx context.Context, end int64) error {
	if err := c.checkHeader(); err != nil {
		return err
	}
	if err := c.inspectRecords(ctx, end); err != nil {
		return err
	}
	// checkHeader accepts one good copy of two, so the other may need a repair.
	if err := c.restoreHeader(); err != nil {
		return err
	}
	repaired, err := c.repairCheckpoint(ctx)
	if repaired {
		return errCheckpointRestored
	} else if err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("could not verify the checkpoint")
	}
	return nil
}

// checkHeader returns an error that wraps format.ErrInvalid if the file no longer has the header of this log.
func (c *container) checkHeader() error {
	h, err := c.readHeader()
	if err == nil && h.Salt != c.salt {
		return fmt.Errorf("%w: another log was copied into the file", format.ErrInvalid)
	}
	return err
}

// inspectRecords verifies the checksums of the headers and tables of the records before end. On purpose it does not use
// the parser of package format, so that a bug there cannot hide damage.
func (c *container) inspectRecords(ctx context.Context, end int64) error {
	const (
		firstRecord = 4096
		headerSize  = 64
		maxTable    = 1 << 20
	)
	le := binary.LittleEndian
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	head := make([]byte, headerSize)
	var table []byte
	for off := int64(firstRecord); off < end; {
		if err := cmp.Or(ctx.Err(), format.ReadFull(c.file, head, off)); err != nil {
			return err
		}
		// A header has its magic at byte 0, its own checksum at 4, the table's length at 12, the payload's length at
		// 32, and the table's checksum at 60. Its own checksum covers the salt, the offset, and the bytes from 8 on.
		saltAndOffset := le.AppendUint64(le.AppendUint64(nil, c.salt), uint64(off))
		sum := crc32.Update(crc32.Checksum(saltAndOffset, castagnoli), castagnoli, head[8:])
		tableSize := int(le.Uint32(head[12:]))
		isIntact := string(head[:4]) == "mOzR" && le.Uint32(head[4:]) == sum
		if !isIntact || tableSize > maxTable {
			return fmt.Errorf("%w: the header of the record at byte %d", format.ErrInvalid, off)
		}
		table = slices.Grow(table[:0], tableSize)[:tableSize]
		if err := format.ReadFull(c.file, table, off+headerSize); err != nil {
			return err
		}
		if crc32.Checksum(table, castagnoli) != le.Uint32(head[60:]) {
			return fmt.Errorf("%w: the table of the record at byte %d", format.ErrInvalid, off)
		}
		payloadSize := int64(le.Uint32(head[32:]))
		off += headerSize + int64(tableSize) + payloadSize
		off = (off + 7) &^ 7 // records begin at multiples of 8
	}
	return nil
}

var (
	errHeaderRestored     = errors.New("one of the two copies of its file's header was not valid, and is written again")
	errCheckpointRestored = errors.New("its index file was missing or damaged, and is written again")
)

// restoreHeader replaces a damaged copy of the log's header with the other one, and then returns errHeaderRestored.
func (c *container) restoreHeader() error {
	b := make([]byte, format.FileHeaderSize)
	if err := format.ReadFull(c.file, b, 0); err != nil {
		return err
	}
	good, offset := format.DamagedHeaderCopy(b)
	if good == nil {
		return nil
	}
	_, err := c.file.WriteAt(good, offset)
	return cmp.Or(err, errHeaderRestored)
}
