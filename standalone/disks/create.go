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

// HasOnlyBegunToGrow reports whether dir, a folder with the MultiDiskMarker, is still a complete single-folder store.
// That is the case if its conversion to several disks was interrupted early.
//
// The conversion takes effect only after every disk has a label file. So if dir has no label, and still has om's log,
// no other disk can have newer data.
func HasOnlyBegunToGrow(dir string) bool {
	_, labelErr := os.Stat(filepath.Join(dir, labelFile))
	_, logErr := os.Stat(filepath.Join(dir, omDirName, "log"))
	return errors.Is(labelErr, fs.ErrNotExist) && logErr == nil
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

// draftFirstLabels prepares the first state of a new store, and a label with a new id for each of its disks. Both stay
// in memory until the caller commits the state.
func (s *Set) draftFirstLabels(disks []*Disk) {
	first := state{Store: chooseStoreID(disks), Cluster: existingClusterID(disks)}
	for _, disk := range disks {
		// Each state needs a unique number. If an interrupted attempt to create the store has reserved number 1 in
		// this disk's label, this attempt must use a higher one.
		oldLabel := disk.label
		s.consensus.noteReserved(oldLabel)

		id := newID()
		// The new label keeps the reservation for later runs. Of the state, it needs only the store's id for now: the
		// commit fills in the rest.
		disk.label = label{Disk: id, Reserved: oldLabel.Reserved, Store: first.Store}
		first.Members = append(first.Members, s.refreshedMember(disk, Member{ID: id}))
	}
	s.consensus.state = first
	s.consensus.uncommitted = true
}

// chooseStoreID returns the id for a new store on the disks. If an interrupted attempt to create the store has left an
// id in their labels, that id is kept.
func chooseStoreID(disks []*Disk) string {
	id := newID()
	for _, disk := range disks {
		if disk.label.Store != "" {
			id = disk.label.Store
		}
	}
	return id
}

// existingClusterID returns the cluster id that a datanode has stored on one of the disks, or "" if there is none.
func existingClusterID(disks []*Disk) string {
	for _, disk := range disks {
		if disk.cluster != "" {
			return disk.cluster
		}
	}
	return ""
}

// checkInitialDisks returns an error unless all folders can be used to create a store.
func (s *Set) checkInitialDisks() error {
	for _, disk := range s.all() {
		if err := s.checkInitialDisk(disk); err != nil {
			return s.explainUnusable(disk, err)
		}
	}
	return nil
}

// checkInitialDisk returns the reason why a new store cannot use a disk, or nil if there is none.
func (s *Set) checkInitialDisk(disk *Disk) error {
	if err := disk.Trouble(); err != nil {
		return err
	}
	// An empty folder may be a missing mount or a typing error, unless the operator has marked it as new.
	if disk.isBlankAndUnmarked() {
		if err := cmp.Or(disk.mountErr, s.checkNotMistyped(disk)); err != nil {
			return err
		}
	}

	nameConflict := disk.checkNames()
	unfinishedRestore := raftnode.CheckNotRestoring(filepath.Join(disk.Path, omDirName))
	return cmp.Or(disk.permissionErr, nameConflict, unfinishedRestore)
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
	if wouldBeOnSystemDisk && slices.ContainsFunc(s.usableFolders(), hasOwnDisk) {
		return errors.New("it does not exist, and would be on the system disk (create the folder if you want that)")
	}
	return nil
}

// findOM looks on the disks for an existing om directory, which a single-folder store or a restore leaves behind. It
// returns "" if all disks are blank. It fails if there are several such directories, or data without any.
func findOM(disks []*Disk) (string, error) {
	var dirs []string
	for _, d := range disks {
		if d.hasOMLog {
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

// initialBaseWriter writes the initial base of a journal, before any label says which disks hold the journal.
type initialBaseWriter struct{ Journal }

func (b initialBaseWriter) AddBasePart(index uint64, n int, part []byte, last bool) error {
	return b.set.addBasePart(b.ctx, index, n, part, last)
}

// beginJournal creates a journal on some of the disks, none of which may have one yet, and commits a state of the store
// that records where its copies are. The journal begins with the metadata in omDir, or empty if omDir is "".
func (s *Set) beginJournal(ctx context.Context, disks []*Disk, omDir string) error {
	s.journal = journal{finishedSizes: map[string]int64{}, tail: logName(1), upToDate: map[*Disk]bool{}}
	journalDisks := s.chooseJournalDisks(disks)
	s.consensus.state.Journal = idsOf(journalDisks)

	if omDir != "" {
		if err := s.importSnapshot(ctx, journalDisks, omDir); err != nil {
			return fmt.Errorf("take over the metadata in %s: %w", omDir, err)
		}
	}

	// The first log file exists only in memory so far. A commit begins by bringing all copies of the journal up to
	// date, so it also writes that file.
	firstState := s.consensus.draft()
	return s.commitOnWorkingDisks(ctx, firstState)
}

// importSnapshot writes a snapshot of the metadata in omDir to a new, empty journal on journalDisks. The snapshot
// becomes the journal's base, from which its log continues.
func (s *Set) importSnapshot(ctx context.Context, journalDisks []*Disk, omDir string) error {
	// The journal writes only to disks that are up to date. While it is empty, all of them are.
	for _, disk := range journalDisks {
		s.journal.upToDate[disk] = true
	}
	// The ordinary Journal writes only once the disks' labels say which disks hold it. No label records this new
	// journal yet, so use a writer that skips that step.
	baseWriter := initialBaseWriter{s.Journal(ctx)}
	if err := raftnode.MoveToJournal(ctx, omDir, baseWriter); err != nil {
		return err
	}

	// The log continues right after the snapshot, in a file that exists only in memory so far. Mark all disks as out of
	// date, so that the caller's commit, which first updates such disks, creates the file on each of them.
	s.journal.lastIndex = s.journal.base()
	s.journal.tail = logName(s.journal.lastIndex + 1)
	clear(s.journal.upToDate)
	return nil
}

// chooseJournalDisks returns the disks that get a copy of a new journal: those with the most free space.
func (s *Set) chooseJournalDisks(disks []*Disk) (chosen []*Disk) {
	count := min(len(disks), wantedCopies(len(s.consensus.state.Members), s.opts.Parity))
	remaining := slices.Clone(disks)
	for range count {
		best := mostFreeSpace(remaining)
		chosen = append(chosen, best)
		remaining = slices.DeleteFunc(remaining, func(disk *Disk) bool { return disk == best })
	}
	return chosen
}

// restoreJournal replaces the journal by the metadata in restoredDir, the directory of a stopped om. The old journal is
// kept under another name.
func (s *Set) restoreJournal(ctx context.Context, disks []*Disk, restoredDir string) error {
	restored, err := raftnode.Inspect(restoredDir)
	if err != nil {
		return err
	}
	ownCluster := s.consensus.state.Cluster // "" if no id has been recorded yet
	if restored.Cluster != ownCluster && ownCluster != "" {
		return ozerr.New(ozerr.InvalidArgument, "%s has the metadata of cluster %s, but the disks belong to %s",
			restoredDir, restored.Cluster, ownCluster)
	}
	if err := CheckNoNewerBackup(pathsOf(disks), restoredDir); err != nil {
		return err
	}

	savedName := fmt.Sprintf("%s.replaced-%d", journalDir, time.Now().UnixMilli())
	err = onAll(ctx, s.opts.timeouts, disks, func(disk *Disk) error {
		err := disk.root.Rename(journalDir, savedName)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // only some disks have a copy of the journal
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.beginJournal(ctx, disks, restoredDir)
}

// CheckNoNewerBackup guards against restoring the wrong backup. It returns an error if one of the store's folders has
// a newer backup of the metadata than the one from which restoredDir was restored.
func CheckNoNewerBackup(storeFolders []string, restoredDir string) error {
	backupDir, backup := newestBackup(storeFolders)
	if backupDir == "" {
		return nil
	}
	restoreLacksChanges := raftnode.OriginLacks(restoredDir, backup.Recovery, backup.Index)
	if !restoreLacksChanges {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "%s has a metadata backup of %s, with changes that %s lacks. Nothing was "+
		"changed. Restore that folder instead. To give those changes up, rename the folder",
		backupDir, backup.Time.UTC().Format(time.RFC3339), restoredDir)
}

// newestBackup returns the directory and the header of the newest intact metadata backup in the store's folders. The
// directory is "" if there is no such backup.
func newestBackup(storeFolders []string) (newestDir string, newest ombackup.Header) {
	for _, folder := range storeFolders {
		backupDir := filepath.Join(folder, firstDatanodeDir, "om-backup")
		_, backup, _, err := ombackup.Find(backupDir)
		if err != nil {
			continue // this folder has no backup that could be restored
		}
		// A recovery can set the log index back, so a backup from after a later recovery is newer whatever its index.
		order := cmp.Or(cmp.Compare(backup.Recovery, newest.Recovery), cmp.Compare(backup.Index, newest.Index))
		if order > 0 {
			newest = backup
			newestDir = backupDir
		}
	}
	return newestDir, newest
}

// DropOldOM deletes, in the background, the files in which om kept the metadata before the store grew to several disks.
// The journal has replaced those files. Call DropOldOM only after the server has started successfully.
func (s *Set) DropOldOM() {
	for _, d := range s.InUse() {
		if d.hasOMLog {
			d.enqueue(func() {
				// The next start repeats this cleanup only if "log" still exists, so it goes last.
				for _, name := range []string{"table", "snapshot", "backup", "om.id", "cluster", "log"} {
					_ = d.root.RemoveAll(filepath.Join(omDirName, name)) // the next start tries again
				}
			})
		}
	}
}
