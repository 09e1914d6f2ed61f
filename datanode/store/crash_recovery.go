package store

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
)

func (s *Set) openDisk(d *disk) error {
	all, err := scanDisk(d)
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(8)
	for id, has := range all {
		g.Go(func() error { return s.openOne(id, d, has) })
	}
	return g.Wait()
}

func (s *Set) openOne(id LogID, d *disk, has foundFiles) error {
	if has.spare {
		s.addSpare(id, d)
	}
	switch {
	case has.gone:
		s.mu.Lock()
		s.gone[id] = true
		s.mu.Unlock()
		if (has.log || has.idx || has.bad) && !d.ReadOnly {
			return erase(d, id)
		}
		return nil
	case !has.log && has.spare:
		return nil
	case !has.log:
		s.opt.Log.Warn().Stringer("log", id).Str("dir", d.Dir).Msg("files of a container without its log")
		return nil
	}
	c, err := s.openContainer(id, d, has)
	if err != nil {
		return err
	}
	s.addOpened(c)
	return nil
}

// foundFiles lists which files of a container exist on a disk.
type foundFiles struct{ log, idx, bad, gone, quar, spare bool }

// scanDisk lists the containers of a disk and removes temporary files of interrupted
// operations.
func scanDisk(d *disk) (map[LogID]foundFiles, error) {
	if !d.ReadOnly {
		if err := vfs.MkdirSynced(d.FS, d.containersDir()); err != nil {
			return nil, err
		}
	}
	names, err := d.FS.List(d.containersDir())
	if err != nil {
		return nil, err
	}
	all := map[LogID]foundFiles{}
	var temporary []string
	for _, name := range names {
		base, suffix, _ := strings.Cut(name, ".")
		id, ok := parseLogID(base)
		if !ok {
			continue // not a file of a container
		}
		f := all[id]
		switch suffix {
		case "log":
			f.log = true
		case "idx":
			f.idx = true
		case "bad":
			f.bad = true
		case "gone":
			f.gone = true
		case "quar":
			f.quar = true
		case "aside":
			f.spare = true
		case "log.tmp", "idx.tmp", "bad.tmp", "quar.tmp", "new", "new.tmp":
			temporary = append(temporary, name)
		}
		all[id] = f
	}
	if d.ReadOnly {
		return all, nil
	}
	for _, name := range temporary {
		if err := d.FS.Remove(d.containersDir() + "/" + name); err != nil {
			return nil, err
		}
	}
	return all, d.FS.SyncDir(d.containersDir())
}

// openContainer reads a container's files. An unreadable container is returned as an
// unhealthy one.
func (s *Set) openContainer(id LogID, d *disk, has foundFiles) (*container, error) {
	open := d.FS.OpenWrite
	if d.ReadOnly {
		open = d.FS.Open
	}
	f, err := open(fileName(d, id, ".log"))
	if err != nil {
		return nil, err
	}
	c := s.newContainer(id.header(), d, f)
	if err := c.load(has); err != nil {
		_ = c.fail(err)
	}
	c.markChanged()
	c.measureSize()
	return c, nil
}

// load restores the container from its files.
func (c *container) load(has foundFiles) error {
	headerLost, err := c.loadHeader()
	if err != nil {
		return err
	}
	b, from := builder{pieces: c.index.pieces}, int64(format.FileHeaderSize)
	c.checkpointed = from
	if has.idx {
		cp, err := c.loadCheckpoint()
		switch {
		case err == nil:
			b.rows, from, c.state, c.checkpointed = cp.rows, cp.covered, cp.state, cp.covered
		case errors.Is(err, format.ErrInvalid):
			c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")
		default:
			return err
		}
	}
	res, err := format.Scan(c.file, c.salt, from, b.add)
	if err != nil {
		return err
	}
	if headerLost { // like any damaged log, this one is never truncated
		res.Corrupt, res.End = append(res.Corrupt, format.Gap{End: format.FileHeaderSize}), format.AlignUp(res.Size)
	}
	c.index = b.build()
	if has.quar {
		c.loadQuarantine()
	}
	c.end, c.flushed, c.marked = res.End, res.End, min(res.Checked, res.End)
	if len(res.Corrupt) > 0 {
		c.durable = res.End
		c.markDamaged(fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, res.Corrupt, res.Size))
		return nil
	}
	if err := c.truncateTail(res); err != nil {
		return err
	}
	if has.bad {
		return c.loadReason()
	}
	return nil
}

// truncateTail cuts off an incomplete end of the log and syncs the rest. The blocks found
// there will be served, so they must not disappear with the next power loss.
func (c *container) truncateTail(res format.Result) error {
	if c.disk.ReadOnly { // nothing can be appended to the incomplete end
		c.durable, c.checkpointed = res.End, res.End
		return nil
	}
	if res.End < res.Size {
		c.opt.Log.Info().Uint64("container", c.id).Int64("bytes", res.Size-res.End).Msg("truncated an unfinished write")
		if err := c.file.Truncate(res.End); err != nil {
			return err
		}
	}
	if res.End != res.Checked || res.End < res.Size {
		if err := c.file.Sync(); err != nil {
			return err
		}
	}
	c.durable = res.End
	return nil
}
