// Package disks combines the disks of one machine into a store. It identifies each disk by its label,
// decides whether enough disks work to allow writes, and mirrors om's journal on some of them. No caller
// waits long for a disk that hangs. standalone/DESIGN.md gives the reasons.
//
// # A folder
//
//	in_use.lock     one server for each folder
//	label           see label
//	folders         see MultiDiskMarker
//	journal/        on some disks, see journal
//	admin.key, sse.key, om/secret.key
//
// Package standalone adds a datanode to each folder, and om's tables to one of them.
package disks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// A store has between MinDisks and MaxDisks disks.
const (
	MinDisks = 2
	MaxDisks = 60
)

// Options describe a Set.
type Options struct {
	Paths []string // absolute, in any order
	// Parity is the number of parity shards that the user has chosen, 0 if there is no such choice. The journal
	// survives the loss of as many disks.
	Parity int
	// Keys, if not nil, is called at startup with the key files found on the disks, and adds any missing keys.
	Keys func(keys map[string][]byte) error
	// Mode is recorded on each disk, and compared with that record.
	Mode securemode.Mode
	// Role makes the disks those of one machine of a cluster, which have no journal; nil: the store is on one machine.
	Role *machines.Role
	// DefaultFolders are where a single server on this machine has its data unless it is told otherwise. See Survey.
	DefaultFolders []string
	// FormerFolders knows of stores that empty folders may hide. No store is created instead of one of them.
	FormerFolders formerfolders.Record
	// TablesDir is the folder that the user has chosen for om's tables, or "". A copy of the store must not share it.
	TablesDir string

	// Files is the file system of the datanodes, which also reports the space of the disks; nil: the real one.
	Files vfs.FS

	Fstab string // for tests; "" is /etc/fstab
	Log   zerolog.Logger

	timeouts diskTimeouts

	Capacity uint64 // how many bytes each folder may hold; 0: the whole disk
}

// Set is the disks of a running store. All methods are safe for concurrent use.
type Set struct {
	opts     Options
	identity identityFacts // of the start
	keys     map[string][]byte
	grown    bool

	admitMu ticks.Mutex // held while folders are examined and admitted
	copying ticks.Mutex // held while a copy of the journal is added

	// writing is held while labels or the journal are written. It guards the next fields and the labels of the disks.
	writing   ticks.Mutex
	consensus consensus
	journal   journal
	// damagedAt is the index of the journal's last entry at the time when a file was found damaged in all copies. A
	// later base resets it to 0. Status reads it without the lock.
	damagedAt atomic.Uint64

	journalBytes atomic.Uint64                 // of one copy, in the last round of keepCopies
	outliers     atomic.Pointer[outlier.Watch] // see ShareOutlierWatch

	mu              sync.Mutex // never held while a disk is used
	disks           []*Disk    // one for each path
	state           state      // the committed state
	journalWriteErr error      // why the journal cannot be written
	noSpaceForCopy  bool       // the journal lacks a copy because no disk has space
	tooFewCopies    bool       // noSpaceForCopy is set, and the journal has fewer copies than fewestCopies
}

// Why the state cannot be changed.
var (
	errTooFew    = errors.New("too few disks work")
	errNoJournal = errors.New("no disk with a copy of the metadata can be written to")
)

// all returns the Disk of every folder, including folders that are not in use.
func (s *Set) all() []*Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.disks)
}

func (s *Set) committed() state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// working returns the disks with these ids that work, in the order of the ids.
func (s *Set) working(ids []string) (disks []*Disk) {
	all := s.all()
	for _, id := range ids {
		if i := slices.IndexFunc(all, func(d *Disk) bool { return d.ID() == id && d.Trouble() == nil }); i >= 0 {
			disks = append(disks, all[i])
		}
	}
	return disks
}

// workingDisk returns the disk with this id, or nil if that disk is missing or does not work.
func (s *Set) workingDisk(id string) *Disk {
	if found := s.working([]string{id}); len(found) > 0 {
		return found[0]
	}
	return nil
}

// isInCluster reports whether the server was started as one machine of a cluster, rather than as a whole store.
func (s *Set) isInCluster() bool { return s.opts.Role != nil }

// InUse returns the disks that are in use and work.
func (s *Set) InUse() []*Disk { return s.working(s.committed().InUse) }

func idsOf(disks []*Disk) (ids []string) {
	for _, d := range disks {
		ids = append(ids, d.ID())
	}
	return ids
}

// pathsOf returns the folder of each disk.
func pathsOf(disks []*Disk) (paths []string) {
	for _, disk := range disks {
		paths = append(paths, disk.Path)
	}
	return paths
}

// updateState applies edit to the state of the store, and commits the result to the disks. See updateStateLocked.
func (s *Set) updateState(ctx context.Context, edit func(*state)) error {
	if err := s.writing.LockContext(ctx); err != nil {
		return err
	}
	defer s.writing.Unlock()
	return s.updateStateLocked(ctx, edit)
}

// updateStateLocked applies edit to the state of the store, and commits the result to the disks, together with the list
// of the disks that work. If nothing has changed, no disk is accessed. The caller holds s.writing.
//
// edit may be nil. It may be called several times, because the update starts over when a disk fails. After an error,
// the edit may already be on some disks, and may still take effect at the next start.
func (s *Set) updateStateLocked(ctx context.Context, edit func(*state)) error {
	for {
		// Only one change may be under way at a time, and a failed attempt may have left one unfinished.
		if err := s.finishPendingChange(ctx); err != nil {
			return err
		}

		next := s.consensus.draft() // a copy of the current state
		if edit != nil {
			edit(&next)
		}
		isCommitted, err := s.tryCommit(ctx, next)
		if err != nil {
			return err
		}
		if isCommitted {
			// An edit that adds or removes disks needs a second commit, as in Raft's joint consensus.
			return s.finishPendingChange(ctx)
		}
	}
}

// finishPendingChange completes any unfinished update of the store's state, so that a new update can begin.
//
// Up to two commits can be due, and draft returns the state for the next one:
//   - At startup or after a failed commit, the disks may disagree, so the current state is committed again.
//   - Adding or removing a disk has two steps, and the second may be outstanding.
func (s *Set) finishPendingChange(ctx context.Context) error {
	for !s.consensus.settled() {
		// If a disk fails during the attempt, the change stays pending, and the next attempt leaves that disk out.
		if _, err := s.tryCommit(ctx, s.consensus.draft()); err != nil {
			return err
		}
	}
	return nil
}

// tryCommit makes one attempt to commit a new state. It returns an error only if another attempt would not help.
// If it returns false without an error, the caller should try again.
func (s *Set) tryCommit(ctx context.Context, next state) (isCommitted bool, err error) {
	err = s.commitOnWorkingDisks(ctx, next)
	switch {
	case errors.Is(err, errTooFew), errors.Is(err, errNoJournal), errors.Is(err, ErrFull):
		return false, err
	case ctx.Err() != nil:
		return false, ctx.Err()
	case err != nil:
		return false, nil // a disk has failed, and the next attempt leaves it out
	}
	return true, nil
}

// commitOnWorkingDisks commits a new state of the store on whichever disks work. The caller holds s.writing.
func (s *Set) commitOnWorkingDisks(ctx context.Context, next state) error {
	if isInCluster := next.Role != nil; isInCluster { // a machine of a cluster has no journal to look after
		return s.commit(ctx, next, s.working(s.consensus.participants(next)))
	}

	// A restart trusts every disk in next.Journal to have the whole journal. So first bring those copies up to date,
	// replace the ones that are lost, and correct the list.
	disks := s.catchUpCopies(ctx, next)
	if s.shouldReplaceCopies(next, disks) {
		if err := s.replaceLostCopies(ctx, next, &disks); err != nil {
			return err
		}
	}
	// A slow disk gives up its copy once the other disks have enough copies.
	journalDisks := s.withoutSlow(disks.withJournal, wantedCopies(len(next.Members), s.opts.Parity))
	if len(journalDisks) == 0 {
		return errNoJournal
	}
	next.Journal = idsOf(journalDisks)

	return s.commit(ctx, next, disks.working)
}

// commitDisks are the disks that take part in a commit.
type commitDisks struct {
	working     []*Disk // get the new state
	withJournal []*Disk // of these, the ones with an up-to-date copy of the journal
}

// catchUpCopies brings the copies of the journal up to date before a commit of the proposed state. It returns the disks
// that can take part in that commit. The caller holds s.writing.
func (s *Set) catchUpCopies(ctx context.Context, proposed state) commitDisks {
	upToDate := s.completeCopies(ctx, s.working(proposed.Journal))

	// Disks may fail during the copying, so check only now which ones work.
	working := s.working(s.consensus.participants(proposed))
	hasFailed := func(disk *Disk) bool { return !slices.Contains(working, disk) }
	return commitDisks{working: working, withJournal: slices.DeleteFunc(upToDate, hasFailed)}
}

// replaceLostCopies makes the new copies of the journal that a commit of the proposed state requires, and updates disks
// to match. The caller holds s.writing.
func (s *Set) replaceLostCopies(ctx context.Context, proposed state, disks *commitDisks) (err error) {
	if disks.withJournal, err = s.replaceCopies(ctx, proposed, disks.withJournal); err != nil {
		return err
	}

	// Copying takes time, and disks may have failed meanwhile. The commit must not write to those.
	disks.working = slices.DeleteFunc(disks.working, func(disk *Disk) bool { return disk.Trouble() != nil })
	// If a failed disk held the journal, the copies may be too few again. Report that disk as unresponsive, to which
	// the commit reacts by starting over.
	survivingCopies := common(idsOf(disks.withJournal), idsOf(disks.working))
	if len(survivingCopies) < len(disks.withJournal) {
		return errNoAnswer
	}
	return nil
}

// shouldReplaceCopies reports whether lost copies of the journal should be replaced before the proposed state is
// committed on the given disks.
func (s *Set) shouldReplaceCopies(proposed state, disks commitDisks) bool {
	if copiesAtLastCommit := len(s.consensus.state.Journal); len(disks.withJournal) >= copiesAtLastCommit {
		return false // no copy was lost
	}
	if sources := s.working(proposed.Journal); len(sources) == 0 {
		return false // there is nothing to copy from
	}
	// The copying is pointless if the commit will be refused because the working disks are not a quorum.
	proposed.InUse = idsOf(disks.working)
	return s.consensus.wouldAccept(proposed)
}

// commit makes next the state of the store, by writing it to the label file of each of the given disks. The state
// records those disks as the ones in use. If they are not a quorum, commit returns errTooFew. The caller holds
// s.writing.
func (s *Set) commit(ctx context.Context, next state, disks []*Disk) error {
	next.InUse = idsOf(disks)
	if s.consensus.hasCommitted(next) {
		return nil // nothing has changed
	}
	if hasQuorum := s.consensus.propose(&next); !hasQuorum {
		return errTooFew
	}
	next.stampAsSuccessorOf(s.consensus.state)

	// All writes to the store wait for this commit. So if the other disks suffice, a slow disk gets the state later.
	slowDisk := s.slowDiskToSkip(next) // usually nil
	awaitedDisks := slices.DeleteFunc(slices.Clone(disks), func(disk *Disk) bool { return disk == slowDisk })
	if err := s.writeState(ctx, awaitedDisks, next); err != nil {
		return err
	}
	s.consensus.commit(next)
	if slowDisk != nil {
		slowDisk.writeStateInBackground(next)
	}

	// Publish a copy of the state for readers that do not hold s.writing.
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = next
	return nil
}

// writeState writes a new state to the labels of the disks, in two rounds. All disks reserve the state's generation
// number before any disk gets the state itself. So after a crash, the number cannot be reused for a different state.
func (s *Set) writeState(ctx context.Context, disks []*Disk, next state) error {
	if err := s.writeLabels(ctx, disks, func(onDisk *label) { onDisk.Reserved = next.Generation }); err != nil {
		return err
	}
	return s.writeLabels(ctx, disks, func(onDisk *label) { onDisk.state = next })
}

// writeStateInBackground writes a state that is already committed to the disk's label, without waiting for the disk.
func (d *Disk) writeStateInBackground(committed state) {
	updated := label{Disk: d.label.Disk, Reserved: committed.Generation, state: committed}
	d.label = updated
	d.enqueue(func() { _ = d.storeLabel(updated) }) // on an error, storeLabel takes the disk out of use
}

// writeLabels applies edit to the label of each disk, and writes the labels concurrently. The caller holds s.writing.
func (s *Set) writeLabels(ctx context.Context, disks []*Disk, edit func(*label)) error {
	// A write to a hanging disk can outlive this call, and with it the lock that guards disk.label. So the writes use
	// copies of the labels.
	copies := map[*Disk]label{}
	for _, disk := range disks {
		edit(&disk.label)
		copies[disk] = disk.label
	}
	return onAll(ctx, s.opts.timeouts, disks, func(disk *Disk) error { return disk.storeLabel(copies[disk]) })
}

// storeLabel writes the disk's label file, and takes the disk out of use if that fails. It must run on the disk's queue
// (see Disk.enqueue).
func (d *Disk) storeLabel(l label) error {
	err := writeLabel(d.root, l)
	if err != nil {
		d.Fail(err)
	}
	return err
}

// TablesFolderName returns the name of the folder with om's tables, "" if there is none. Folders with other names are
// outdated.
func (s *Set) TablesFolderName() string { return s.committed().Tables }

// SetTables records the name that TablesFolderName returns.
func (s *Set) SetTables(ctx context.Context, name string) error {
	return s.updateState(ctx, func(next *state) { next.Tables = name })
}

// SetNodes records the id of om's cluster, and the ids of the datanodes of some disks, by the id of the disk.
func (s *Set) SetNodes(ctx context.Context, cluster string, nodes map[string][]string) error {
	return s.updateState(ctx, func(next *state) {
		next.Cluster = cluster
		for id, own := range nodes {
			if m := next.member(id); m != nil {
				m.Nodes = own
			}
		}
	})
}

// Grown reports whether this start has converted a single-folder store into a store on several disks.
func (s *Set) Grown() bool { return s.grown }

// Close closes and unlocks the folders of all disks. It does not wait for disks that are already known to hang. Run
// must have returned.
func (s *Set) Close() error {
	var responsive []*Disk
	for _, disk := range s.all() {
		if disk.answers() {
			responsive = append(responsive, disk)
		}
		// end queues the release of the folder. The retry mode does not matter, because the Set is not used again.
		disk.end(errors.New("the server is stopping"), retryOnFolderChange)
	}

	timeouts := s.opts.timeouts
	timeouts.long = timeouts.short // allow no extra time for a sleeping disk to spin up
	return awaitQueuedWork(context.Background(), timeouts, responsive...)
}
