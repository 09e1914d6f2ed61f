package store

import (
	"context"
	"errors"
)

// A container can be on two disks: one disk failed, the replica was created again on the other,
// and then the first disk came back. One log is used. The other is renamed to ID.aside and kept
// as a spare until a repair has shown that nothing is missing.

// addOpened adds a log to the Set at startup. If another disk has a log of the same container, the better log is used,
// and the other becomes a spare.
func (s *Set) addOpened(opened *container) {
	s.mu.Lock()
	duplicate := s.byID[opened.name]
	isBest := duplicate == nil || isBetterLog(opened, duplicate)
	if isBest {
		s.byID[opened.name] = opened
	}
	s.mu.Unlock()
	if duplicate == nil {
		return
	}
	if isBest {
		s.demoteToSpare(duplicate, opened)
	} else {
		s.demoteToSpare(opened, duplicate)
	}
}

// demoteToSpare closes the worse of two logs of a container, and keeps its file as a spare.
func (s *Set) demoteToSpare(worse, used *container) {
	err := errors.Join(worse.file.Close(), s.moveToSpare(worse))
	s.opt.Log.Error().AnErr("error", err).Uint64("container", used.id).Str("used", used.disk.Dir).
		Str("spare", worse.disk.Dir).Msg("a container is on two disks, keeping one log as a spare")
}

// isBetterLog chooses between two logs of the same container that were found on different disks at startup. It reports
// whether a should be used rather than b. The loser becomes a spare, which a later repair may delete.
func isBetterLog(a, b *container) bool {
	if aIsHealthy := a.healthy(); aIsHealthy != b.healthy() {
		return aIsHealthy
	}

	// A log that merely failed to load may still have all its blocks, and we must not risk losing them. So it beats a
	// log that is known to be damaged.
	if aFailedToLoad := a.failedToLoad(); aFailedToLoad != b.failedToLoad() {
		return aFailedToLoad
	}

	if a.born != b.born {
		return a.born > b.born // the newer log
	}
	return a.index.blocks > b.index.blocks
}

// moveToSpare sets aside c, the unused log of a container that was found on two disks. It renames the log to ID.aside,
// and removes the files that accompany it.
func (s *Set) moveToSpare(c *container) error {
	if c.failedToLoad() {
		// The log failed to load, but may be intact. Leave it alone: after a restart it may prove to be the better one.
		return nil
	}

	// Remember to look for a spare on this disk, whether that ends up being this log or an earlier one.
	s.addSpare(c.name, c.disk)

	spareName := fileName(c.disk, c.name, ".aside")
	if earlierSpare, err := c.disk.FS.Open(spareName); err == nil {
		// Renaming would destroy the earlier spare, so this log stays unused under its present name.
		return earlierSpare.Close()
	}
	if err := c.disk.FS.Rename(fileName(c.disk, c.name, ".log"), spareName); err != nil {
		return err
	}
	return removeFiles(c.disk, c.name, replicaFiles...)
}

func (s *Set) addSpare(id LogID, d *disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spares[id] = append(s.spares[id], d)
}

// restoreSpares puts a spare log back into use if the start has found no other log of its container, as when the disk
// with the preferred log has failed.
func (s *Set) restoreSpares() {
	for id, disks := range s.spares {
		if s.byID[id] != nil || s.tombstones[id] {
			continue
		}
		d := disks[0]
		err := d.do(context.Background(), func() error {
			if err := d.FS.Rename(fileName(d, id, ".aside"), fileName(d, id, ".log")); err != nil {
				return err
			}
			if err := d.FS.SyncDir(d.containersDir()); err != nil {
				return err
			}
			return s.openOne(id, d, foundFiles{log: true})
		})
		s.opt.Log.Warn().AnErr("error", err).Stringer("log", id).Str("dir", d.Dir).Msg("using a spare log")
		if err == nil {
			delete(s.spares, id)
		}
	}
}

// RemoveSpares deletes the spare copies of a log. A spare arises when the datanode finds the same log on two disks: it
// uses one, and sets the other aside as ID.aside in case the first lacks some blocks.
//
// Call RemoveSpares once a repair has shown that no block is missing, or when the container is removed.
func (s *Set) RemoveSpares(id LogID) error {
	s.mu.Lock()
	disks := s.spares[id]
	delete(s.spares, id)
	s.mu.Unlock()
	var errs []error
	for _, d := range disks {
		errs = append(errs, removeFiles(d, id, ".aside"))
	}
	return errors.Join(errs...)
}

// closeReappeared begins to close every container for which startup has found both a log and a tombstone.
//
// This happens if a container was closed or removed while the disk with its log was missing, and that disk is now back.
// The log may still say that it is open, but the tombstone shows that the container must take no new blocks.
func (s *Set) closeReappeared() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for id := range s.tombstones {
		if c := s.byID[id]; c != nil {
			c.transition(eventBeginClose)
		}
	}
}
