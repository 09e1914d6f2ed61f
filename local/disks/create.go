package disks

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

func newID() string { return strings.ToLower(rand.Text()[:10]) }

// create gives labels to the disks of a new store, of one that had a single folder, or of one from a build that ran an
// om on each of several disks. It can be interrupted at any time: builds without labels refuse the folders from the
// first step on, the first complete label decides, and the old oms are deleted only afterwards (see DropOldOMs).
func (s *Set) create(ctx context.Context) error {
	disks, absent, err := s.founders()
	if err != nil {
		return err
	}
	newest, err := s.newestOM(disks)
	if err != nil {
		return err
	}
	now := state{Store: newID()}
	for _, d := range disks { // an attempt before may have got as far as a label on a disk that is absent now
		now.Store, now.Cluster = cmp.Or(d.label.Store, now.Store), cmp.Or(now.Cluster, d.cluster)
		s.auth.meet(d.label)
	}
	for _, d := range disks {
		d.label = label{Disk: newID(), Reserved: d.label.Reserved, state: state{Store: now.Store}}
		now.Members = append(now.Members, s.describe(d, Member{ID: d.label.Disk}))
	}
	for _, path := range absent {
		now.Members = append(now.Members, Member{ID: newID(), Path: path, Lost: &version{}})
	}
	s.auth.state, s.auth.open = now, true
	if err := s.prepare(ctx, disks); err != nil {
		return err
	}
	for _, d := range disks {
		if err := d.Trouble(); err != nil {
			return fmt.Errorf("%s: %w", d.Path, err)
		}
		d.become(d.label.Disk)
	}
	if err := onAll(ctx, s.o.patience, disks, (*Disk).eraseJournal); err != nil {
		return err
	}
	return s.beginJournal(ctx, disks, newest)
}

// founders returns the disks with which a store gets its labels, and the paths of those that will be missing. Only a
// store that was on several disks before can do without some.
func (s *Set) founders() (disks []*Disk, absent []string, err error) {
	listed := 0
	for _, d := range s.answering() {
		listed = max(listed, strings.Count(d.oldList, "\n"))
	}
	if n := len(s.all()); n < listed {
		return nil, nil, ozerr.New(ozerr.InvalidRequest, "this store has %d disks, but %d folders are named. "+
			"Name all of them at the first start of this version, also those of lost disks", listed, n)
	}
	for _, d := range s.all() {
		err := d.Trouble()
		if err == nil && d.blank() && !d.markedNew {
			err = d.unmounted
		}
		if err == nil {
			err = cmp.Or(d.checkNames(), raftnode.CheckNotRestoring(filepath.Join(d.Path, oldOM)))
		}
		switch {
		case listed > 0 && (err != nil || d.blank()):
			absent = append(absent, d.Path)
		case err != nil:
			return nil, nil, ozerr.New(ozerr.Unavailable, "a new store needs all its disks, but %s cannot be used: %v",
				d.Path, err)
		default:
			disks = append(disks, d)
		}
	}
	return disks, absent, nil
}

// oldCopy is the state of a stopped om.
type oldCopy struct {
	dir string
	raftnode.Position
}

// newestOM returns the directory of the om that has every acknowledged change, "" for a new store.
func (s *Set) newestOM(disks []*Disk) (string, error) {
	var copies []oldCopy
	var failed error
	for _, d := range disks {
		if dir := filepath.Join(d.Path, oldOM); d.hasOM {
			at, err := raftnode.Inspect(dir)
			if failed = errors.Join(failed, err); err == nil {
				copies = append(copies, oldCopy{dir, at})
			}
		}
	}
	if len(copies) == 0 {
		if slices.ContainsFunc(disks, func(d *Disk) bool { return !d.blank() }) || len(disks) < len(s.all()) {
			return "", errors.Join(ozerr.New(ozerr.Unavailable, "the disks with the metadata of this store are "+
				"missing. Mount them, then start again. If they are lost for good, see docs/one-server.md"), failed)
		}
		return "", nil
	}
	if !hasEveryChange(copies) {
		return "", errors.Join(ozerr.New(ozerr.Unavailable, "half or more of the copies of the metadata are missing. "+
			"Mount their disks, then start again. Only if they are lost for good, run: ozone admin om recover --dir %s",
			copies[0].dir), failed)
	}
	for _, c := range copies {
		if c.Identity != copies[0].Identity && c.Cluster != "" { // it may have changes that the newest lacks
			why := errors.New("the store went on with the metadata that was recovered in " + copies[0].dir)
			aside, err := raftnode.QuarantineState(c.dir, why, time.Now())
			if err != nil {
				return "", err
			}
			s.o.Log.Warn().Str("moved_to", aside).Msg(why.Error())
		}
	}
	return copies[0].dir, nil
}

// hasEveryChange sorts the copies, the newest first, and reports whether they could elect that one as their leader.
func hasEveryChange(copies []oldCopy) bool {
	slices.SortFunc(copies, func(a, b oldCopy) int {
		return cmp.Or(cmp.Compare(b.Recovery, a.Recovery), cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
	})
	newest, members := copies[0], 0
	for _, c := range copies {
		if c.Recovery == newest.Recovery && slices.Contains(newest.Voters, c.ID) {
			members++
		}
	}
	return 2*members > len(newest.Voters)
}

// firstBase writes a base before there is a label that names the copies.
type firstBase struct{ Journal }

func (b firstBase) AddBasePart(index uint64, n int, part []byte, last bool) error {
	return b.set.addBasePart(b.ctx, index, n, part, last)
}

// beginJournal writes a new journal to some of the disks, which must have none, and then the labels. It begins with
// the state of the om in dir, unless that is "".
func (s *Set) beginJournal(ctx context.Context, disks []*Disk, dir string) error {
	s.journal = journal{files: map[string]int64{}, tail: logName(1), current: map[*Disk]bool{}}
	s.auth.state.Journal = nil
	wanted := min(len(disks), wantedCopies(len(s.auth.state.Members), s.o.Parity))
	for rest := slices.Clone(disks); len(s.journal.current) < wanted; {
		d := roomiest(rest)
		rest = slices.DeleteFunc(rest, func(o *Disk) bool { return o == d })
		s.auth.state.Journal, s.journal.current[d] = append(s.auth.state.Journal, d.ID()), true
	}
	if dir != "" {
		if err := raftnode.MoveToJournal(ctx, dir, firstBase{s.Journal(ctx)}); err != nil {
			return fmt.Errorf("take over the metadata in %s: %w", dir, err)
		}
	}
	s.journal.last = s.journal.base()
	s.journal.tail = logName(s.journal.last + 1)
	clear(s.journal.current)
	return s.step(ctx, s.auth.draft())
}

// restoreJournal replaces the journal by the state of the om in dir. The old one is kept under another name.
func (s *Set) restoreJournal(ctx context.Context, disks []*Disk, dir string) error {
	at, err := raftnode.Inspect(dir)
	if err != nil {
		return err
	}
	if own := s.auth.state.Cluster; at.Cluster != own && own != "" {
		return ozerr.New(ozerr.InvalidArgument, "%s has the metadata of cluster %s, but the disks belong to %s",
			dir, at.Cluster, own)
	}
	aside := fmt.Sprintf("%s.replaced-%d", journalDir, time.Now().UnixMilli())
	err = onAll(ctx, s.o.patience, disks, func(d *Disk) error {
		if err := d.root.Rename(journalDir, aside); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.beginJournal(ctx, disks, dir)
}

// DropOldOMs deletes the states of oms that the journal has replaced. Call it after a complete start.
func (s *Set) DropOldOMs() {
	for _, d := range s.InUse() {
		if d.hasOM {
			d.start(func() {
				for _, name := range []string{"table", "snapshot", "backup", "om.id", "cluster", "log"} {
					_ = d.root.RemoveAll(filepath.Join(oldOM, name)) // the next start tries again
				}
			})
		}
	}
}
