package disks

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// findNearby returns the folders with a store that the operator may have meant instead of the blank folders of s: the
// folders up to two levels above and below them, and Options.DefaultFolders. Folders beside them usually belong to
// somebody else. As in checkNoneAdded, what is found is never used, and a path that hangs is skipped.
func (s *Set) findNearby(ctx context.Context) (found []string) {
	var locations []*Disk
	for _, path := range slices.Concat(s.o.Paths, s.o.DefaultFolders) {
		locations = append(locations, Folder(path))
	}
	for _, o := range each(ctx, s.o.patience, unhurried, locations, s.storesAround) {
		found = append(found, o.value...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// storesAround is an operation that searches one location for findNearby.
func (s *Set) storesAround(location *Disk) ([]string, error) {
	dirs := []string{location.Path}
	if slices.Contains(s.o.Paths, location.Path) {
		parent := filepath.Dir(location.Path)
		dirs = append(foldersBelow(location.Path, 2), parent, filepath.Dir(parent))
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return !hasStore(dir) }), nil
}

// foldersBelow returns the entries of dir, which need not exist, down to a depth. It does not look into a store.
func foldersBelow(dir string, depth int) (all []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		all = append(all, path)
		if depth > 1 && !hasStore(path) {
			all = append(all, foldersBelow(path, depth-1)...)
		}
	}
	return all
}

func hasStore(dir string) bool {
	d := Folder(dir)
	_ = d.read() // a store that this user cannot read could not grow here either
	return !d.blank()
}

// checkNoneNearby refuses to create an empty store if the command line seems to have missed an existing one.
func (s *Set) checkNoneNearby(ctx context.Context) error {
	found := s.findNearby(ctx)
	if len(found) == 0 {
		return cmp.Or(ctx.Err(), s.checkNotForgotten())
	}
	return ozerr.New(ozerr.InvalidRequest, "there is a store in %s, but the command line names only folders without "+
		"one. Nothing was changed. To keep its objects, name exactly its folders. To begin an empty store beside it, "+
		"create an empty file %q in %s", strings.Join(found, " "), NewFile, s.o.Paths[0])
}

// CheckNoneNearby returns an error if there is a store up to two levels above or below a folder that has none, or if
// the folder is not among the former ones, see Options.FormerFolders.
func CheckNoneNearby(ctx context.Context, dir string, former []string) error {
	s := &Set{o: Options{Paths: []string{dir}, FormerFolders: former, patience: defaultPatience()}}
	return s.checkNoneNearby(ctx)
}

// forgottenFolders returns Options.FormerFolders if the command line names none of them. It does not look into them,
// because their disks may not be mounted.
func (s *Set) forgottenFolders() []string {
	if slices.ContainsFunc(s.o.FormerFolders, func(dir string) bool { return slices.Contains(s.o.Paths, dir) }) {
		return nil
	}
	return s.o.FormerFolders
}

// checkNotForgotten refuses to create an empty store if the service has run on other folders.
func (s *Set) checkNotForgotten() error {
	former := s.forgottenFolders()
	if len(former) == 0 {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "this service has run on %s, but its settings now name only folders "+
		"without a store. Nothing was changed. Correct MINIO_VOLUMES, and check the other settings too. To begin an "+
		"empty store, create an empty file %q in %s", strings.Join(former, " "), NewFile, s.o.Paths[0])
}
