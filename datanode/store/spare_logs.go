package store

import (
	"context"
	"errors"
)

// A container can be on two disks: one disk failed, the replica was created again on the other,
// and then the first disk came back. One log is used. The other is renamed to ID.aside and kept
// as a spare until a repair has shown that nothing is missing.

// addOpened adds c to the Set at a start. If another disk has a log of the same container, the better log is used, and
// the other becomes a spare.
func (s *Set) addOpened(c *container) {
	s.mu.Lock()
	other := s.byID[c.name]
	isBest := other == nil || isBetterLog(c, other)
	if isBest {
		s.byID[c.name] = c
	}
	s.mu.Unlock()
	if other == nil {
		return
	}
	if isBest {
		s.demoteToSpare(other, c)
	} else {
		s.demoteToSpare(c, other)
	}
}

// demoteToSpare closes the worse of two logs of a container, and keeps its file as a spare.
func (s *Set) demoteToSpare(worse, used *container) {
	err := errors.Join(worse.file.Close(), s.moveToSpare(worse))
	s.opt.Log.Error().AnErr("error", err).Uint64("container", used.id).Str("used", used.disk.Dir).
		Str("spare", worse.disk.Dir).Msg("a container is on two disks, keeping one log as a spare")
}

// isBetterLog reports whether a is the better log: the healthy one, else an unread one, else the later one, else
// the one with more blocks.
func isBetterLog(a, b *container) bool {
	if aIsHealthy := a.healthy(); aIsHealthy != b.healthy() {
		return aIsHealthy
	}
	// A log that the start could not read may be intact. It is preferred, because a repair takes care not to lose the
	// blocks of the log in use, but does not look into a spare.
	if a.isUnread() != b.isUnread() {
		return a.isUnread()
	}
	if a.born != b.born {
		return a.born > b.born
	}
	return a.index.blocks > b.index.blocks
}

// moveToSpare sets aside the unused log of a container that is on two disks: it renames the log to ID.aside, and
// removes its other files.
func (s *Set) moveToSpare(c *container) error {
	if c.isUnread() { // this start could not read it, and the next one may find it to be the better log
		return nil
	}
	s.addSpare(c.name, c.disk)
	if f, err := c.disk.FS.Open(fileName(c.disk, c.name, ".aside")); err == nil {
		return f.Close() // an earlier spare must not be overwritten
	}
	if err := c.disk.FS.Rename(fileName(c.disk, c.name, ".log"), fileName(c.disk, c.name, ".aside")); err != nil {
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
		if s.byID[id] != nil || s.gone[id] {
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

// RemoveSpares removes the spare logs of a container. Call it when a repair has shown that
// the replica holds every block that om lists.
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

// closeReappeared closes containers that were removed on one disk and came back with another.
func (s *Set) closeReappeared() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for id := range s.gone {
		if c := s.byID[id]; c != nil {
			c.transition(eventBeginClose)
		}
	}
}
