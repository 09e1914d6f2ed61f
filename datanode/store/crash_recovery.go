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

// openOne loads one replica or shard into the Set at startup. has says which of its files were found on the disk.
func (s *Set) openOne(id LogID, disk *disk, has foundFiles) error {
	// A spare is a second copy of the log, which was set aside because another disk had a better one.
	if has.spare {
		s.addSpare(id, disk)
	}
	if has.gone {
		return s.loadTombstone(id, disk, has)
	}
	if !has.log {
		if !has.spare { // it is normal for a spare to be alone on its disk
			s.opt.Log.Warn().Stringer("log", id).Str("dir", disk.Dir).Msg("files of a container without its log")
		}
		return nil
	}

	c, err := s.openContainer(id, disk, has)
	if err != nil {
		return err
	}
	s.addOpened(c)
	return nil
}

// loadTombstone records that an earlier run has removed a log. If that removal was interrupted, loadTombstone erases
// the files that are left.
func (s *Set) loadTombstone(id LogID, disk *disk, has foundFiles) error {
	s.mu.Lock()
	s.gone[id] = true
	s.mu.Unlock()

	hasLeftovers := has.log || has.idx || has.bad
	if hasLeftovers && !disk.ReadOnly {
		return erase(disk, id)
	}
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

// saveReplayedRows writes a checkpoint at startup if replaying the log has left many index rows in memory.
//
// Rows normally move from memory to disk when a container is closed. But a container that has lost its checkpoint
// counts as open until om closes it again. If all checkpoints were lost, the datanode would have to hold every index in
// memory at once.
//
// No locks are needed, because nobody else uses c yet.
func (c *container) saveReplayedRows() {
	mayWrite := !c.disk.ReadOnly && c.canCheckpoint()
	if !mayWrite || !c.index.hasManyChanges() {
		return
	}
	if err := c.checkpoint(context.Background(), c.state.reported()); err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint not written, the index stays in memory")
	}
}

// load restores the container at startup. It takes the index from the checkpoint, if that is usable, and replays the
// later records of the log.
//
// A file that cannot be read now may still be intact, so its blocks must not be reported as absent. In that case load
// calls leaveUnread, which makes all lookups fail instead.
func (c *container) load(has foundFiles) error {
	headerWasLost, err := c.loadHeader() // reconstructs a lost header if it can
	if errors.Is(err, format.ErrHeaderLost) {
		return err // this damage is permanent, so the blocks really are gone
	}
	if err != nil {
		return c.leaveUnread(err)
	}

	c.checkpointed = format.FileHeaderSize // a usable checkpoint advances this offset
	var checkpointErr error
	if has.idx {
		checkpointErr = c.restoreFromCheckpoint()
		if lacksDescriptors(checkpointErr) {
			return checkpointErr // too many open files: the container is not at fault, and the caller aborts the start
		}
	}

	replayFrom := c.checkpointed
	scan, err := c.replay(replayFrom)
	if err != nil {
		return c.leaveUnread(err)
	}

	// An intact log makes up for an unreadable checkpoint. But if the log has lost records, the checkpoint may be the
	// only file that still knows their blocks.
	hasLostRecords := len(scan.Corrupt) > 0 || scan.End < scan.Size
	if hasLostRecords && checkpointErr != nil {
		return c.leaveUnread(checkpointErr)
	}
	return c.finishLoad(scan, replayFrom, headerWasLost, has)
}

// restoreFromCheckpoint loads the index and the state from the checkpoint at startup. If the checkpoint is unusable,
// the container is left as it is, and the caller replays the whole log.
//
// An error means that the checkpoint cannot be read now, but may be intact.
func (c *container) restoreFromCheckpoint() error {
	cp, savedIndex, err := c.loadCheckpoint()
	if lacksDescriptors(err) { // too many open files: the caller aborts the start instead of replaying the log
		return err
	}
	if err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint is unusable, reading the whole log")
		if isDamage(err) {
			return nil // a damaged checkpoint is as good as none
		}
		// The caller replays the log in this case too. It uses the error only if the log turns out to be incomplete.
		return err
	}

	c.index = savedIndex
	c.state.condition = storedCondition(cp.state)
	c.checkpointed = cp.covered
	return nil
}

// finishLoad makes a log ready for use at startup. scan is the result of replaying the log from checkpointEnd, the
// offset up to which the checkpoint covers it.
//
// A damaged log becomes unhealthy, and keeps all its bytes. In any other log, an interrupted last write is cut off.
func (c *container) finishLoad(scan format.Result, checkpointEnd int64, headerLost bool, has foundFiles) error {
	scan = c.withOtherDamage(scan, headerLost)
	if has.quar { // there is a file that lists quarantined blocks
		if err := c.loadQuarantine(); err != nil {
			return c.leaveUnread(err)
		}
	}

	c.end = scan.End
	c.writebackEnd = scan.End
	// c.marked is the offset up to which the files themselves prove that the log was synced. The scan has found such
	// proof up to scan.Checked.
	c.marked = min(scan.Checked, scan.End)

	if len(scan.Corrupt) > 0 {
		c.keepAsDamaged(scan, checkpointEnd)
		return nil
	}
	if err := c.truncateTail(scan); err != nil {
		return err
	}
	if has.bad { // the log looks fine, but an earlier run has declared it unhealthy in a .bad file
		c.applyBadFile()
	}
	return nil
}

// keepAsDamaged marks a log as unhealthy because the scan at startup has found damage. checkpointEnd is the length of
// the log according to its checkpoint.
func (c *container) keepAsDamaged(scan format.Result, checkpointEnd int64) {
	c.durable = scan.End
	// markDamaged also tries to record the damage in a .bad file, for the next start.
	c.markDamaged(fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, scan.Corrupt, scan.Size))

	wasTruncated := scan.Size < checkpointEnd
	if wasTruncated {
		// Appends would make the log long enough again, leaving the .bad file as the only evidence. So read that file
		// back. If it is not there, applyBadFile forbids all appends.
		c.applyBadFile()
	}
}

// withOtherDamage adds to the result of a log scan the damage that the scan cannot see for itself: a lost header, and
// an invalid tail that may have held acknowledged data.
//
// scan.End is where the next record will go, and normally any bytes beyond it are cut off. A damaged log must keep all
// its bytes, so End then moves to scan.UncutEnd, which lies past them.
func (c *container) withOtherDamage(scan format.Result, headerLost bool) format.Result {
	if headerLost {
		scan.Corrupt = append(scan.Corrupt, format.Gap{Off: 0, End: format.FileHeaderSize})
		scan.End = scan.UncutEnd
	}

	// An invalid tail in an otherwise intact log normally counts as an interrupted write. But if a bad sector has made
	// the checkpoint unreadable, we may have lost the proof that the tail was synced. So assume that it was.
	fileSize := scan.Size
	onlyTailIsInvalid := scan.End < fileSize && len(scan.Corrupt) == 0
	if onlyTailIsInvalid && c.indexHasBadSector.Load() {
		scan.Corrupt = []format.Gap{{Off: scan.End, End: fileSize}}
		scan.End = scan.UncutEnd
	}
	return scan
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

// replay scans the log from the offset from to its end, and applies the records to the index. After an error, the
// caller must discard the index.
func (c *container) replay(from int64) (format.Result, error) {
	records := builder{isShard: c.index.isShard}
	scan, err := format.Scan(c.file, c.salt, from, records.add)
	if err != nil {
		return scan, err
	}
	replayed := records.build()

	hasCheckpoint := c.index.stored != nil
	if !hasCheckpoint { // we have read the whole log
		c.index = replayed
		return scan, nil
	}

	// The records are changes on top of the checkpoint. The rows that they affect must be loaded into memory first.
	if err := c.pinRows(localsOf(replayed.rows)...); err != nil {
		return scan, err
	}
	for _, change := range replayed.rows {
		if change.deleted() {
			c.index.remove(change.local)
		} else {
			c.index.replace(change)
		}
	}
	return scan, nil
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
