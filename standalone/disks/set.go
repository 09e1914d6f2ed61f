// Package disks combines the disks of one machine into a store. It identifies each disk by its label,
// decides whether enough disks work to allow writes, and mirrors om's journal on some of them. No caller
// waits long for a disk that hangs. standalone/DESIGN.md gives the reasons.
//
// # A folder
//
//	in_use.lock     one server for each folder
//	label           see label
//	folders         see ListFile
//	journal/        on some disks, see journal
//	admin.key, sse.key, om/secret.key
//
// Package standalone adds a datanode to each folder, and om's tables to one of them.
package disks

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// A store has between Fewest and Most disks.
const (
	Fewest = 2
	Most   = 60
)

// Options describe a Set.
type Options struct {
	Paths []string // absolute, in any order
	// Parity is the number of parity shards that the user has chosen, 0 if there is no such choice. The journal
	// survives the loss of as many disks.
	Parity int
	// Keys, if not nil, is called at startup with the key files found on the disks, and adds any missing keys.
	Keys func(keys map[string][]byte) error
	// Role makes the disks those of one machine of a cluster, which have no journal; nil: the store is on one machine.
	Role *machines.Role
	// DefaultFolders are where a single server on this machine has its data unless it is told otherwise. See Survey.
	DefaultFolders []string
	// FormerFolders are those of the last start of this service. No store is created in entirely different ones.
	FormerFolders []string
	// TablesDir is the folder that the user has chosen for om's tables, or "". A copy of the store must not share it.
	TablesDir string

	// Files is the file system of the datanodes, which also reports the space of the disks; nil: the real one.
	Files vfs.FS

	Fstab string // for tests; "" is /etc/fstab
	Log   zerolog.Logger

	patience patience
}

// Set is the disks of a running store. All methods are safe for concurrent use.
type Set struct {
	o        Options
	identity identityFacts // of the start
	keys     map[string][]byte
	grown    bool

	admitMu ticks.Mutex // held while folders are examined and admitted
	copying ticks.Mutex // held while a copy of the journal is added

	// writing is held while labels or the journal are written. It guards the next fields and the labels of the disks.
	writing ticks.Mutex
	auth    authority
	journal journal
	// damagedAt is the index of the journal's last entry at the time when a file was found damaged in all copies. A
	// later base resets it to 0. Status reads it without the lock.
	damagedAt atomic.Uint64

	journalBytes atomic.Uint64                 // of one copy, in the last round of keepCopies
	outliers     atomic.Pointer[outlier.Watch] // see ShareOutlierWatch

	mu             sync.Mutex // never held while a disk is used
	disks          []*Disk    // one for each path
	state          state      // the committed state
	stuck          error      // why the journal cannot be written
	noSpaceForCopy bool       // the journal lacks a copy because no disk has space
	tooFewCopies   bool       // noSpaceForCopy is set, and the journal has fewer copies than fewestCopies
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

// InUse returns the disks that are in use and work.
func (s *Set) InUse() []*Disk { return s.working(s.committed().InUse) }

func idsOf(disks []*Disk) (ids []string) {
	for _, d := range disks {
		ids = append(ids, d.ID())
	}
	return ids
}

// change locks s.writing and calls settle.
func (s *Set) change(ctx context.Context, edit func(*state)) error {
	if err := s.writing.LockContext(ctx); err != nil {
		return err
	}
	defer s.writing.Unlock()
	return s.settle(ctx, edit)
}

// settle records in the labels which disks work, and applies edit to the state. edit may be nil, and may be called
// several times. If nothing has changed, no disk is accessed. After an error, the edit may still take effect at the
// next start.
func (s *Set) settle(ctx context.Context, edit func(*state)) error {
	// This can take several steps: an unfinished change is completed before the edit, and an edit of the voters is
	// followed by a step that drops the old voters (see state.Before).
	isEditCommitted := false
	for !isEditCommitted || !s.auth.settled() {
		next := s.auth.draft()
		stepHasEdit := !isEditCommitted && s.auth.settled()
		if stepHasEdit && edit != nil {
			edit(&next)
		}
		switch err := s.step(ctx, next); {
		case errors.Is(err, errTooFew), errors.Is(err, errNoJournal), errors.Is(err, ErrFull):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			continue // a disk has dropped out, and the next step is without it
		case stepHasEdit:
			isEditCommitted = true
		}
	}
	return nil
}

// step makes one change of the state (see authority). It updates next with the disks that work and with the current
// copies of the journal, and commits the result.
func (s *Set) step(ctx context.Context, next state) error {
	ids := slices.Concat(next.voters(), next.Before, s.auth.state.voters()) // both old and new voters get the label
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if next.Role != nil { // a machine of a cluster has only labels, and no journal
		return s.commit(ctx, next, s.working(ids))
	}
	copies := s.completeCopies(ctx, s.working(next.Journal))
	// Disks may have failed during the copying, so look only now which ones work.
	disks := s.working(ids)
	next.InUse = idsOf(disks)
	copies = slices.DeleteFunc(copies, func(d *Disk) bool { return !slices.Contains(disks, d) })
	hasLostCopies := len(copies) < len(s.auth.state.Journal)
	canReplace := hasLostCopies && len(s.working(next.Journal)) > 0 // a working disk must be the source
	if canReplace && s.auth.wouldAccept(next) {
		var err error
		if copies, err = s.replaceCopies(ctx, next, copies); err != nil {
			return err
		}
		disks = slices.DeleteFunc(disks, func(d *Disk) bool { return d.Trouble() != nil }) // a spare may have failed
		next.InUse = idsOf(disks)
		if len(common(idsOf(copies), next.InUse)) < len(copies) {
			return errNoAnswer // a disk with a copy has failed meanwhile; settle repeats the step without it
		}
	}
	// A slow disk gives up its copy once the other disks have enough copies.
	copies = s.withoutSlow(copies, wantedCopies(len(next.Members), s.o.Parity))
	next.Journal = common(idsOf(copies), next.InUse)
	if len(next.Journal) == 0 {
		return errNoJournal
	}
	return s.commit(ctx, next, disks)
}

// commit makes next the state of the store by writing it to the labels of the disks. From then on, exactly these disks
// count as in use. The error is errTooFew if they are no quorum.
func (s *Set) commit(ctx context.Context, next state, disks []*Disk) error {
	next.InUse = idsOf(disks)
	isUnchanged := !s.auth.uncommitted && reflect.DeepEqual(next, s.auth.state)
	if isUnchanged {
		return nil
	}
	if !s.auth.propose(&next) {
		return errTooFew
	}
	// The random stamps of this state and its ancestors tell this store from a clone with the same generations.
	next.Stamp = newID()
	next.Earlier = s.auth.state.ancestry()
	// A slow disk that is giving up its copy of the journal is not waited for. Usually there is none.
	slowDisk := s.slowDiskLeft(next)
	disks = slices.DeleteFunc(slices.Clone(disks), func(d *Disk) bool { return d == slowDisk })
	// All disks reserve the generation before any gets the state, so that no generation is used twice after a crash.
	if err := s.writeLabels(ctx, disks, func(l *label) { l.Reserved = next.Generation }); err != nil {
		return err
	}
	if err := s.writeLabels(ctx, disks, func(l *label) { l.state = next }); err != nil {
		return err
	}
	s.auth.commit(next)
	if slowDisk != nil { // the slow disk gets its label in the background
		l := label{Disk: slowDisk.label.Disk, Reserved: next.Generation, state: next}
		slowDisk.label = l
		slowDisk.enqueue(func() { _ = slowDisk.storeLabel(l) }) // the next change leaves out a failed disk
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = next
	return nil
}

// writeLabels changes the labels of the disks.
func (s *Set) writeLabels(ctx context.Context, disks []*Disk, edit func(*label)) error {
	labels := map[*Disk]label{}
	for _, d := range disks {
		edit(&d.label)
		labels[d] = d.label
	}
	return onAll(ctx, s.o.patience, disks, func(d *Disk) error { return d.storeLabel(labels[d]) })
}

// storeLabel is an operation that writes a label. A disk that cannot store its label is not used any more.
func (d *Disk) storeLabel(l label) error {
	err := writeLabel(d.root, l)
	if err != nil {
		d.Fail(err)
	}
	return err
}

// Tables returns the name of the folder with om's tables, "" if there is none. Folders with other names are outdated.
func (s *Set) Tables() string { return s.committed().Tables }

// SetTables records the name for Tables.
func (s *Set) SetTables(ctx context.Context, name string) error {
	return s.change(ctx, func(next *state) { next.Tables = name })
}

// SetNodes records the id of om's cluster, and the ids of the datanodes of some disks, by the id of the disk.
func (s *Set) SetNodes(ctx context.Context, cluster string, nodes map[string][]string) error {
	return s.change(ctx, func(next *state) {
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

// Close releases the folders, except those whose disks do not answer. Run must have returned.
func (s *Set) Close() error {
	var answering []*Disk
	for _, d := range s.all() {
		if d.answers() {
			answering = append(answering, d)
		}
		d.end(errors.New("the server is stopping"), untilChanged)
	}
	p := s.o.patience
	p.limit = p.silence // the shorter timeout, without time for a disk to spin up
	// Operations run in order, so an empty one waits until the folder is released.
	return onAll(context.Background(), p, answering, func(*Disk) error { return nil })
}
