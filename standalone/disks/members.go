package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// tendInterval is how often the folders are checked for changes.
const tendInterval = 2 * time.Second

// Why a folder is not used.
var (
	errForeign  = errors.New("it has data of another store")
	errRemoved  = errors.New("its disk was removed from the store, but still has the keys and may have metadata")
	errVacated  = errors.New(`its disk was removed from the store; "ozone admin disk add" uses the folder again`)
	errClone    = errors.New("it is a copy of another disk of the store")
	errDiverged = errors.New("its disk has gone on as a store of its own")
	errMinIO    = errors.New("it has data of MinIO, which only MinIO can read; " +
		"use another folder, and copy the buckets with \"ozone s3 import\"")
)

// Run notices disks that go away, return or are replaced, and keeps enough copies of the journal, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	var copying sync.WaitGroup
	defer copying.Wait()
	if s.o.Role == nil { // a machine of a cluster has no journal
		copying.Go(func() { s.keepCopies(ctx) })
	}
	for range ticks.Every(ctx, tendInterval) {
		for _, d := range s.all() {
			d.watch()
		}
		if s.admitMu.LockContext(ctx) != nil {
			return
		}
		_ = s.tend(ctx) // Status has the error
		s.admitMu.Unlock()
	}
}

// at returns the Disk for a path, or nil if there is none.
func (s *Set) at(path string) *Disk {
	for _, d := range s.all() {
		if d.Path == path {
			return d
		}
	}
	return nil
}

// register adds d to the set, replacing any Disk with the same path.
func (s *Set) register(d *Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.disks, func(o *Disk) bool { return o.Path == d.Path }); i >= 0 {
		s.disks[i] = d
	} else {
		s.disks = append(s.disks, d)
	}
}

// setID gives the folder the id under which the store uses its disk.
func (d *Disk) setID(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.id = id
}

// tend examines the folders that have changed, admits those that belong to the store, and updates the labels.
func (s *Set) tend(ctx context.Context) error {
	for _, d := range s.all() {
		if next := d.renewIfDue(); next != nil {
			s.register(next)
			next.enqueue(func() { _ = next.examine(&s.o) }) // a later round finds the result in the Disk
		}
	}
	for _, d := range s.answering() {
		if d.ID() == "" { // examined, but not admitted yet
			s.admit(ctx, d)
		}
	}
	err := s.change(ctx, func(next *state) {
		next.TablesDir = s.o.TablesDir
		for i, m := range next.Members {
			for _, d := range s.working([]string{m.ID}) { // one disk or none
				next.Members[i] = s.describe(d, m)
			}
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = err // while this is set, the store refuses changes
	return err
}

// describe returns m, updated with the current details of its working disk d.
func (s *Set) describe(d *Disk, m Member) Member {
	m.Path = d.Path
	m.Mount = d.mount
	m.Added = !slices.Contains(s.o.Paths, d.Path)
	m.Lost = nil // a disk that a recovery has given up gets its vote back
	if m.Nodes == nil && d.node != "" {
		m.Nodes = []string{d.node}
	}
	return m
}

// admit decides whether an examined folder returns as a member disk, joins as a new member, or stays unused.
func (s *Set) admit(ctx context.Context, d *Disk) {
	refusal := s.checkReturn(ctx, d)
	if refusal == nil {
		if err := s.giveKeysAndID(ctx, d, d.label.Disk); err != nil {
			d.Fail(err)
		}
		return
	}
	// The folder cannot return under an old id. But if a case below clears the refusal, it joins under a new id, and
	// replaces the missing member old, if there is one.
	old := s.findMissingMember(func(m Member) bool { return slices.Contains(m.Nodes, d.node) })
	if old == "" {
		old = s.predecessor(d)
	}
	now := s.committed()
	switch former := now.former(&d.contents); {
	// A replaced disk is back. Its data may be needed, because its successor may be a mistake or not filled yet.
	case former != nil && former.Successor != "":
		refusal = s.checkAddable(d)
	case d.label.Generation > 0: // its label is intact, so the refusal of checkReturn stands
	case d.isBlankAndUnmarked() && now.vacated(d.Path): // a removed disk, perhaps erased to be given away
		refusal = errVacated
	case d.blank() && !d.minIO: // a new, empty disk
		refusal = cmp.Or(d.checkEmpty(), checkFillable(d, s.InUse(), now.Members), d.checkOwner())
	case old != "": // its label is damaged, or it was missing when the store got its labels
		refusal = s.checkAddable(d)
	}
	if refusal != nil {
		d.end(refusal, untilChanged)
	} else if err := s.join(ctx, d, old); err != nil {
		d.Fail(err)
	}
}

// checkReturn returns nil if d may return under its old id: it is a member disk, has not run as a separate store, and
// no other folder is in use as the same member.
func (s *Set) checkReturn(ctx context.Context, d *Disk) error {
	if err := s.writing.LockContext(ctx); err != nil {
		return err
	}
	defer s.writing.Unlock()
	if err := s.checkLabel(d.label); err != nil {
		return err
	}
	if slices.ContainsFunc(s.all(), func(o *Disk) bool { return o.ID() == d.label.Disk && o.Ended() == nil }) {
		return errClone
	}
	if s.auth.state.hasForkedFrom(d.label) {
		return errDiverged
	}
	s.auth.noteReserved(d.label) // a generation that this disk has reserved must not be used again
	return nil
}

// checkLabel returns nil if the label belongs to a member disk whose history has not diverged from this server's.
func (s *Set) checkLabel(l label) error {
	now := s.auth.state
	m := now.member(l.Disk)
	wasGivenUp := m != nil && m.Lost != nil
	missedRecovery := wasGivenUp && l.Recovery != now.Recovery
	switch {
	case l.Store != now.Store:
		return errForeign
	case m == nil && !slices.Contains(now.Before, l.Disk): // a disk whose removal is unfinished still counts
		return errRemoved
	case l.Recovery > now.Recovery, s.isAhead(l): // this server has never written such a label
		return errDiverged
	case missedRecovery && l.compare(*m.Lost) > 0: // another server has written the label since the disk was given up
		return errDiverged
	}
	return nil
}

// checkAddable returns an error if a folder has data that must not become part of the store.
func (s *Set) checkAddable(d *Disk) error {
	now := s.committed()
	// Generation 0 means that the folder has no usable label.
	switch former := now.former(&d.contents); {
	case d.minIO:
		return errMinIO
	case d.label.Generation > 0 && d.label.Store != now.Store:
		return errForeign
	case d.cluster != "" && d.cluster != now.Cluster:
		return errForeign
	case d.runsAlone(), now.hasForkedFrom(d.label), now.isBehind(d.label):
		return errDiverged
	case d.label.Generation == 0 || d.label.Recovery == now.Recovery:
		// No objection. The remaining cases are about a label from another recovery.
	case former == nil:
		return errors.New("it has data from before a recovery, which may not fit the store; " +
			"keep the disk while \"ozone admin status\" says that objects are missing")
	case d.label.compare(former.Until) > 0: // the label is newer than any that this store has written to the disk
		return errDiverged
	}
	for _, m := range now.Members {
		if slices.Contains(m.Nodes, d.node) && len(s.working([]string{m.ID})) > 0 {
			return errClone
		}
	}
	return d.checkNames()
}

// findMissingMember returns the id of the first member disk that matches and is gone, "" if there is none.
func (s *Set) findMissingMember(matches func(Member) bool) string {
	for _, m := range s.committed().Members {
		here := func(d *Disk) bool { return d.ID() == m.ID && d.Ended() == nil }
		if matches(m) && !slices.ContainsFunc(s.all(), here) {
			return m.ID
		}
	}
	return ""
}

// predecessor returns the id of the missing member disk that the folder d replaces, "" if there is none. That is the
// member that was last seen at the same path. If disks have changed their paths and another member has taken the path
// of a missing one, no folder can appear there, so any empty folder replaces the missing member.
func (s *Set) predecessor(d *Disk) string {
	samePath := s.findMissingMember(func(m Member) bool { return m.Path == d.Path })
	if samePath != "" || !d.blank() {
		return samePath
	}
	return s.findMissingMember(func(m Member) bool {
		other := s.at(m.Path)
		isTaken := other != nil && other.ID() != ""
		return isTaken && other.ID() != m.ID
	})
}

// giveKeysAndID writes the keys to a folder, and gives it the id of a member disk.
func (s *Set) giveKeysAndID(ctx context.Context, d *Disk, id string) error {
	if err := s.checkKeysUnchanged(d); err != nil {
		return err
	}
	err := onAll(ctx, s.o.patience, []*Disk{d}, s.writeKeyFiles)
	if err == nil {
		d.setID(id)
	}
	return err
}

// join makes a folder a new member disk. old is the id of the member that it replaces, or "". A former member gets a
// new id too, because its vote and its journal are outdated. But it keeps its datanodes.
func (s *Set) join(ctx context.Context, d *Disk, old string) error {
	if now := s.committed(); old == "" && len(now.Members) >= Most {
		return ozerr.New(ozerr.InvalidRequest, "a store has at most %d disks", Most)
	}
	id := newID()
	var formerSelf Former // stays empty unless the disk has been in the store before
	if former := s.committed().former(&d.contents); former != nil {
		formerSelf = *former
	}
	d.label = label{Disk: id, state: state{Store: s.committed().Store}}
	if err := s.giveKeysAndID(ctx, d, id); err != nil {
		return err
	}
	err := s.change(ctx, func(next *state) {
		next.Former = slices.DeleteFunc(next.Former, func(f Former) bool { return f.ID == formerSelf.ID })
		if m := next.member(old); m != nil && slices.Contains(m.Nodes, d.node) {
			// The folder has the datanode of old. So it is the same disk with a damaged label, and no disk is replaced.
			next.drop(old)
		} else {
			next.retire(old, id)
		}
		joining := Member{ID: id, Nodes: formerSelf.Nodes, Returned: formerSelf.ID != ""}
		next.Members = append(next.Members, s.describe(d, joining))
	})
	if err == nil {
		s.o.Log.Warn().Str("folder", d.Path).Bool("returned", formerSelf.ID != "").Msg("a disk has joined the store")
	}
	return err
}

// ClearReturned clears Member.Returned, once om has put the member disk's datanodes back into service.
func (s *Set) ClearReturned(ctx context.Context, id string) error {
	return s.change(ctx, func(next *state) {
		if m := next.member(id); m != nil {
			m.Returned = false
		}
	})
}

func (s *state) drop(id string) {
	s.Members = slices.DeleteFunc(s.Members, func(m Member) bool { return m.ID == id })
	s.Journal = slices.DeleteFunc(s.Journal, func(other string) bool { return other == id })
}

// Add makes a folder a disk of the store. The new disk replaces a missing member disk that had the same path.
// Without force, a folder that is new to the store must be empty and on a disk of its own.
func (s *Set) Add(ctx context.Context, path string, force bool) error {
	if err := s.admitMu.LockContext(ctx); err != nil {
		return err
	}
	defer s.admitMu.Unlock()
	before := s.at(path)
	d := &Disk{Path: path, fs: s.o.Files, pause: shortestPause}
	if before != nil {
		if before.ID() != "" && before.Ended() == nil { // the folder is in use already
			return nil
		}
		before.end(errors.New("it is being examined again"), retryLater)
		// Operations run in order, so an empty one waits until the folder's lock is released.
		_ = onAll(ctx, s.o.patience, []*Disk{before}, func(*Disk) error { return nil })
	}
	err := onAll(ctx, s.o.patience, []*Disk{d}, func(d *Disk) error { return d.examine(&s.o) })
	if err == nil {
		err = s.add(ctx, d, force)
	} else if ctx.Err() == nil {
		err = ozerr.Wrap(ozerr.InvalidRequest, err, "the folder cannot be used")
	}
	if err != nil {
		d.Fail(err) // releases the folder; if add has registered d, the folder is tried again later
	}
	return err
}

// add lets an examined folder return under its old id, or else join as a new disk.
func (s *Set) add(ctx context.Context, d *Disk, force bool) error {
	switch err := s.checkReturn(ctx, d); {
	case err == nil:
		s.register(d)
		return errors.Join(s.giveKeysAndID(ctx, d, d.label.Disk), s.tend(ctx))
	case errors.Is(err, errDiverged), errors.Is(err, errClone):
		return ozerr.New(ozerr.InvalidRequest, "%s cannot be used: %v", d.Path, err)
	}
	// Any other error only says that the folder is no member, so it may still join as a new disk.
	return s.addAsNew(ctx, d, force)
}

// addAsNew lets an examined folder join the store under a new id. It replaces a missing member with the same path.
// A folder without data of the store must be empty and on a disk of its own, unless force is set.
func (s *Set) addAsNew(ctx context.Context, d *Disk, force bool) error {
	if err := s.checkAddable(d); err != nil {
		return ozerr.New(ozerr.InvalidRequest, "%s cannot be used: %v", d.Path, err)
	}
	err := cmp.Or(d.checkEmpty(), checkFillable(d, s.InUse(), s.committed().Members))
	mustBeFillable := d.blank() && !force
	if err != nil && mustBeFillable {
		return ozerr.New(ozerr.InvalidRequest, "%s: %v (\"ozone admin disk add --force\" uses it all the same)",
			d.Path, err)
	}
	if err := d.checkOwner(); err != nil {
		return ozerr.New(ozerr.InvalidRequest, "%v", err)
	}
	s.register(d)
	return s.join(ctx, d, s.findMissingMember(func(m Member) bool { return m.Path == d.Path }))
}

// Remove takes a member disk out of the store at once. If it has a copy of the journal, another disk gets one first.
func (s *Set) Remove(ctx context.Context, id string) error {
	if err := s.admitMu.LockContext(ctx); err != nil {
		return err
	}
	defer s.admitMu.Unlock()
	if err := s.CheckEnough(len(s.committed().Members) - 1); err != nil {
		return err
	}
	if err := s.addCopies(ctx, id); err != nil {
		return err
	}
	const noSuccessor = ""
	if err := s.change(ctx, func(next *state) { next.retire(id, noSuccessor) }); err != nil {
		return fmt.Errorf("remove the disk: %w", err)
	}
	for _, d := range s.all() {
		if d.ID() == id {
			d.end(errRemoved, untilChanged)
		}
	}
	return nil
}

// CheckEnough returns an error if the server cannot go on with this number of disks.
func (s *Set) CheckEnough(count int) error {
	switch {
	case s.o.Role == nil && count < Fewest:
		return ozerr.New(ozerr.InvalidRequest, "a store on several disks needs at least %d; replace the disk instead",
			Fewest)
	case count == 0:
		return ozerr.New(ozerr.InvalidRequest, "a machine needs at least one disk; replace the disk instead")
	}
	return nil
}
