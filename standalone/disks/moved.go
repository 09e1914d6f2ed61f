package disks

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// checkMoved keeps a copy of a store away from its original. A named folder that is not at its recorded path may be
// such a copy, so no recorded path is followed then, neither now nor at a later start. added has the recorded paths of
// the disks that are still missing, and the result has those that may be examined.
func (s *Set) checkMoved(ctx context.Context, labelled []*Disk, added []string) ([]string, error) {
	if err := s.checkUnmixed(ctx, labelled); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(labelled, func(d *Disk) bool { return s.earlierPath(d, s.auth.state) != "" })
	if i < 0 {
		return added, nil
	}
	unnamed, _ := s.otherDisksAt(ctx, added, func(string) bool { return true }) // unreadable disks count as lost
	displaced, _ := s.otherDisksAt(ctx, s.earlierPaths(labelled), s.isMissingFrom(labelled))
	unnamed = append(unnamed, displaced...)
	if len(unnamed) > 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s was at %s before, and its store also has disks that the "+
			"command line does not name: %s. Nothing was changed. If this is a copy of the store, copy those "+
			"folders too, and name their copies. If the store has moved, name all its disks",
			labelled[i].Path, s.earlierPath(labelled[i], s.auth.state), strings.Join(unnamed, " "))
	}
	s.auth.state = s.auth.state.clone()
	for i := range s.auth.state.Members {
		s.auth.state.Members[i].Added = false
	}
	return nil, ctx.Err()
}

// earlierPath returns where a state has recorded a named disk, or "" if the command line still has that path.
func (s *Set) earlierPath(d *Disk, recorded state) string {
	m := recorded.member(d.label.Disk)
	if m == nil || !slices.Contains(s.o.Paths, d.Path) || slices.Contains(s.o.Paths, m.Path) {
		return ""
	}
	return m.Path
}

// earlierPaths returns the former paths of the named disks. Every label has a say, because a copy that has run may have
// the newest label.
func (s *Set) earlierPaths(labelled []*Disk) (earlier []string) {
	for _, d := range labelled {
		for _, witness := range labelled {
			if path := s.earlierPath(d, witness.label.state); path != "" && !slices.Contains(earlier, path) {
				earlier = append(earlier, path)
			}
		}
	}
	return earlier
}

// isMissingFrom returns a test for the ids of the members that are not among the disks.
func (s *Set) isMissingFrom(disks []*Disk) func(id string) bool {
	return func(id string) bool {
		isThere := slices.ContainsFunc(disks, func(d *Disk) bool { return d.label.Disk == id })
		return s.auth.state.member(id) != nil && !isThere
	}
}

// checkUnmixed refuses a command line with folders of both a store and its copy. A missing member at the former path of
// another member shows no copy: the two disks have changed places.
func (s *Set) checkUnmixed(ctx context.Context, labelled []*Disk) error {
	hasStayed := slices.ContainsFunc(labelled, func(d *Disk) bool { return s.earlierPath(d, d.label.state) == "" })
	isMissing := s.isMissingFrom(labelled)
	isTwin := func(id string) bool { return !isMissing(id) }
	found, unreadable := s.otherDisksAt(ctx, s.earlierPaths(labelled), isTwin)
	twins := strings.Join(append(found, unreadable...), " ")
	if twins != "" && hasStayed {
		return ozerr.New(ozerr.InvalidRequest, "the command line mixes the folders of a store with those of its "+
			"copy. Nothing was changed. Name the folders of only one of the two. Only if the named folders replace "+
			"their counterparts for good, first unmount or rename %s", twins)
	}
	wasCopied := slices.ContainsFunc(labelled, func(d *Disk) bool { return d.isCopy })
	mayShareTablesDir := twins != "" || (wasCopied && s.o.TablesDir != s.auth.state.TablesDir)
	if mayShareTablesDir && s.hasTablesDir(ctx) {
		return ozerr.New(ozerr.InvalidRequest, "the folders are a copy of a store, which may also use %s. Nothing was "+
			"changed. Copy its content into one of the folders, and give the copy an empty --metadata-dir, or none. "+
			"If the store has moved for good, unmount or rename its old folders instead", s.o.TablesDir)
	}
	return nil
}

// otherDisksAt returns the paths that have a matching disk of this store, and are no second name of an examined folder.
// It also returns the paths whose label cannot be read, or that hang. It only reads.
func (s *Set) otherDisksAt(ctx context.Context, paths []string,
	matches func(id string) bool) (found, unreadable []string) {
	var folders []*Disk
	for _, path := range paths {
		folders = append(folders, Folder(path))
	}
	store, examined := s.auth.state.Store, s.answering()
	isOtherDisk := func(folder *Disk) (bool, error) {
		err, here := folder.read(), placeOf(folder.Path)
		return folder.label.Store == store && !slices.ContainsFunc(examined, func(d *Disk) bool {
			there := placeOf(d.Path)
			return there.device == here.device && there.inode == here.inode
		}), err
	}
	for _, o := range each(ctx, s.o.patience, false, folders, isOtherDisk) {
		if o.value && matches(o.label.Disk) {
			found = append(found, o.Path)
		} else if !o.value && o.err != nil {
			unreadable = append(unreadable, o.Path)
		}
	}
	slices.Sort(found)
	slices.Sort(unreadable)
	return found, unreadable
}

// hasTablesDir reports whether Options.TablesDir has metadata, or may have some once its disk is mounted or answers.
func (s *Set) hasTablesDir(ctx context.Context) bool {
	isMetadata := func(e os.DirEntry) bool { return e.Name() == oldOM || strings.HasPrefix(e.Name(), TablesPrefix) }
	checkUnused := func() error {
		entries, _ := os.ReadDir(s.o.TablesDir) // om cannot use an unreadable folder either
		if slices.ContainsFunc(entries, isMetadata) {
			return os.ErrExist
		}
		return CheckMounted(s.o.TablesDir, s.o.Fstab)
	}
	return s.o.TablesDir != "" && s.Do(ctx, Folder(s.o.TablesDir), checkUnused) != nil
}
