package disks

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/formerfolders"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// findNearby returns the folders of existing stores that the operator may have meant instead of the empty folders on
// the command line. It searches around those folders, and in the default locations. Paths that hang are skipped.
//
// The result is only for error messages. Such a store must not be opened, because it may be a backup copy or somebody
// else's.
func (s *Set) findNearby(ctx context.Context) (found []string) {
	locations := slices.Concat(s.opts.Paths, s.opts.DefaultFolders)
	for _, result := range probePaths(ctx, s.opts.timeouts, locations, s.storesAround) {
		found = append(found, result.value...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// storesAround looks for existing stores at or near location.Path, and returns their folders. The path is either an
// empty folder from the command line, or a default data directory.
//
// The signature is that of a disk operation, so that the search can run with a timeout. location only carries the path,
// and the error is always nil.
func (s *Set) storesAround(location *Disk) ([]string, error) {
	var candidates []string
	if isOnCommandLine := slices.Contains(s.opts.Paths, location.Path); isOnCommandLine {
		// The operator has named an empty folder, but may have meant one close to it.
		candidates = foldersAround(location.Path)
	} else {
		// This is where a packaged server keeps its data by default, so only the exact path is of interest.
		candidates = []string{location.Path}
	}
	return slices.DeleteFunc(candidates, func(dir string) bool { return !hasStore(dir) }), nil
}

// foldersAround returns the paths up to two levels below and above dir. An operator who has typed too little or too
// much, such as /mnt/disk for /mnt/disk/data, may have meant one of those. Siblings of dir are left out, because they
// usually belong to somebody else.
func foldersAround(dir string) []string {
	const levelsDown = 2
	parent := filepath.Dir(dir)
	grandparent := filepath.Dir(parent)
	return append(foldersBelow(dir, levelsDown), parent, grandparent)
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

// hasStore reports whether dir has any data of a store.
func hasStore(dir string) bool {
	folder := Folder(dir)
	_ = folder.read() // after an error, judge by the files that could be read
	return !folder.blank()
}

// checkNoneNearby refuses to create an empty store if the command line seems to have missed an existing one. There are
// two signs of that: a store close to the named folders, or the record of the former folders.
func (s *Set) checkNoneNearby(ctx context.Context) error {
	found := s.findNearby(ctx)
	if len(found) == 0 {
		// A cancelled search finds nothing either, and must not pass for an all-clear.
		return cmp.Or(ctx.Err(), s.opts.FormerFolders.Check(s.opts.Paths, NewFile))
	}
	return ozerr.New(ozerr.InvalidRequest, "there is a store in %s, but the command line names only folders without "+
		"one. Nothing was changed. To keep its objects, name exactly its folders. To begin an empty store beside it, "+
		"create an empty file %q in %s", strings.Join(found, " "), NewFile, s.opts.Paths[0])
}

// CheckNoneNearby returns an error if there is a store up to two levels above or below a folder that has none, or if
// former knows of a store that the folder hides.
func CheckNoneNearby(ctx context.Context, dir string, former formerfolders.Record) error {
	s := &Set{opts: Options{Paths: []string{dir}, FormerFolders: former, timeouts: defaultTimeouts()}}
	return s.checkNoneNearby(ctx)
}
