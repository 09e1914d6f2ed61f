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

// Open examines the folders, and then starts the store in them, converts a single-folder store, or creates a new store.
// If it is safe to do so, Open continues without disks that fail or hang. Otherwise the error tells the operator what
// to do. The error wraps dirlock.ErrInUse if another process uses a folder. Call Run afterwards.
func Open(ctx context.Context, o Options) (*Set, error) {
	s, labelled, err := examineAll(ctx, o)
	if err == nil {
		err = s.recordMoveOrCopy(ctx)
	}
	if err == nil {
		err = s.createOrResume(ctx, labelled)
	}
	if err == nil {
		// The directory of an om is left only if the store had a single folder until now, or was restored.
		s.grown = slices.ContainsFunc(s.InUse(), func(d *Disk) bool { return d.hasOM })
		err = s.tend(ctx)
	}
	if errors.Is(err, dirlock.ErrInUse) { // this process may hold the lock itself, under a second name of the folder
		err = cmp.Or(s.checkDistinct(), err)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.addCopies(ctx, ""); err != nil {
		o.Log.Error().Err(err).Msg("could not copy the metadata, will retry")
	}
	if paths := sharingAFileSystem(s.InUse()); len(paths) > 0 {
		o.Log.Warn().Strs("folders", paths).
			Msg("these folders share a file system, so one failed disk can lose data; put each on a disk of its own")
	}
	return s, nil
}

func (s *Set) createOrResume(ctx context.Context, labelled []*Disk) error {
	switch {
	case s.o.Role != nil:
		return s.openInCluster(ctx, labelled)
	case len(labelled) == 0:
		return s.create(ctx)
	}
	return s.resume(ctx, labelled)
}

// examineAll examines the folders, and returns an error if they do not form one store. labelled are the disks with a
// label, if the store has any. Labels can name added disks, which are examined in a further round. The caller must
// close the Set even after an error.
func examineAll(ctx context.Context, o Options) (s *Set, labelled []*Disk, err error) {
	o.patience = cmp.Or(o.patience, defaultPatience())
	s = &Set{o: o}
	for paths := o.Paths; len(paths) > 0; {
		if err := s.examinePaths(ctx, paths); err != nil {
			return s, nil, err
		}
		labelled, paths = s.readLabels()
		s.identity = s.gatherIdentity(ctx, labelled, paths)
		row := s.identity.decide()
		if err := cmp.Or(ctx.Err(), row.err()); err != nil {
			return s, nil, err
		}
		if row.name != rowSame { // the store is not at its recorded paths
			break // the store may be a copy, whose recorded paths lead to the disks of its original
		}
	}
	if len(labelled) == 0 {
		return s, nil, s.checkNoneAdded(ctx)
	}
	return s, labelled, nil
}

// readLabels sets s.auth to the newest state in the labels. labelled are the disks with a label, or nil if no label has
// a state yet. added are the paths that remain to be examined: those of disks which "ozone admin disk add" has added,
// and which the command line does not name.
func (s *Set) readLabels() (labelled []*Disk, added []string) {
	labelled = slices.DeleteFunc(s.answering(), func(d *Disk) bool { return d.label.Store == "" })
	if !slices.ContainsFunc(labelled, func(d *Disk) bool { return d.label.Generation > 0 }) {
		return nil, nil
	}
	var labels []label
	for _, d := range labelled {
		labels = append(labels, d.label)
	}
	s.auth = newAuthority(labels)
	for _, m := range s.auth.state.Members {
		isMissing := m.Added && !slices.ContainsFunc(labels, func(l label) bool { return l.Disk == m.ID })
		isNewPath := s.at(m.Path) == nil && !slices.Contains(added, m.Path)
		if isMissing && isNewPath {
			added = append(added, m.Path)
		}
	}
	return labelled, added
}

// recordMoveOrCopy records that the store has moved or is a copy, because later starts no longer know the former paths.
// Such a store stops looking for added disks, which may be those of its original. A copy also gets the CopyFile.
func (s *Set) recordMoveOrCopy(ctx context.Context) error {
	decision := s.identity.decide()
	if decision.name != rowSame {
		s.auth.state = s.auth.state.clone()
		for i := range s.auth.state.Members {
			s.auth.state.Members[i].Added = false
		}
	}
	if decision.name != rowCopy {
		return nil
	}
	nonBlank := slices.DeleteFunc(s.answering(), (*Disk).blank)
	return onAll(ctx, s.o.patience, nonBlank, func(d *Disk) error {
		content := fmt.Appendln(nil, s.identity.originals)
		return atomicfile.ReplaceFile(filepath.Join(d.Path, CopyFile), content, atomicfile.Sync)
	})
}

// IdentifyFolder decides about a store in one folder, which the caller has locked. A copy gets the CopyFile.
func IdentifyFolder(ctx context.Context, path string) error {
	folder := Folder(path)
	_ = folder.read() // the servers report unreadable files, and can restore some
	s := &Set{o: Options{Paths: []string{path}, patience: defaultPatience()}, disks: []*Disk{folder}}
	s.identity = s.gatherIdentity(ctx, nil, nil)
	return cmp.Or(ctx.Err(), s.recordMoveOrCopy(ctx))
}

// examinePaths adds a Disk for each path, and examines them all at once. It returns only the errors that must stop the
// whole start. Any other error stays in its Disk.
func (s *Set) examinePaths(ctx context.Context, paths []string) error {
	var added []*Disk
	for _, path := range paths {
		if s.at(path) != nil {
			return ozerr.New(ozerr.InvalidArgument, "%s is named twice", path)
		}
		d := &Disk{Path: path, fs: s.o.Files, pause: shortestPause}
		added = append(added, d)
		s.register(d)
	}
	slow := time.AfterFunc(noticeable, func() {
		for _, d := range added {
			if errors.Is(d.Trouble(), errNoAnswer) {
				s.o.Log.Warn().Str("folder", d.Path).Msgf("waiting up to %s for a disk", s.o.patience.limit)
			}
		}
	})
	defer slow.Stop()
	_ = onAll(ctx, s.o.patience, added, func(d *Disk) error { return d.examine(&s.o) }) // each keeps its error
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

// resume starts a store that has labels.
func (s *Set) resume(ctx context.Context, labelled []*Disk) error {
	members, err := s.recognise(labelled)
	if err != nil {
		return err
	}
	next := s.auth.draft()
	next.InUse = idsOf(members)
	if !s.auth.wouldAccept(next) { // refuse before any key is written
		return s.explain(errTooFew)
	}
	if err := s.distributeKeys(ctx, members); err != nil {
		return err
	}
	if s.o.Role != nil { // a machine of a cluster needs no journal
		return s.explain(s.finishJoiningCluster(ctx))
	}
	return s.explain(s.resumeJournal(ctx))
}

// recognise returns the disks that belong to the store, and gives them their ids. It also removes outdated copies of
// the journal from s.auth.state.
func (s *Set) recognise(labelled []*Disk) (members []*Disk, err error) {
	current := &s.auth.state
	// The labels are those of a cluster's machine, but the command line is that of a single server.
	if current.Role != nil && s.o.Role == nil {
		return nil, errInCluster(labelled[0].Path)
	}
	for _, d := range labelled {
		if s.checkLabel(d.label) != nil {
			continue
		}
		if d.label.Reserved < current.Generation { // an older copy of the disk was put back, so its journal is outdated
			current.Journal = slices.DeleteFunc(slices.Clone(current.Journal),
				func(id string) bool { return id == d.label.Disk })
		}
		d.setID(d.label.Disk)
		members = append(members, d)
	}
	return members, nil
}

// distributeKeys writes the right keys to the disks. A disk on which that fails is taken out of use.
func (s *Set) distributeKeys(ctx context.Context, disks []*Disk) error {
	if err := s.chooseKeys(disks); err != nil {
		return err
	}
	_ = onAll(ctx, s.o.patience, disks, func(d *Disk) error { // d.Fail records the errors
		err := s.writeKeyFiles(d)
		if err != nil {
			d.Fail(err)
		}
		return err
	})
	return ctx.Err()
}

func (s *Set) resumeJournal(ctx context.Context) error {
	if err := s.openJournal(ctx, s.working(s.auth.state.Journal)); err != nil {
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
	for _, m := range s.auth.state.Members {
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
			missingCount, len(s.auth.state.Members), strings.Join(descriptions, ", "), recoverCommand)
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

// Recover lets a stopped store continue with the disks in o.Paths, although the others may have newer data. It returns
// the paths of the disks that it has given up. Those disks are used again if they return, unless they have run as a
// separate store. If metadata is not "", it is the directory of a stopped om, whose state replaces the journal.
func Recover(ctx context.Context, o Options, metadata string) (lost []string, err error) {
	s, labelled, err := examineAll(ctx, o)
	defer func() { err = errors.Join(err, s.Close()) }()
	if err != nil {
		return nil, err
	}
	members, err := s.recognise(labelled)
	if err != nil {
		return nil, err
	} else if len(members) == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "none of the folders is a disk of a store on several disks")
	}
	if err := s.checkAllKnown(members); err != nil {
		return nil, err
	}
	if err := s.recordMoveOrCopy(ctx); err != nil {
		return nil, err
	}
	if err := s.distributeKeys(ctx, members); err != nil {
		return nil, err
	}
	next := s.auth.state.clone()
	// Absent disks lose their vote. Lost keeps the present version, so that a disk which returns with a later label is
	// known to have run as a separate store.
	for i, m := range next.Members {
		if slices.Contains(idsOf(members), m.ID) {
			next.Members[i].Lost = nil
			continue
		}
		lost = append(lost, m.Path)
		if m.Lost == nil {
			next.Members[i].Lost = new(next.version)
		}
	}
	// The new history must be later than the old one, even if the clock has gone back.
	next.Recovery = max(next.Recovery+1, uint64(time.Now().UnixMicro()))
	next.Before = nil // the old voters of an unfinished change are no longer asked
	next.Tables = ""  // om builds its tables from the journal again
	s.auth.state = next
	if metadata == "" {
		return lost, s.explain(s.resumeJournal(ctx))
	}
	return lost, s.restoreJournal(ctx, members, metadata)
}

// checkAllKnown guards a recovery against a mistyped folder name. A recovery gives up every disk that it does not find,
// so the mistake would cost a working disk. Each named folder must therefore hold one of the found disks, or be the
// recorded path of a member.
func (s *Set) checkAllKnown(found []*Disk) error {
	known := map[string]bool{}
	for _, d := range found {
		known[d.Path] = true
	}
	for _, m := range s.auth.state.Members {
		known[m.Path] = true
	}
	for _, path := range s.o.Paths {
		if !known[path] {
			return ozerr.New(ozerr.InvalidArgument, "%s is not a disk of this store. Nothing was changed. "+
				"Correct that name, or leave it out; a name with spaces needs quotes", path)
		}
	}
	return nil
}
