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
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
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
	for _, disk := range s.usableFolders() {
		if errors.Is(disk.modeErr, securemode.ErrWasSecure) { // any other error is a matter of that one disk
			return disk.modeErr
		}
	}
	// If the folders were moved or copied, only the old paths in their labels show it. Act on that first, because the
	// following steps rewrite the labels.
	if err := s.recordMoveOrCopy(ctx); err != nil {
		return err
	}
	if err := s.createOrResume(ctx, disksWithLabel); err != nil {
		return err
	}

	// On several disks, om uses the shared journal instead of a log of its own. So a disk with such a log shows that
	// the store has just grown from a single folder, or from a restored backup.
	s.grown = slices.ContainsFunc(s.InUse(), func(disk *Disk) bool { return disk.hasOMLog })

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
			s.consensus = newConsensus(labelsOf(labelled)) // adopts the newest state in the labels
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
		// No folder has a label, so the store looks new. But it may be an old store of which only disks survive that
		// were added at run time. Nothing here records their paths, so search the machine's mount points for them.
		return s, nil, s.checkNoAddedDiskSurvives(ctx)
	}
	return s, labelled, nil
}

// labelledDisks returns the usable disks that have a label, the file that ties a disk to its store. It returns nil if
// the store does not exist yet.
func (s *Set) labelledDisks() []*Disk {
	labelled := slices.DeleteFunc(s.usableFolders(), func(disk *Disk) bool { return disk.label.Store == "" })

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
	for _, member := range s.consensus.state.Members {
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

// recordMoveOrCopy takes lasting precautions if the store's folders were moved or copied since the last run. Later runs
// could not notice that, because this run is about to overwrite the recorded paths with the new ones.
func (s *Set) recordMoveOrCopy(ctx context.Context) error {
	verdict := s.identity.decide()
	if verdict.isAtRecordedPaths() {
		return nil
	}

	// Even a store that seems to have moved may be a copy, whose recorded paths lead to the disks of its original. This
	// call edits the store's state, so the next commit makes the restriction permanent.
	s.stopOpeningRecordedPaths()
	if !verdict.isCopy() {
		return nil
	}

	// Mark the folders of a proven copy with a file that names the original. Later starts look for this file, for
	// example to keep the copy out of the original's --metadata-dir.
	disksWithData := slices.DeleteFunc(s.usableFolders(), (*Disk).blank)
	return onAll(ctx, s.opts.timeouts, disksWithData, func(disk *Disk) error {
		content := fmt.Appendln(nil, s.identity.originals)
		return atomicfile.ReplaceFile(filepath.Join(disk.Path, CopyFile), content, atomicfile.Sync)
	})
}

// stopOpeningRecordedPaths restricts future runs to the folders on the command line. Normally, the server also opens
// the recorded path of each disk that is flagged as Added. The edit becomes durable with the next commit of the state.
func (s *Set) stopOpeningRecordedPaths() {
	edited := s.consensus.state.clone()
	for i := range edited.Members {
		edited.Members[i].Added = false
	}
	s.consensus.state = edited
}

// IdentifyFolder finds out whether the single-folder store at path is a copy of a store that still exists, and if so,
// marks it with the CopyFile. The caller has locked the folder.
func IdentifyFolder(ctx context.Context, path string) error {
	folder := Folder(path)
	_ = folder.read() // the servers report unreadable files, and can restore some
	s := &Set{opts: Options{Paths: []string{path}, timeouts: defaultTimeouts()}, disks: []*Disk{folder}}
	s.identity = s.gatherIdentity(ctx, nil, nil) // such a store has no labels, and no further disks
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
		d := s.newDisk(path)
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
		if err == nil && d.hasMinIOData {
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

// usableFolders returns the folders that were examined successfully and are still usable.
func (s *Set) usableFolders() []*Disk {
	return slices.DeleteFunc(s.all(), func(d *Disk) bool { return d.Trouble() != nil })
}

// resume starts an existing store. labelled are the disks with a label, the file that ties a disk to its store.
func (s *Set) resume(ctx context.Context, labelled []*Disk) error {
	memberDisks, err := s.identifyMemberDisks(labelled)
	if err != nil {
		return err
	}
	// Check the quorum early, so that a start with too few disks does not touch any key file.
	if !s.consensus.couldCommitWith(idsOf(memberDisks)) {
		return s.withAdvice(errTooFew)
	}
	if err := s.distributeKeys(ctx, memberDisks); err != nil {
		return err
	}

	if s.isInCluster() {
		// The journal replicates om's metadata across the disks of a single server. A cluster uses Raft among its
		// machines instead, so there is no journal to open. Just record in the labels that the machine is part of the
		// cluster, which is safe to repeat at each start.
		err = s.finishJoiningCluster(ctx)
	} else {
		err = s.resumeJournal(ctx)
	}
	return s.withAdvice(err) // adds advice for the operator; nil stays nil
}

// identifyMemberDisks returns the disks whose labels show that they are members of the store, and gives them the ids
// from those labels. It fails if the disks belong to a cluster, but the server was started on its own.
func (s *Set) identifyMemberDisks(labelled []*Disk) (memberDisks []*Disk, err error) {
	lastRanInCluster := s.consensus.state.Role != nil
	if lastRanInCluster && !s.isInCluster() {
		return nil, errInCluster(labelled[0].Path)
	}

	for _, disk := range labelled {
		if err := s.checkLabel(disk.label); err != nil {
			continue // not a member; once the store runs, Set.admit lets the disk join or reports why not
		}
		s.consensus.state.distrustJournalIfRolledBack(disk.label) // the disk may have been restored from an old image
		disk.setID(disk.label.Disk)
		memberDisks = append(memberDisks, disk)
	}
	return memberDisks, nil
}

// distrustJournalIfRolledBack removes a disk from s.Journal, the list of disks with a complete journal, if the label
// found on the disk shows that an older image of it was put back.
func (s *state) distrustJournalIfRolledBack(found label) {
	// A state is written in two rounds. First, each disk in use notes the state's number, Generation, in its label as
	// Reserved. Only then does any disk get the state itself. Since s exists, all disks in s.Journal have completed the
	// first round. So a lower number cannot come from a crash, only from a rollback.
	if found.Reserved < s.Generation {
		isThisDisk := func(id string) bool { return id == found.Disk }
		s.Journal = slices.DeleteFunc(slices.Clone(s.Journal), isThisDisk)
	}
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

// resumeJournal opens the existing journal at startup, and commits the store's state.
func (s *Set) resumeJournal(ctx context.Context) error {
	if err := s.openJournal(ctx, s.working(s.consensus.state.Journal)); err != nil {
		return err
	}
	// Even without an edit, the update brings all copies of the journal in sync, and records which disks work.
	return s.updateState(ctx, nil)
}

// withAdvice extends a startup error with the list of missing disks and with advice on how to recover. It returns nil
// if err is nil.
func (s *Set) withAdvice(err error) error {
	if denied := s.explainPermission(err); denied != nil {
		return denied
	}
	presentPaths, missing := s.presentAndMissingDisks()
	missingText := s.formatMissingDisks(missing)
	recoverCommand := "ozone admin disk recover " + strings.Join(presentPaths, " ")

	switch {
	case errors.Is(err, errTooFew):
		return ozerr.New(ozerr.Unavailable, "%d of %d disks are missing, and they may have newer data than the "+
			"others: %s. Mount them, then start again. Only if they are lost for good, run: %s",
			len(missing), len(s.consensus.state.Members), missingText, recoverCommand)
	case errors.Is(err, ErrFull):
		return ozerr.New(ozerr.DiskFull, "%v. Free space on the full ones among %s, then start again",
			err, strings.Join(presentPaths, " "))
	case errors.Is(err, errNoJournal), errors.Is(err, errDamaged):
		return ozerr.New(ozerr.Unavailable, "%v. Missing disks: %s. Mount them or free space, then start again. "+
			"Only if the metadata is lost for good, restore a backup: ozone admin om restore "+
			"FOLDER/datanode-1/om-backup --to /tmp/restored; %s --metadata /tmp/restored",
			err, cmp.Or(missingText, "none"), recoverCommand)
	}
	return err
}

// presentAndMissingDisks returns the paths of the member disks that work, and the records of the other member disks.
func (s *Set) presentAndMissingDisks() (presentPaths []string, missing []Member) {
	for _, member := range s.consensus.state.Members {
		if disk := s.workingDisk(member.ID); disk != nil {
			presentPaths = append(presentPaths, disk.Path)
		} else {
			missing = append(missing, member)
		}
	}
	return presentPaths, missing
}

// formatMissingDisks returns the part of an error message that says which disks are missing, and why. If any disk is
// merely read-only, a final clause says how to get its data back.
func (s *Set) formatMissingDisks(missing []Member) string {
	var clauses []string
	for _, member := range missing {
		clauses = append(clauses, fmt.Sprintf("%s (%v)", member.Path, s.whyMissing(member)))
	}
	if len(s.FoundReadOnly()) > 0 {
		clauses = append(clauses, "of which the read-only ones still have their data: "+
			"repair their file systems, or copy their folders to other disks")
	}
	return strings.Join(clauses, ", ")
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
