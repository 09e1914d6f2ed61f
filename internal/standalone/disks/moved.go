package disks

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// checkMoved keeps a copy of a store away from its original. A named folder that is not at its recorded path may be
// such a copy, so no recorded path is followed then, neither now nor at a later start. added has the recorded paths of
// the disks that are still missing, and the result has those that may be examined.
func (s *Set) checkMoved(ctx context.Context, labelled []*Disk, added []string) ([]string, error) {
	var moved, earlier, stayed []string
	for _, d := range labelled {
		switch m := s.auth.state.member(d.label.Disk); {
		case m == nil || !slices.Contains(s.o.Paths, d.Path):
		case slices.Contains(s.o.Paths, m.Path):
			stayed = append(stayed, d.Path)
		default:
			moved, earlier = append(moved, d.Path), append(earlier, m.Path)
		}
	}
	if len(moved) == 0 {
		return added, nil
	}
	if unnamed := s.otherDisksAt(ctx, added); len(unnamed) > 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "%s was at %s before, and its store also has disks that the "+
			"command line does not name: %s. Nothing was changed. If this is a copy of the store, copy those "+
			"folders too, and name their copies. If the store has moved, name all its disks",
			moved[0], earlier[0], strings.Join(unnamed, " "))
	}
	if s.hasTablesDir(ctx) {
		stayed = append(stayed, s.o.TablesDir)
	}
	if originals := s.otherDisksAt(ctx, earlier); len(originals) > 0 && len(stayed) > 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "the command line names copies of %[1]s, but also folders of the "+
			"original store: %[2]s. Nothing was changed. To try out a copy, copy all disks, and give it an empty "+
			"--metadata-dir or none. If the copies replace their originals, first unmount or rename %[1]s",
			strings.Join(originals, " "), strings.Join(stayed, " "))
	}
	s.auth.state = s.auth.state.clone()
	for i := range s.auth.state.Members {
		s.auth.state.Members[i].Added = false
	}
	return nil, ctx.Err()
}

// otherDisksAt returns the paths that have a disk of this store, and are no second name of an examined folder. It only
// reads, and skips a path that hangs.
func (s *Set) otherDisksAt(ctx context.Context, paths []string) (found []string) {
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
		if o.value {
			found = append(found, o.Path)
		}
	}
	slices.Sort(found)
	return found
}

// hasTablesDir reports whether Options.TablesDir has the tables that the labels name.
func (s *Set) hasTablesDir(ctx context.Context) bool {
	tables := s.auth.state.Tables
	return s.o.TablesDir != "" && tables != "" && s.Do(ctx, Folder(s.o.TablesDir), func() error {
		_, err := os.Stat(filepath.Join(s.o.TablesDir, tables))
		return err
	}) == nil
}
