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

// Inspect examines the files of a replica or shard, as part of a check of the whole store. With withRecords, it also
// reads the header of every record, and the checkpoint. Damage that Inspect cannot fix makes the container unhealthy,
// so that om has it repaired.
//
// damage describes what was wrong with the log, and mended describes a harmless defect that Inspect has fixed. Both
// are "" if all is well. An error means that the inspection could not be completed.
func (s *Set) Inspect(ctx context.Context, id LogID, withRecords bool) (damage, mended string, err error) {
	c, err := s.find(id)
	if err != nil {
		return "", "", err
	}
	if damage = c.knownDamage(); damage != "" {
		return damage, "", nil
	}

	// inspect returns every finding as an error, even a defect that it has fixed.
	finding := c.disk.do(ctx, func() error { return c.inspect(ctx, withRecords) })
	switch {
	case finding == nil:
		return "", "", nil
	case errors.Is(finding, errCheckpointRestored): // harmless, because the checkpoint only repeats what the log has
		mended = finding.Error()
		return "", mended, nil
	case errors.Is(finding, errHeaderRestored): // fixed as well, but the log itself was hit
		damage = finding.Error()
		return damage, "", nil
	case ctx.Err() != nil:
		return "", "", ozerr.Ended(ctx, "inspecting a container")
	}

	// The finding means nothing if the log was replaced or removed while we were reading it.
	if current, _ := s.find(id); current != c {
		return s.Inspect(ctx, id, withRecords)
	}
	if c.isStopped() {
		return "", "", ozerr.New(ozerr.Unavailable, "container %d is being replaced or removed", c.id)
	}

	c.markDamaged(finding)
	return finding.Error(), "", nil
}

// knownDamage describes what is already known to be wrong with the container or its disk. It returns "" if nothing is.
func (c *container) knownDamage() string {
	if diskFailure := c.disk.isolationErr(); diskFailure != nil {
		return diskFailure.Error()
	}
	if !c.healthy() {
		return "the datanode has found damage in its file, or has failed to write to it"
	}
	return ""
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

// inspectContent checks the log's header, its records up to the offset end, and the checkpoint. It returns the first
// defect as an error, even if it was able to fix the defect.
func (c *container) inspectContent(ctx context.Context, end int64) error {
	// Look for serious damage first, so that a fixable defect does not hide it.
	if err := c.checkHeader(); err != nil {
		return err
	}
	if err := c.inspectRecords(ctx, end); err != nil {
		return err
	}

	// The header is stored twice, and checkHeader is content with one good copy. If the other copy is bad,
	// restoreHeader rewrites it and returns errHeaderRestored.
	if err := c.restoreHeader(); err != nil {
		return err
	}

	repaired, err := c.repairCheckpoint(ctx)
	if repaired {
		return errCheckpointRestored
	}
	if err != nil {
		// Returning this error would get the log marked as damaged, but a log is complete without its checkpoint.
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
