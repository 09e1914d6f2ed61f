package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// openDisk opens all logs of a disk, eight at a time.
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

// openOne adds to the Set what the files of one log stand for: a container, a spare, or an id that was removed.
func (s *Set) openOne(id LogID, d *disk, has foundFiles) error {
	if has.spare {
		s.addSpare(id, d)
	}
	switch {
	case has.gone: // a tombstone
		s.mu.Lock()
		s.gone[id] = true
		s.mu.Unlock()
		hasLeftovers := has.log || has.idx || has.bad // of a removal that was interrupted
		if hasLeftovers && !d.ReadOnly {
			return erase(d, id)
		}
		return nil
	case !has.log && has.spare: // the log in use is on another disk, or restoreSpares will use this one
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
	err = c.load(has)
	if lacksDescriptors(err) { // a lack of file descriptors says nothing about the log
		return nil, errors.Join(err, f.Close())
	}
	if err != nil {
		_ = c.fail(err) // the container keeps the error, and becomes unhealthy
	}
	c.saveReplayedRows() // moves a large index from memory into a checkpoint
	c.markForReport()
	c.measureSize()
	return c, nil
}

// saveReplayedRows writes a checkpoint if many rows came from the log. Otherwise a start without checkpoints would hold
// the rows of all containers, because they count as open until om closes them again. Nobody else uses c yet.
func (c *container) saveReplayedRows() {
	mayWrite := !c.disk.ReadOnly && c.canCheckpoint()
	if !mayWrite || !c.index.hasManyChanges() {
		return
	}
	if err := c.checkpoint(context.Background(), c.state.reported()); err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint not written, the index stays in memory")
	}
}

// load restores the container from its files: the index from the checkpoint, if that is usable, and the later changes
// from the log. After a read error the log may still be intact. leaveUnread then makes lookups fail, so that no block
// is reported as absent.
func (c *container) load(has foundFiles) error {
	headerRecovered, err := c.loadHeader()
	if errors.Is(err, format.ErrHeaderLost) { // beyond recovery
		return err
	} else if err != nil {
		return c.leaveUnread(err)
	}
	c.checkpointed = format.FileHeaderSize
	var checkpointErr error
	if has.idx {
		checkpointErr = c.restoreFromCheckpoint()
		if lacksDescriptors(checkpointErr) {
			return checkpointErr
		}
	}
	from := c.checkpointed
	res, err := c.replay(from)
	if err != nil {
		return c.leaveUnread(err)
	}
	// An unreadable checkpoint matters only if the log has lost records, which that checkpoint may still know.
	hasLostRecords := len(res.Corrupt) > 0 || res.End < res.Size
	if hasLostRecords && checkpointErr != nil {
		return c.leaveUnread(checkpointErr)
	}
	return c.finishLoad(res, from, headerRecovered, has)
}

// restoreFromCheckpoint takes the index and the state from the checkpoint at a start. A damaged checkpoint is skipped,
// because the caller then reads the whole log. An error means that the file is unreadable now, but may be intact.
func (c *container) restoreFromCheckpoint() error {
	cp, saved, err := c.loadCheckpoint()
	if lacksDescriptors(err) { // too many open files, which says nothing about the checkpoint
		return err
	}
	if err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")
		if isDamage(err) {
			return nil
		}
		return err
	}
	c.index = saved
	c.state.condition = storedCondition(cp.state)
	c.checkpointed = cp.covered
	return nil
}

// finishLoad prepares a log for use at a start. res is the result of its replay, which began at the offset from.
// A damaged log becomes unhealthy, and keeps all its bytes. From any other log, an interrupted write is cut off.
func (c *container) finishLoad(res format.Result, from int64, headerLost bool, has foundFiles) error {
	res = c.withOtherDamage(res, headerLost)
	if has.quar { // there is a file with blocks in quarantine
		if err := c.loadQuarantine(); err != nil {
			return c.leaveUnread(err)
		}
	}
	c.end = res.End
	c.writebackEnd = res.End
	// Up to res.Checked, the checkpoint or the records themselves show that the log was durable.
	c.marked = min(res.Checked, res.End)
	if len(res.Corrupt) > 0 {
		c.durable = res.End
		c.markDamaged(fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, res.Corrupt, res.Size))
		// If the file is shorter than its checkpoint says, an append would hide that from the next start. So appends
		// are safe only if markDamaged has written the .bad file. Without that file, applyBadFile forbids them.
		if res.Size < from {
			c.applyBadFile()
		}
		return nil
	}
	if err := c.truncateTail(res); err != nil {
		return err
	}
	if has.bad { // an earlier run has found the log unhealthy
		c.applyBadFile()
	}
	return nil
}

// withOtherDamage adds to the result of a scan the damage that the scan cannot see: a lost header, and a bad sector in
// the checkpoint. A damaged log is never truncated, so its end moves behind all its bytes (UncutEnd).
func (c *container) withOtherDamage(res format.Result, headerLost bool) format.Result {
	if headerLost {
		res.Corrupt = append(res.Corrupt, format.Gap{End: format.FileHeaderSize})
		res.End = res.UncutEnd
	}
	seemsTorn := res.End < res.Size && len(res.Corrupt) == 0
	if seemsTorn && c.indexHasBadSector.Load() { // the unreadable checkpoint may show that the tail was durable
		res.Corrupt = []format.Gap{{Off: res.End, End: res.Size}}
		res.End = res.UncutEnd
	}
	return res
}

// isDamage reports whether an error shows that the content of a file is lost. After any other error, the file may be
// intact.
func isDamage(err error) bool {
	return errors.Is(err, format.ErrInvalid) || notExist(err)
}

// leaveUnread makes every lookup fail with the returned error, because the log may be intact despite the cause.
// openContainer passes that error to fail, so that writers get it too.
func (c *container) leaveUnread(cause error) error {
	c.index = index{isShard: c.index.isShard} // the checkpoint alone may have blocks that were deleted later
	c.transition(eventLeaveUnread)
	c.unreadErr = &ozerr.Error{Code: ozerr.DiskFailed, Err: cause, Message: fmt.Sprintf(
		"container %d could not be read at the start (%v); restart the server when its disk works", c.id, cause)}
	return c.unreadErr
}

// replay applies the records from an offset on to the index.
func (c *container) replay(from int64) (format.Result, error) {
	b := builder{isShard: c.index.isShard}
	res, err := format.Scan(c.file, c.salt, from, b.add)
	// Without a checkpoint, the records are the whole index. After an error, the caller discards the index.
	if err != nil || c.index.stored == nil {
		c.index = b.build()
		return res, err
	}
	// The records are changes to the checkpoint, whose rows must be in memory to be changed.
	changes := b.build().rows
	if err := c.pinRows(localsOf(changes)...); err != nil {
		return res, err
	}
	for _, r := range changes {
		if r.deleted() {
			c.index.remove(r.local)
		} else {
			c.index.replace(r)
		}
	}
	return res, nil
}

// truncateTail cuts off an incomplete end of the log and syncs the rest. The blocks found
// there will be served, so they must not disappear with the next power loss.
func (c *container) truncateTail(res format.Result) error {
	// On a read-only disk the incomplete end does no harm, because nothing will be appended to it.
	if c.disk.ReadOnly {
		c.durable = res.End
		c.checkpointed = res.End // so that the stop does not try to write a checkpoint
		return nil
	}
	if res.End < res.Size {
		c.opt.Log.Info().Uint64("container", c.id).Int64("bytes", res.Size-res.End).Msg("truncated an unfinished write")
		if err := c.file.Truncate(res.End); err != nil {
			return err
		}
	}
	mayBeUnsynced := res.End != res.Checked // only the bytes up to Checked are known to be synced
	wasTruncated := res.End < res.Size
	if mayBeUnsynced || wasTruncated {
		if err := c.file.Sync(); err != nil {
			return err
		}
	}
	c.durable = res.End
	return nil
}
