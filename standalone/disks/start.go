package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
)

// Open starts the store in the folders of opts.Paths. Depending on their contents, it resumes an existing store,
// converts a single-folder store, or creates a new store. Call Run afterwards.
//
// Open continues without disks that fail or hang, if that is safe. Otherwise the error tells the operator what to do.
// The error wraps dirlock.ErrInUse if another process uses a folder.
func Open(ctx context.Context, opts Options) (*Set, error) {
	s, disksWithLabel, err := examineAll(ctx, opts) // returns a Set even after an error
	if err != nil {
		return nil, s.abortOpen(err)
	}
	if err := s.startStore(ctx, disksWithLabel); err != nil {
		return nil, s.abortOpen(err)
	}

	// The journal may be short of copies if disks are missing. The store can run all the same, and Run tries again.
	const noLeavingDisk = ""
	if err := s.addCopies(ctx, noLeavingDisk); err != nil {
		opts.Log.Error().Err(err).Msg("could not copy the metadata, will retry")
	}
	if paths := sharingAFileSystem(s.InUse()); len(paths) > 0 {
		opts.Log.Warn().Strs("folders", paths).
			Msg("these folders share a file system, so one failed disk can lose data; put each on a disk of its own")
	}
	return s, nil
}

// startStore creates or resumes the store, once Open has read its folders. disksWithLabel are the disks that an earlier
// run has labelled as part of a store.
func (s *Set) startStore(ctx context.Context, disksWithLabel []*Disk) error {
	if err := s.recordMoveOrCopy(ctx); err != nil {
		return err
	}
	if err := s.createOrResume(ctx, disksWithLabel); err != nil {
		return err
	}

	// On several disks, om uses the shared journal instead of a log of its own. So a disk with such a log shows that
	// the store has just grown from a single folder, or from a restored backup.
	s.grown = slices.ContainsFunc(s.InUse(), func(disk *Disk) bool { return disk.hasOM })

	return s.reconcileDisks(ctx) // admits new disks, such as replacements
}

// abortOpen closes the Set after Open has failed with cause, and returns the error for the operator.
func (s *Set) abortOpen(cause error) error {
	if errors.Is(cause, dirlock.ErrInUse) {
		// If two paths lead to the same folder, this process holds the lock itself. Report that mistake instead.
		if err := s.checkDistinct(); err != nil {
			cause = err
		}
	}
	return errors.Join(cause, s.Close())
}

func (s *Set) createOrResume(ctx context.Context, labelled []*Disk) error {
	switch {
	case s.opts.Role != nil:
		return s.openInCluster(ctx, labelled)
	case len(labelled) == 0:
		return s.create(ctx)
	}
	return s.resume(ctx, labelled)
}

// examineAll creates a Set and reads its folders. It returns an error if the folders do not form one store. labelled
// are the disks with a label, the file that ties a disk to its store. There are none if the store is new. The caller
// must close the Set even after an error.
func examineAll(ctx context.Context, opts Options) (s *Set, labelled []*Disk, err error) {
	opts.timeouts = cmp.Or(opts.timeouts, defaultTimeouts())
	s = &Set{opts: opts}

	// Begin with the folders on the command line. Their labels may list further disks, which were added at run time.
	// Those are examined in the next round, and may list yet more.
	toExamine := opts.Paths
	for len(toExamine) > 0 {
		if err := s.examinePaths(ctx, toExamine); err != nil {
			return s, nil, err
		}
		labelled = s.labelledDisks()
		var addedPaths []string
		if len(labelled) > 0 {
			s.authority = newAuthority(labelsOf(labelled)) // adopts the newest state in the labels
			addedPaths = s.unexaminedAddedPaths(labelled)
		}

		// Find out whether the folders belong together, and whether they were moved or copied.
		s.identity = s.gatherIdentity(ctx, labelled, addedPaths)
		verdict := s.identity.decide()
		if err := cmp.Or(ctx.Err(), verdict.err()); err != nil {
			return s, nil, err
		}
		if !verdict.isAtRecordedPaths() {
			break // this may be a copy of a store, and addedPaths would then lead to the disks of the original
		}
		toExamine = addedPaths
	}

	if len(labelled) == 0 {
		// The store looks new. But it may be an old store of which only added disks survive, so search for those.
		return s, nil, s.checkNoneAdded(ctx)
	}
	return s, labelled, nil
}

// labelledDisks returns the usable disks that have a label, the file that ties a disk to its store. It returns nil if
// the store does not exist yet.
func (s *Set) labelledDisks() []*Disk {
	labelled := slices.DeleteFunc(s.answering(), func(disk *Disk) bool { return disk.label.Store == "" })

	// An interrupted creation can leave preliminary labels, of generation 0. Those alone do not make a store.
	hasCompleteLabel := func(disk *Disk) bool { return disk.label.Generation > 0 }
	if !slices.ContainsFunc(labelled, hasCompleteLabel) {
		return nil
	}
	return labelled
}

func labelsOf(disks []*Disk) (labels []label) {
	for _, disk := range disks {
		labels = append(labels, disk.label)
	}
	return labels
}

// unexaminedAddedPaths returns the paths at which a start still has to look for disks from "ozone admin disk add". Such
// disks are not on the command line, so only the store's state has their paths. found are the disks found so far.
func (s *Set) unexaminedAddedPaths(found []*Disk) (paths []string) {
	for _, member := range s.authority.state.Members {
		isFound := slices.ContainsFunc(found, func(disk *Disk) bool { return disk.label.Disk == member.ID })
		if !member.Added || isFound {
			continue
		}
		isExamined := s.diskAt(member.Path) != nil
		if !isExamined && !slices.Contains(paths, member.Path) {
			paths = append(paths, member.Path)
		}
	}
	return paths
}

// recordMoveOrCopy takes lasting precautions if the store's folders were moved or copied since the last run. Only this
// start can notice that, because it is about to overwrite the recorded paths with the new ones.
func (s *Set) recordMoveOrCopy(ctx context.Context) error {
	verdict := s.identity.decide()
	if verdict.isAtRecordedPaths() {
		return nil
	}

	// The flag Added tells a start to open a disk at its recorded path, although the command line does not name it.
	// That path may now lead to a disk of the original store, so clear the flag. The next commit saves this edit.
	edited := s.authority.state.clone()
	for i := range edited.Members {
		edited.Members[i].Added = false
	}
	s.authority.state = edited
	if !verdict.isCopy() {
		return nil
	}

	// Mark the folders of a copy with a file that has the paths of the original.
	disksWithData := slices.DeleteFunc(s.answering(), (*Disk).blank)
	return onAll(ctx, s.opts.timeouts, disksWithData, func(disk *Disk) error {
		content := fmt.Appendln(nil, s.identity.originals)
		return atomicfile.ReplaceFile(filepath.Join(disk.Path, CopyFile), content, atomicfile.Sync)
	})
}

// IdentifyFolder decides about a store in one folder, which the caller has locked. A copy gets the CopyFile.
func IdentifyFolder(ctx context.Context, path string) error {
	folder := Folder(path)
	_ = folder.read() // the servers report unreadable files, and can restore some
	s := &Set{opts: Options{Paths: []string{path}, timeouts: defaultTimeouts()}, disks: []*Disk{folder}}
	s.identity = s.gatherIdentity(ctx, nil, nil)
	return cmp.Or(ctx.Err(), s.recordMoveOrCopy(ctx))
}

// examinePaths adds a Disk for each path, and examines them all at once. It returns only the errors that must stop the
// whole start. Any other error stays in its Disk.
func (s *Set) examinePaths(ctx context.Context, paths []string) error {
	var added []*Disk
	for _, path := range paths {
		if s.diskAt(path) != nil {
			return ozerr.New(ozerr.InvalidArgument, "%s is named twice", path)
		}
		d := &Disk{Path: path, fs: s.opts.Files, pause: shortestPause}
		added = append(added, d)
		s.register(d)
	}
	slow := time.AfterFunc(noticeable, func() {
		for _, d := range added {
			if errors.Is(d.Trouble(), errNoAnswer) {
				s.opts.Log.Warn().Str("folder", d.Path).Msgf("waiting up to %s for a disk", s.opts.timeouts.long)
			}
		}
	})
	defer slow.Stop()
	_ = onAll(ctx, s.opts.timeouts, added, func(d *Disk) error { return d.examine(&s.opts) }) // each keeps its error
	for _, d := range added {
		err := d.Trouble()
		if errors.Is(err, dirlock.ErrInUse) || errors.Is(err, dataformat.ErrOlder) {
			return err
		}
		if err == nil && d.minIO {
			return ozerr.New(ozerr.InvalidArgument, "%s: %v", d.Path, errMinIO)
		}
	}
	return ctx.Err()
}

// checkDistinct returns an error if two paths lead to the same folder.
func (s *Set) checkDistinct() error {
	paths := map[folderStat]string{}
	for _, d := range s.all() {
		d.mu.Lock()
		folder := folderStat{device: d.stat.device, inode: d.stat.inode}
		d.mu.Unlock()
		if other := paths[folder]; other != "" && folder.inode != 0 { // all missing folders have inode 0
			return ozerr.New(ozerr.InvalidArgument, "%s and %s are the same folder", other, d.Path)
		}
		paths[folder] = d.Path
	}
	return nil
}

// answering returns the folders that were examined successfully and are still usable.
func (s *Set) answering() []*Disk {
	return slices.DeleteFunc(s.all(), func(d *Disk) bool { return d.Trouble() != nil })
}

// resume starts an existing store. labelled are the disks with a label, the file that ties a disk to its store.
func (s *Set) resume(ctx context.Context, labelled []*Disk) error {
	memberDisks, err := s.recognise(labelled)
	if err != nil {
		return err
	}
	// Check the quorum early, so that a start with too few disks does not touch any key file.
	if !s.authority.couldCommitWith(idsOf(memberDisks)) {
		return s.explain(errTooFew)
	}
	if err := s.distributeKeys(ctx, memberDisks); err != nil {
		return err
	}

	if s.isInCluster() {
		// A machine of a cluster has no journal to open. This call commits its role, and is safe to repeat at each
		// start.
		err = s.finishJoiningCluster(ctx)
	} else {
		err = s.resumeJournal(ctx)
	}
	return s.explain(err) // adds advice for the operator; nil stays nil
}

// recognise returns the disks whose labels show that they are members of the store, and gives them the ids from those
// labels. If a disk has missed the latest update of the store's state, its copy of the journal stops counting.
func (s *Set) recognise(labelled []*Disk) (memberDisks []*Disk, err error) {
	newest := &s.authority.state
	lastRanInCluster := newest.Role != nil
	if lastRanInCluster && !s.isInCluster() {
		return nil, errInCluster(labelled[0].Path)
	}

	for _, disk := range labelled {
		if err := s.checkLabel(disk.label); err != nil {
			continue // not a member; once the store runs, Set.admit lets the disk join or reports why not
		}
		id := disk.label.Disk

		// An update first reserves its generation number on the disks. If a disk is listed as holding the journal but
		// lacks that reservation, an older image of the disk was put back, and its journal is outdated.
		if missedUpdate := disk.label.Reserved < newest.Generation; missedUpdate {
			isThisDisk := func(other string) bool { return other == id }
			newest.Journal = slices.DeleteFunc(slices.Clone(newest.Journal), isThisDisk)
		}
		disk.setID(id)
		memberDisks = append(memberDisks, disk)
	}
	return memberDisks, nil
}

// distributeKeys writes the right keys to the disks. A disk on which that fails is taken out of use.
func (s *Set) distributeKeys(ctx context.Context, disks []*Disk) error {
	if err := s.chooseKeys(disks); err != nil {
		return err
	}
	_ = onAll(ctx, s.opts.timeouts, disks, func(d *Disk) error { // d.Fail records the errors
		err := s.writeKeyFiles(d)
		if err != nil {
			d.Fail(err)
		}
		return err
	})
	return ctx.Err()
}

func (s *Set) resumeJournal(ctx context.Context) error {
	if err := s.openJournal(ctx, s.working(s.authority.state.Journal)); err != nil {
		return err
	}
	return s.change(ctx, nil)
}

// explain extends a startup error with the list of missing disks and with advice on how to recover.
func (s *Set) explain(err error) error {
	if denied := s.explainPermission(err); denied != nil {
		return denied
	}
	var present, descriptions []string
	for _, m := range s.authority.state.Members {
		if found := s.working([]string{m.ID}); len(found) > 0 {
			present = append(present, found[0].Path)
		} else {
			descriptions = append(descriptions, fmt.Sprintf("%s (%v)", m.Path, s.whyMissing(m)))
		}
	}
	missingCount := len(descriptions)
	recoverCommand := "ozone admin disk recover " + strings.Join(present, " ")
	if len(s.FoundReadOnly()) > 0 {
		descriptions = append(descriptions, "of which the read-only ones still have their data: "+
			"repair their file systems, or copy their folders to other disks")
	}
	switch {
	case errors.Is(err, errTooFew):
		return ozerr.New(ozerr.Unavailable, "%d of %d disks are missing, and they may have newer data than the "+
			"others: %s. Mount them, then start again. Only if they are lost for good, run: %s",
			missingCount, len(s.authority.state.Members), strings.Join(descriptions, ", "), recoverCommand)
	case errors.Is(err, ErrFull):
		return ozerr.New(ozerr.DiskFull, "%v. Free space on the full ones among %s, then start again",
			err, strings.Join(present, " "))
	case errors.Is(err, errNoJournal), errors.Is(err, errDamaged):
		return ozerr.New(ozerr.Unavailable, "%v. Missing disks: %s. Mount them or free space, then start again. "+
			"Only if the metadata is lost for good, restore a backup: ozone admin om restore "+
			"FOLDER/datanode-1/om-backup --to /tmp/restored; %s --metadata /tmp/restored",
			err, cmp.Or(strings.Join(descriptions, ", "), "none"), recoverCommand)
	}
	return err
}

// explainPermission advises a chown if a start has failed for lack of permission. It looks at err, the error of the
// start, and at the error of each disk. It returns nil if err is nil, or if no permission was denied.
func (s *Set) explainPermission(err error) error {
	causes := []error{err}
	folders := []string{}
	for _, d := range s.all() {
		causes = append(causes, d.Trouble())
		folders = append(folders, d.Path)
	}
	denied := slices.IndexFunc(causes, func(cause error) bool { return errors.Is(cause, fs.ErrPermission) })
	if err == nil || denied < 0 {
		return nil
	}
	return ozerr.New(ozerr.Unavailable, "%v. The server may have run as another user before. Give the files to its "+
		"present user, then start again: chown -R %d:%d %s",
		causes[denied], os.Geteuid(), os.Getegid(), strings.Join(folders, " "))
}

// Recover lets a stopped store continue with only the disks in opts.Paths, although its absent disks may have newer
// data. It gives up the absent disks, and returns their paths. They are used again if they come back, unless they have
// run as a separate store.
//
// If metadataDir is not "", it is the directory of a stopped om, whose state replaces the store's journal.
func Recover(ctx context.Context, opts Options, metadataDir string) (givenUpPaths []string, err error) {
	s, labelled, err := examineAll(ctx, opts)
	defer func() { err = errors.Join(err, s.Close()) }() // s is valid even after an error
	if err != nil {
		return nil, err
	}
	present, err := s.recognise(labelled)
	if err != nil {
		return nil, err
	}
	if len(present) == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "none of the folders is a disk of a store on several disks")
	}
	if err := s.checkAllKnown(present); err != nil { // a mistyped path must not cost a working disk
		return nil, err
	}

	// Prepare the disks as a normal start does: keep a copied store away from its original, and update the key files.
	if err := s.recordMoveOrCopy(ctx); err != nil {
		return nil, err
	}
	if err := s.distributeKeys(ctx, present); err != nil {
		return nil, err
	}

	recovered := s.authority.state.clone()
	givenUpPaths = recovered.giveUpAllExcept(idsOf(present))
	recovered.beginNewHistory()
	s.authority.state = recovered

	// Either call also writes the new state to the disks.
	if metadataDir == "" {
		return givenUpPaths, s.explain(s.resumeJournal(ctx))
	}
	return givenUpPaths, s.restoreJournal(ctx, present, metadataDir)
}

// giveUpAllExcept marks exactly those member disks as lost that are not in presentIDs, and returns their paths. A lost
// disk no longer counts towards the quorum.
func (s *state) giveUpAllExcept(presentIDs []string) (lostPaths []string) {
	for i := range s.Members {
		member := &s.Members[i]
		if slices.Contains(presentIDs, member.ID) {
			member.Lost = nil
			continue
		}
		lostPaths = append(lostPaths, member.Path)

		// The mark is the version of the state at which the disk was first given up. If the disk comes back with a
		// higher version, it has run as a separate store.
		if member.Lost == nil {
			member.Lost = new(s.version)
		}
	}
	return lostPaths
}

// beginNewHistory turns s into the first state after a recovery, which outranks any state on the disks that were lost.
func (s *state) beginNewHistory() {
	// States are ordered first by the time of their last recovery, so it must increase even if the clock has gone back.
	s.Recovery = max(s.Recovery+1, uint64(time.Now().UnixMicro()))
	// An unfinished change of membership no longer needs the consent of the disks from before that change.
	s.Before = nil
	// Forget the folder with om's tables, so that om rebuilds them from the journal.
	s.Tables = ""
}

// checkAllKnown guards a recovery against a mistyped folder name. A recovery gives up every disk that it does not find,
// so the mistake would cost a working disk. Each named folder must therefore hold one of the found disks, or be the
// recorded path of a member.
func (s *Set) checkAllKnown(found []*Disk) error {
	known := map[string]bool{}
	for _, d := range found {
		known[d.Path] = true
	}
	for _, m := range s.authority.state.Members {
		known[m.Path] = true
	}
	for _, path := range s.opts.Paths {
		if !known[path] {
			return ozerr.New(ozerr.InvalidArgument, "%s is not a disk of this store. Nothing was changed. "+
				"Correct that name, or leave it out; a name with spaces needs quotes", path)
		}
	}
	return nil
}
