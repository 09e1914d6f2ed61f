package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Inspect looks at a log on its disk, for a check of the store, and returns what is wrong with it, or "". A damaged log
// becomes unhealthy, so that it is repaired. With records, Inspect reads the headers of all durable records.
func (s *Set) Inspect(ctx context.Context, id LogID, records bool) (damage string, err error) {
	for {
		c, err := s.find(id)
		if err != nil {
			return "", err
		}
		if err := c.disk.usable(); err != nil {
			return err.Error(), nil
		}
		if !c.healthy() {
			return "the datanode has found damage in its file, or has failed to write to it", nil
		}
		err = c.disk.do(ctx, func() error { return c.inspect(ctx, records) })
		switch {
		case err == nil:
			return "", nil
		case errors.Is(err, errHeaderRestored):
			return err.Error(), nil
		case ctx.Err() != nil:
			return "", ozerr.Ended(ctx, "inspecting a container")
		}
		if now, _ := s.find(id); now == c && !c.isStopped() { // otherwise the log was replaced or removed meanwhile
			c.markDamaged(err)
			return err.Error(), nil
		} else if now == c {
			return "", ozerr.New(ozerr.Unavailable, "container %d is being replaced or removed", c.id)
		}
	}
}

func (c *container) isStopped() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.stopped
}

func (c *container) inspect(ctx context.Context, records bool) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	c.mu.RLock()
	durable, closed := c.durable, c.state == dnpb.ContainerState_CLOSED
	c.mu.RUnlock()
	size, err := c.file.Size()
	err = cmp.Or(err, c.checkName(), c.checkLength())
	if c.unlockAppend(); err != nil {
		return err
	}
	if records {
		_ = c.file.DropCache(0, durable) // a hint
	}
	if _, err := c.readHeader(); err != nil {
		return err
	}
	if err := c.restoreHeader(); err != nil || !records {
		return err
	}
	res, err := format.Scan(prefixOf{c.file, min(size, durable)}, c.salt, format.FileHeaderSize,
		func(format.Found) error { return ctx.Err() })
	if err == nil && (len(res.Corrupt) > 0 || res.End < durable) {
		err = fmt.Errorf("%w: some records of the file are not valid", format.ErrInvalid)
	}
	if err == nil && closed {
		if err := c.repairCheckpoint(ctx); err != nil && !errors.Is(err, errReplaced) {
			c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("could not verify the checkpoint")
		}
	}
	return err
}

var errHeaderRestored = errors.New("one of the two copies of its file's header was not valid, and is written again")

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

// prefixOf is the beginning of a file, to which writers may be appending.
type prefixOf struct {
	vfs.File
	size int64
}

func (f prefixOf) Size() (int64, error) { return f.size, nil }
