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

// create sets up a store on several disks. The folders are either all empty, or one of them holds a single-folder
// store, whose metadata is taken over. A crash at any step is harmless, because the old metadata is not deleted here.
func (s *Set) create(ctx context.Context) error {
	disks := s.all()
	if err := s.checkInitialDisks(); err != nil {
		return err
	}

	// If no folder has data, the paths may be mistyped, and the real store may be nearby. The operator rules that out
	// by creating a marker file in one of the folders.
	hasDataOrMarker := func(disk *Disk) bool { return !disk.blank() || disk.markedNew }
	if !slices.ContainsFunc(disks, hasDataOrMarker) {
		if err := s.checkNoneNearby(ctx); err != nil {
			return err
		}
	}
	oldMetadataDir, err := findOM(disks) // "" for a new store
	if err != nil {
		return err
	}

	// enrol gives the disks their ids and keys. From then on, a single-folder server refuses the folders.
	if err := s.enrol(ctx, disks); err != nil {
		return err
	}
	// An interrupted attempt may have left part of a journal.
	if err := onAll(ctx, s.opts.timeouts, disks, (*Disk).eraseJournal); err != nil {
		return err
	}
	// The store exists as soon as beginJournal has written one complete label, the file that ties a disk to its store.
	return s.beginJournal(ctx, disks, oldMetadataDir)
}

// HasOnlyBegunToGrow reports whether a folder with the ListFile is still a whole store. No disk gets a state before
// every disk has a label.
func HasOnlyBegunToGrow(dir string) bool {
	_, ofLabel := os.Stat(filepath.Join(dir, labelFile))
	_, ofLog := os.Stat(filepath.Join(dir, omDirName, "log"))
	return errors.Is(ofLabel, fs.ErrNotExist) && ofLog == nil
}

// enrol prepares the disks of a new store: it gives each disk an id, and writes the key files to it. The labels, which
// record the disks as part of the store, are prepared only in memory. The caller has to commit them.
func (s *Set) enrol(ctx context.Context, disks []*Disk) error {
	s.draftFirstLabels(disks)
	if err := s.distributeKeys(ctx, disks); err != nil {
		return err
	}
	for _, disk := range disks {
		if err := disk.Trouble(); err != nil { // distributeKeys tolerates failed disks, but a new store needs all
			return fmt.Errorf("%s: %w", disk.Path, err)
		}
		disk.setID(disk.label.Disk)
	}
	return nil
}

// draftFirstLabels builds, in memory, the first state of a new store and a label with a new id for each of its disks.
func (s *Set) draftFirstLabels(disks []*Disk) {
	first := state{Store: newID()}
	// An interrupted attempt may have left labels on the disks. Keep their store id. Also note which version numbers
	// (generations) that attempt has reserved, because no number may be used twice.
	for _, disk := range disks {
		first.Store = cmp.Or(disk.label.Store, first.Store)
		first.Cluster = cmp.Or(first.Cluster, disk.cluster)
		s.authority.noteReserved(disk.label)
	}

	for _, disk := range disks {
		id := newID()
		disk.label = label{Disk: id, Reserved: disk.label.Reserved, state: state{Store: first.Store}}
		first.Members = append(first.Members, s.refreshedMember(disk, Member{ID: id}))
	}
	s.authority.state = first
	s.authority.uncommitted = true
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
			err = cmp.Or(d.unwritable, d.checkNames(), raftnode.CheckNotRestoring(filepath.Join(d.Path, omDirName)))
		}
		if err != nil {
			return s.explainUnusable(d, err)
		}
	}
	return nil
}

// explainUnusable returns the error for the operator when a new store cannot use the folder d for the reason why. The
// message includes the remedy.
func (s *Set) explainUnusable(d *Disk, why error) error {
	switch {
	case errors.Is(why, syscall.EROFS):
		return ozerr.New(ozerr.Unavailable, "%s is read-only, and a store starts only on disks that it can write "+
			"to. Nothing was changed. Repair the file systems, or copy the folders to other disks", d.Path)
	case errors.Is(why, fs.ErrPermission) && d.isMissing:
		parentAndRemedy := d.checkOwner() // reads like "/mnt: permission denied; run: mkdir -p ..."
		return ozerr.New(ozerr.Unavailable, "nothing was changed, because a folder cannot be created in %v",
			parentAndRemedy)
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
			dirs = append(dirs, filepath.Join(d.Path, omDirName))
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

// beginJournal creates a journal on some of the disks, none of which may have one yet. It then commits the labels,
// which record where the copies of the journal are. If omDir is not "", the journal begins with a base: a snapshot of
// the metadata in that directory. Otherwise the journal is empty.
func (s *Set) beginJournal(ctx context.Context, disks []*Disk, omDir string) error {
	s.journal = journal{fileSizes: map[string]int64{}, tail: logName(1), current: map[*Disk]bool{}}
	s.authority.state.Journal = nil
	for _, disk := range s.chooseJournalDisks(disks) {
		s.authority.state.Journal = append(s.authority.state.Journal, disk.ID())
		s.journal.current[disk] = true // a base is written only to copies that count as up to date
	}

	if omDir != "" {
		baseWriter := firstBase{s.Journal(ctx)}
		if err := raftnode.MoveToJournal(ctx, omDir, baseWriter); err != nil {
			return fmt.Errorf("take over the metadata in %s: %w", omDir, err)
		}
		// The log now begins after the base, instead of at entry 1.
		s.journal.lastIndex = s.journal.base()
		s.journal.tail = logName(s.journal.lastIndex + 1)
	}

	// No copy has the first log file yet. Mark all as outdated, so that the commit below writes that file to them
	// before it writes the labels.
	clear(s.journal.current)
	firstState := s.authority.draft()
	return s.commitOnWorkingDisks(ctx, firstState)
}

// chooseJournalDisks returns the disks that get a copy of a new journal: those with the most free space.
func (s *Set) chooseJournalDisks(disks []*Disk) (chosen []*Disk) {
	count := min(len(disks), wantedCopies(len(s.authority.state.Members), s.opts.Parity))
	remaining := slices.Clone(disks)
	for range count {
		best := mostFreeSpace(remaining)
		chosen = append(chosen, best)
		remaining = slices.DeleteFunc(remaining, func(disk *Disk) bool { return disk == best })
	}
	return chosen
}

// restoreJournal replaces the journal by the state of the om in dir. The old journal is kept under another name.
func (s *Set) restoreJournal(ctx context.Context, disks []*Disk, dir string) error {
	at, err := raftnode.Inspect(dir)
	if err != nil {
		return err
	}
	if own := s.authority.state.Cluster; at.Cluster != own && own != "" {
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
	err = onAll(ctx, s.opts.timeouts, disks, func(d *Disk) error {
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
		path := filepath.Join(disk, firstDatanodeDir, "om-backup")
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
					_ = d.root.RemoveAll(filepath.Join(omDirName, name)) // the next start tries again
				}
			})
		}
	}
}
