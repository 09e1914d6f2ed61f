package disks

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// checkNoneAdded refuses to create a new store in blank folders if they belonged to an earlier store whose added disks
// still exist. Only labels record added disks, and blank folders have no label, so the machine is searched instead (see
// searchPatterns).
//
// A disk found in this way is never used, because it may be a backup copy or may have been planted by another user. A
// path that hangs only causes a warning: most such paths are unrelated network mounts, and a new store destroys
// nothing.
func (s *Set) checkNoneAdded(ctx context.Context) error {
	if slices.ContainsFunc(s.answering(), func(d *Disk) bool { return !d.blank() }) {
		return nil
	}
	var locations []*Disk // any of them may hang
	for _, pattern := range s.searchPatterns() {
		locations = append(locations, Folder(pattern))
	}
	paths := map[string]string{} // by disk id, because a disk may be visible at several paths
	slow := time.AfterFunc(noticeable, func() {
		s.o.Log.Warn().Msgf("the folders are empty; searching the mounts for up to %s for disks of an earlier store",
			s.o.patience.limit)
	})
	defer slow.Stop()
	for _, o := range each(ctx, s.o.patience, unhurried, locations, s.findLabels) {
		maps.Copy(paths, o.value)
		if errors.Is(o.err, errNoAnswer) {
			s.o.Log.Warn().Str("path", o.Path).Msg("this path does not answer, so it was not searched for disks. " +
				"If an earlier store used the server's folders and has disks at this path, " +
				"stop the server, empty the folders, and mount the disks")
		}
	}
	found := slices.DeleteFunc(slices.Sorted(maps.Values(paths)), func(path string) bool { return s.at(path) != nil })
	if len(found) == 0 {
		return ctx.Err()
	}
	return ozerr.New(ozerr.InvalidRequest, "the folders are empty, but a store that had them also had these disks: "+
		"%s. Mount its other disks, or add these to the command line if the others are lost. To begin a new store, "+
		"empty these too", strings.Join(found, " "))
}

// searchPatterns returns the glob patterns that checkNoneAdded searches: paths that resemble the store's folders
// (/mnt/*/data for /mnt/a/data and /mnt/b/data), all mount points, and the folders directly below mount points.
func (s *Set) searchPatterns() []string {
	pattern := strings.Split(s.o.Paths[0], "/")
	lastPath := strings.Split(s.o.Paths[len(s.o.Paths)-1], "/")
	for i := range pattern {
		if i >= len(lastPath) || pattern[i] != lastPath[i] {
			pattern[i] = "*"
		}
	}
	patterns := []string{strings.Join(pattern, "/")}
	mounted, _ := os.ReadFile(mountsFile) // only Linux has it
	for _, point := range mountPoints(string(mounted)) {
		patterns = append(patterns, point, filepath.Join(point, "*"))
	}
	return patterns
}

// findLabels is an operation that searches for the added disks of an earlier store. It accepts only a store that has
// also used one of Options.Paths. The result maps disk ids to paths.
//
// pattern.Path is a glob pattern such as /mnt/*. It is wrapped in a Disk, so that a hanging search can be given up.
func (s *Set) findLabels(pattern *Disk) (map[string]string, error) {
	paths := map[string]string{}
	isOnCommandLine := func(m Member) bool { return slices.Contains(s.o.Paths, m.Path) }
	dirs, globErr := filepath.Glob(pattern.Path)
	for _, dir := range dirs {
		path := filepath.Join(dir, labelFile)
		if info, err := os.Stat(path); err != nil || info.Size() != 2*labelBytes {
			continue // no label, or an unrelated file with that name
		}
		content, _ := sectors.ReadFile(path)
		found, ok := parseLabel(content)
		if !ok {
			continue
		}
		isThisAddedDisk := func(m Member) bool { return m.ID == found.Disk && m.Added }
		if slices.ContainsFunc(found.Members, isOnCommandLine) && slices.ContainsFunc(found.Members, isThisAddedDisk) {
			paths[found.Disk] = dir
		}
	}
	return paths, globErr
}
