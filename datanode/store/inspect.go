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

// Inspect examines the files of a replica or shard. withRecords extends the inspection to every record's header and to
// the index file.
//
// damage describes a defect in the log, which holds the data, even if the defect could be fixed. mended describes a
// defect in the index file, which has been rebuilt. Both are "" if all is well. An error means that the inspection
// could not be completed.
func (s *Set) Inspect(ctx context.Context, id LogID, withRecords bool) (damage, mended string, err error) {
	defect, err := s.findDefect(ctx, id, withRecords)
	return defect.inLog, defect.inIndex, err
}

// finding describes what an inspection has found to be wrong. The zero value means that all is well.
type finding struct {
	inLog   string
	inIndex string
}

// findDefect inspects a replica or shard, and describes its first defect. A defect that could not be fixed on the spot
// makes the container unhealthy, so that om has it repaired. An error means that the inspection was not completed.
func (s *Set) findDefect(ctx context.Context, id LogID, withRecords bool) (finding, error) {
	for {
		c, err := s.find(id)
		if err != nil {
			return finding{}, err
		}
		if damage := c.knownDamage(); damage != "" {
			return finding{inLog: damage}, nil
		}

		defect := c.disk.do(ctx, func() error { return c.inspect(ctx, withRecords) })
		switch {
		case defect == nil:
			return finding{}, nil
		case errors.Is(defect, errCheckpointRestored): // fixed on the spot
			return finding{inIndex: defect.Error()}, nil
		case errors.Is(defect, errHeaderRestored): // fixed on the spot
			return finding{inLog: defect.Error()}, nil
		case ctx.Err() != nil:
			return finding{}, ozerr.Ended(ctx, "inspecting a container")
		}

		// Reads also fail if the log is replaced or removed during the inspection, and that is not damage.
		if current, _ := s.find(id); current != c {
			continue // inspect the replacement, if there is one
		}
		if c.isStopped() {
			return finding{}, ozerr.New(ozerr.Unavailable, "container %d is being replaced or removed", c.id)
		}

		c.markDamaged(defect)
		return finding{inLog: defect.Error()}, nil
	}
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

// inspect checks that the log file exists, has its full length, and has a valid header. With withRecords, it also
// checks the records and the checkpoint. It returns the first defect as an error, even if it has fixed that defect.
func (c *container) inspect(ctx context.Context, withRecords bool) error {
	// The lock keeps appends from changing the file while its length is checked.
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	syncedBytes := c.durable
	writtenBytes := c.end
	c.mu.RUnlock()
	err := cmp.Or(c.checkFileExists(), c.checkLength())
	c.unlockAppend()
	if err != nil {
		return err
	}

	if !withRecords {
		return c.inspectHeader()
	}
	// We want to test the disk, so try to evict the file from the page cache. Only synced bytes can be evicted.
	_ = c.file.DropCache(0, syncedBytes)
	return c.inspectContent(ctx, writtenBytes) // header, records and checkpoint
}

// inspectHeader checks the log's header, which is stored twice. If only one copy is damaged, it rewrites that copy and
// returns errHeaderRestored.
func (c *container) inspectHeader() error {
	if err := c.checkHeader(); err != nil { // neither copy is good
		return err
	}
	return c.restoreHeader()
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

// restoreHeader repairs the log's header, which is stored twice, by overwriting a damaged copy with the intact one.
//
// It is part of an inspection, which reports each defect as an error, even a repaired defect. So the result is
// errHeaderRestored after a repair, and nil if there was nothing to do.
func (c *container) restoreHeader() error {
	bothCopies := make([]byte, format.FileHeaderSize)
	if err := format.ReadFull(c.file, bothCopies, 0); err != nil {
		return err
	}
	intactCopy, damagedOffset := format.DamagedHeaderCopy(bothCopies)
	if intactCopy == nil {
		return nil
	}
	_, err := c.file.WriteAt(intactCopy, damagedOffset)
	return cmp.Or(err, errHeaderRestored)
}
