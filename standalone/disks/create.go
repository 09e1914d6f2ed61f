package disks

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

func newID() string { return strings.ToLower(rand.Text()[:10]) }

// create labels the disks of a new store, or of a store that had a single folder. It is safe to interrupt at any time.
// Once enrol has marked the folders, a single-folder server refuses them. The store exists as soon as beginJournal has
// written one complete label, and only after that does DropOldOM delete the state of the former om.
func (s *Set) create(ctx context.Context) error {
	disks := s.all()
	if err := s.checkInitialDisks(); err != nil {
		return err
	}
	isIntended := func(d *Disk) bool { return !d.blank() || d.markedNew }
	if !slices.ContainsFunc(disks, isIntended) { // the paths may be mistyped
		if err := s.checkNoneNearby(ctx); err != nil {
			return err
		}
	}
	omDir, err := findOM(disks)
	if err != nil {
		return err
	}
	if err := s.enrol(ctx, disks); err != nil {
		return err
	}
	if err := onAll(ctx, s.o.patience, disks, (*Disk).eraseJournal); err != nil {
		return err
	}
	return s.beginJournal(ctx, disks, omDir)
}

// HasOnlyBegunToGrow reports whether a folder with the ListFile is still a whole store. No disk gets a state before
// every disk has a label.
func HasOnlyBegunToGrow(dir string) bool {
	_, ofLabel := os.Stat(filepath.Join(dir, labelFile))
	_, ofLog := os.Stat(filepath.Join(dir, oldOM, "log"))
	return errors.Is(ofLabel, fs.ErrNotExist) && ofLog == nil
}

// enrol makes the disks the members of a first state, and writes the keys to them, but no labels yet.
func (s *Set) enrol(ctx context.Context, disks []*Disk) error {
	now := state{Store: newID()}
	// An interrupted attempt may have written labels. Keep their store id, and do not use their generations again.
	for _, d := range disks {
		now.Store = cmp.Or(d.label.Store, now.Store)
		now.Cluster = cmp.Or(now.Cluster, d.cluster)
		s.auth.noteReserved(d.label)
	}
	for _, d := range disks {
		d.label = label{Disk: newID(), Reserved: d.label.Reserved, state: state{Store: now.Store}}
		now.Members = append(now.Members, s.describe(d, Member{ID: d.label.Disk}))
	}
	s.auth.state = now
	s.auth.uncommitted = true
	if err := s.distributeKeys(ctx, disks); err != nil {
		return err
	}
	for _, d := range disks {
		if err := d.Trouble(); err != nil {
			return fmt.Errorf("%s: %w", d.Path, err)
		}
		d.setID(d.label.Disk)
	}
	return nil
}

// checkInitialDisks returns an error unless all folders can be used to create a store.
func (s *Set) checkInitialDisks() error {
	for _, d := range s.all() {
		err := d.Trouble()
		// An empty folder may be a missing mount or a typing error, unless the operator has marked it as new.
		if err == nil && d.isBlankAndUnmarked() {
			err = cmp.Or(d.unmounted, s.checkNotMistyped(d))
		}
		if err == nil {
			err = cmp.Or(d.unwritable, d.checkNames(), raftnode.CheckNotRestoring(filepath.Join(d.Path, oldOM)))
		}
		if err != nil {
			return s.explainUnusable(d, err)
		}
	}
	return nil
}

// explainUnusable adds the remedy to the reason why a folder cannot become a disk at a start.
func (s *Set) explainUnusable(d *Disk, why error) error {
	switch {
	case errors.Is(why, syscall.EROFS):
		return ozerr.New(ozerr.Unavailable, "%s is read-only, and a store starts only on disks that it can write "+
			"to. Nothing was changed. Repair the file systems, or copy the folders to other disks", d.Path)
	case errors.Is(why, fs.ErrPermission) && d.isMissing:
		return ozerr.New(ozerr.Unavailable, "nothing was changed, because a folder cannot be created in %v",
			d.checkOwner())
	case errors.Is(why, fs.ErrPermission):
		return s.explainPermission(why)
	}
	return ozerr.New(ozerr.Unavailable, "%s cannot be used: %v. Nothing was changed. "+
		"Mount all disks or correct the folders, then start again", d.Path, why)
}

// checkNotMistyped refuses to create a folder on the system disk beside folders that have disks of their own.
func (s *Set) checkNotMistyped(d *Disk) error {
	hasOwnDisk := func(other *Disk) bool { return !other.isOnSystemDisk() }
	wouldBeOnSystemDisk := d.isMissing && d.isOnSystemDisk()
	if wouldBeOnSystemDisk && slices.ContainsFunc(s.answering(), hasOwnDisk) {
		return errors.New("it does not exist, and would be on the system disk (create the folder if you want that)")
	}
	return nil
}

// findOM returns om's directory if the store had a single folder or was restored from a backup. For a
// new store, it returns "".
func findOM(disks []*Disk) (string, error) {
	var dirs []string
	for _, d := range disks {
		if d.hasOM {
			dirs = append(dirs, filepath.Join(d.Path, oldOM))
		}
	}
	switch {
	case len(dirs) > 1:
		return "", ozerr.New(ozerr.InvalidRequest, "each of %s has metadata. Move away all but the right one, "+
			"then start again", strings.Join(dirs, " "))
	case len(dirs) == 1:
		return dirs[0], checkOnlyOM(dirs[0])
	case slices.ContainsFunc(disks, func(d *Disk) bool { return !d.blank() }): // objects, but no metadata
		return "", ozerr.New(ozerr.Unavailable, "the disks with the metadata of this store are missing. "+
			"Mount them, then start again. If they are lost for good, see docs/guides/disks.md")
	}
	return "", nil
}

// checkOnlyOM returns an error if the om in dir is one of a group, and so may lack acknowledged changes.
func checkOnlyOM(dir string) error {
	at, err := raftnode.Inspect(dir)
	if err == nil && !slices.Equal(at.Voters, []string{at.ID}) {
		return ozerr.New(ozerr.InvalidRequest, "the metadata in %s belongs to several metadata servers. "+
			"To continue without the others, run: ozone admin om recover --dir %[1]s", dir)
	}
	return err
}

// firstBase writes the initial base of a journal, before any label says which disks hold the journal.
type firstBase struct{ Journal }

func (b firstBase) AddBasePart(index uint64, n int, part []byte, last bool) error {
	return b.set.addBasePart(b.ctx, index, n, part, last)
}

// beginJournal writes a new journal to some of the disks, and then writes the labels. The disks must not have a journal
// yet. If dir is not "", the journal starts with the state of the om in dir.
func (s *Set) beginJournal(ctx context.Context, disks []*Disk, dir string) error {
	s.journal = journal{fileSizes: map[string]int64{}, tail: logName(1), current: map[*Disk]bool{}}
	s.auth.state.Journal = nil
	wanted := min(len(disks), wantedCopies(len(s.auth.state.Members), s.o.Parity))
	for rest := slices.Clone(disks); len(s.journal.current) < wanted; {
		d := mostFreeSpace(rest)
		rest = slices.DeleteFunc(rest, func(o *Disk) bool { return o == d })
		s.auth.state.Journal = append(s.auth.state.Journal, d.ID())
		s.journal.current[d] = true
	}
	if dir != "" {
		if err := raftnode.MoveToJournal(ctx, dir, firstBase{s.Journal(ctx)}); err != nil {
			return fmt.Errorf("take over the metadata in %s: %w", dir, err)
		}
	}
	s.journal.lastIndex = s.journal.base()
	s.journal.tail = logName(s.journal.lastIndex + 1)
	// The copies still lack their first log file. Marking them as outdated makes step write that file.
	clear(s.journal.current)
	return s.step(ctx, s.auth.draft())
}

// restoreJournal replaces the journal by the state of the om in dir. The old journal is kept under another name.
func (s *Set) restoreJournal(ctx context.Context, disks []*Disk, dir string) error {
	at, err := raftnode.Inspect(dir)
	if err != nil {
		return err
	}
	if own := s.auth.state.Cluster; at.Cluster != own && own != "" {
		return ozerr.New(ozerr.InvalidArgument, "%s has the metadata of cluster %s, but the disks belong to %s",
			dir, at.Cluster, own)
	}
	var folders []string
	for _, d := range disks {
		folders = append(folders, d.Path)
	}
	if err := CheckNoNewerBackup(folders, dir); err != nil {
		return err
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

// CheckNoNewerBackup returns an error if one of a store's folders has a backup with changes that the restored metadata
// in dir lacks.
func CheckNoNewerBackup(folders []string, dir string) error {
	var newest ombackup.Header
	var folder string
	for _, disk := range folders {
		path := filepath.Join(disk, firstDir, "om-backup")
		_, backup, _, err := ombackup.Find(path)
		if err != nil {
			continue
		}
		order := cmp.Or(cmp.Compare(backup.Recovery, newest.Recovery), cmp.Compare(backup.Index, newest.Index))
		if order > 0 {
			newest = backup
			folder = path
		}
	}
	if _, lacks := raftnode.OriginLacks(dir, newest.Recovery, newest.Index); !lacks {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "%s has a metadata backup of %s, with changes that %s lacks. Nothing was "+
		"changed. Restore that folder instead. To give those changes up, rename the folder",
		folder, newest.Time.UTC().Format(time.RFC3339), dir)
}

// DropOldOM deletes the state of the om that the journal has replaced. Call it after a complete start.
func (s *Set) DropOldOM() {
	for _, d := range s.InUse() {
		if d.hasOM {
			d.enqueue(func() {
				for _, name := range []string{"table", "snapshot", "backup", "om.id", "cluster", "log"} {
					_ = d.root.RemoveAll(filepath.Join(oldOM, name)) // the next start tries again
				}
			})
		}
	}
}
