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
	s.tombstones[id] = true
	s.mu.Unlock()

	hasLeftovers := has.log || has.idx || has.bad
	if hasLeftovers && !disk.ReadOnly {
		return erase(disk, id)
	}
	return nil
}

// foundFiles lists which files of a container exist on a disk.
type foundFiles struct{ log, idx, bad, gone, quar, spare bool }

// scanDisk reports which files each container has on a disk. Unless the disk is read-only, it also removes the
// temporary files of interrupted operations. An entry in the result does not imply a log: a container that had only
// temporary files appears with no flag set.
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
		found := all[id]
		switch suffix {
		case "log":
			found.log = true
		case "idx": // the checkpoint of the index
			found.idx = true
		case "bad": // marks the log as unhealthy
			found.bad = true
		case "gone": // marks the container as removed
			found.gone = true
		case "quar": // lists the quarantined blocks
			found.quar = true
		case "aside": // a spare log, set aside because another disk had the container too
			found.spare = true
		case "log.tmp", "idx.tmp", "bad.tmp", "quar.tmp", "new", "new.tmp": // "new" is an unfinished rewrite
			temporary = append(temporary, name)
		}
		all[id] = found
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

// openContainer opens a container's log at startup, and loads its state. It returns an error only if the log cannot be
// opened, or the process runs out of file descriptors. If loading fails for any other reason, the container is returned
// as unhealthy.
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
	// Move a large index from memory into a checkpoint. This does nothing if the container has just failed.
	c.saveReplayedRows()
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
	if err := c.checkpoint(context.Background(), c.state.toProto()); err != nil {
		c.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("checkpoint not written, the index stays in memory")
	}
}

// load restores the container from its files at startup. has says which files exist.
func (c *container) load(has foundFiles) error {
	headerWasRebuilt, err := c.loadHeader()
	if errors.Is(err, format.ErrHeaderLost) {
		return err // the header is beyond repair, and without it the blocks are gone for good
	}
	if err != nil {
		// The file may be intact and only unreadable for now. Make lookups fail, rather than say that blocks are
		// absent.
		return c.leaveUnread(err)
	}

	// Replay the log's records. scan tells where the valid records end, and which ranges of the file are damaged.
	scan, checkpointEnd, err := c.loadIndex(has.idx)
	if err != nil {
		return err // loadIndex has already called leaveUnread where necessary
	}
	scan = c.addHeaderAndTailDamage(scan, headerWasRebuilt)

	if has.quar { // there is a file that lists quarantined blocks
		if err := c.loadQuarantine(); err != nil {
			return c.leaveUnread(err)
		}
	}
	wasMarkedUnhealthy := has.bad // by an earlier run
	return c.finishLoad(scan, checkpointEnd, wasMarkedUnhealthy)
}

// loadIndex builds the index at startup. It begins with the checkpoint, which covers the log up to checkpointEnd, and
// replays the records after that offset. Without a usable checkpoint, it replays the whole log.
//
// If a read error leaves the index incomplete, all lookups will fail, so that no block is wrongly reported as absent.
func (c *container) loadIndex(hasCheckpoint bool) (scan format.Result, checkpointEnd int64, err error) {
	c.checkpointed = format.FileHeaderSize // without a checkpoint, the replay begins right after the header
	var checkpointErr error
	if hasCheckpoint {
		checkpointErr = c.restoreFromCheckpoint() // on success, advances c.checkpointed
	}
	if lacksDescriptors(checkpointErr) { // too many open files: the container is not at fault, and the start is aborted
		return scan, 0, checkpointErr
	}
	if checkpointErr != nil {
		c.opt.Log.Warn().Err(checkpointErr).Uint64("container", c.id).
			Msg("checkpoint is unusable, reading the whole log")
	}

	checkpointEnd = c.checkpointed
	if scan, err = c.replay(checkpointEnd); err != nil {
		return scan, 0, c.leaveUnread(err)
	}

	// If the log has lost records, only the checkpoint knows their blocks. If the checkpoint has merely hit an I/O
	// error, the next start may be able to read it. Until then, our incomplete index must not be used.
	logHasLostRecords := len(scan.Corrupt) > 0 || scan.End < scan.Size
	checkpointErrIsTransient := checkpointErr != nil && !isDamage(checkpointErr)
	if logHasLostRecords && checkpointErrIsTransient {
		return scan, 0, c.leaveUnread(checkpointErr)
	}
	return scan, checkpointEnd, nil
}

// restoreFromCheckpoint loads the index and the state from the checkpoint file. After an error, both are unchanged.
func (c *container) restoreFromCheckpoint() error {
	cp, savedIndex, err := c.loadCheckpoint()
	if err != nil {
		return err
	}
	c.index = savedIndex
	c.state.condition = conditionFromProto(cp.state)
	c.checkpointed = cp.covered
	return nil
}

// finishLoad makes a log ready for use after the scan at startup. A damaged log becomes unhealthy, and keeps all its
// bytes. In any other log, an interrupted last write is cut off. checkpointEnd is the length that the log had at its
// last checkpoint.
func (c *container) finishLoad(scan format.Result, checkpointEnd int64, hasBadFile bool) error {
	c.restoreOffsets(scan)
	if len(scan.Corrupt) > 0 {
		c.keepAsDamaged(scan, checkpointEnd)
		return nil
	}

	if err := c.truncateTail(scan); err != nil {
		return err
	}
	if hasBadFile { // the log looks fine, but an earlier run has declared it unhealthy in a .bad file
		c.applyBadFile()
	}
	return nil
}

// restoreOffsets sets the container's positions in the log from the result of the scan at startup.
func (c *container) restoreOffsets(scan format.Result) {
	// Appending, and flushing what was appended, both continue at the end of the log.
	c.end = scan.End
	c.writebackEnd = scan.End

	// The files record how far the log was synced. If the log has since lost its tail, that offset lies beyond the end.
	recordedAsSynced := scan.Checked
	c.markedDurable = min(recordedAsSynced, scan.End)
}

// keepAsDamaged marks a log as unhealthy because the scan at startup has found damage. checkpointEnd is the length that
// the log had at its last checkpoint.
func (c *container) keepAsDamaged(scan format.Result, checkpointEnd int64) {
	// Recovery normally drops half-written records after the last sync. A damaged log is kept whole instead, so treat
	// all of it as durable.
	c.durable = scan.End
	c.markDamaged(fmt.Errorf("%w: damage at %v of %d bytes", format.ErrInvalid, scan.Corrupt, scan.Size))

	// A damaged log still accepts deletions and repairs. If the damage is a missing tail, those appends could make the
	// file long enough to look intact at the next start. The marker file that markDamaged writes prevents this mistake,
	// but writing the marker may have failed.
	hasLostTail := scan.Size < checkpointEnd
	if hasLostTail {
		c.forbidAppendsUnlessDamageIsOnRecord()
	}
}

// forbidAppendsUnlessDamageIsOnRecord checks that markDamaged has managed to write the .bad file, which tells the next
// start of the damage. It relies on applyBadFile, which forbids all appends if it cannot read that file.
func (c *container) forbidAppendsUnlessDamageIsOnRecord() { c.applyBadFile() }

// addHeaderAndTailDamage makes a log count as damaged in two cases that the scan of its records cannot detect: a lost
// header, and an invalid tail that may have held acknowledged data.
//
// Any one finding is enough to keep the log from being truncated. So the tail matters only if nothing else is damaged.
func (c *container) addHeaderAndTailDamage(scan format.Result, headerWasRebuilt bool) format.Result {
	if headerWasRebuilt { // only in memory: the header in the file is still bad
		return withDamage(scan, format.Gap{Off: 0, End: format.FileHeaderSize})
	}

	// Invalid bytes after the last record are normally an interrupted write, and are cut off. But had they been synced,
	// they would be acknowledged data that has gone bad. The checkpoint says how much was synced. If a bad sector keeps
	// us from reading it, assume the worst.
	tail := format.Gap{Off: scan.End, End: scan.Size}
	onlyTailIsInvalid := tail.Off < tail.End && len(scan.Corrupt) == 0
	if onlyTailIsInvalid && c.checkpointHasBadSector.Load() {
		return withDamage(scan, tail)
	}
	return scan
}

// withDamage adds a damaged range to the result of a log scan.
func withDamage(scan format.Result, damaged format.Gap) format.Result {
	scan.Corrupt = append(scan.Corrupt, damaged)
	scan.End = scan.UncutEnd // a damaged log is never truncated, so the next record goes after all existing bytes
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
	c.loadErr = &ozerr.Error{Code: ozerr.DiskFailed, Err: cause, Message: fmt.Sprintf(
		"container %d could not be read at the start (%v); restart the server when its disk works", c.id, cause)}
	return c.loadErr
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
			c.index.remove(change.blockID)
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
