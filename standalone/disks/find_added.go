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

// checkNoneAdded refuses to create a new store in empty folders if an earlier store in those folders still has disks
// elsewhere on this machine.
//
// A disk from "ozone admin disk add" is not on the command line. Only the store's other disks record its path. If all
// of those are lost or unmounted, the store looks new although the added disk still has data. So the machine is
// searched for such disks.
func (s *Set) checkNoneAdded(ctx context.Context) error {
	hasData := func(disk *Disk) bool { return !disk.blank() }
	if slices.ContainsFunc(s.answering(), hasData) {
		return nil
	}

	// The error below advises adding the paths to the command line, so it leaves out those that are there already.
	isOnCommandLine := func(path string) bool { return s.diskAt(path) != nil }
	found := slices.DeleteFunc(s.searchAddedDisks(ctx), isOnCommandLine)
	if len(found) == 0 {
		return ctx.Err()
	}
	// The disks are not used automatically, because they may be backup copies, or planted by another user.
	return ozerr.New(ozerr.InvalidRequest, "the folders are empty, but a store that had them also had these disks: "+
		"%s. Mount its other disks, or add these to the command line if the others are lost. To begin a new store, "+
		"empty these too", strings.Join(found, " "))
}

// searchAddedDisks searches the machine's mounts for disks that "ozone admin disk add" has added to an earlier store in
// this server's folders. It returns their paths, sorted.
func (s *Set) searchAddedDisks(ctx context.Context) []string {
	patterns := s.searchPatterns()
	slowWarning := time.AfterFunc(noticeable, func() {
		s.opts.Log.Warn().Msgf("the folders are empty; searching the mounts for up to %s for disks of an earlier store",
			s.opts.timeouts.long)
	})
	defer slowWarning.Stop()

	pathByDiskID := map[string]string{} // one disk may be visible at several paths
	for _, result := range probePaths(ctx, s.opts.timeouts, patterns, s.findLabels) {
		maps.Copy(pathByDiskID, result.value)
		// A warning is enough: most paths that hang are unrelated network mounts, and a new store destroys nothing.
		if errors.Is(result.err, errNoAnswer) {
			s.opts.Log.Warn().Str("path", result.Path).
				Msg("this path does not answer, so it was not searched for disks. " +
					"If an earlier store used the server's folders and has disks at this path, " +
					"stop the server, empty the folders, and mount the disks")
		}
	}
	return slices.Sorted(maps.Values(pathByDiskID))
}

// searchPatterns returns the glob patterns that checkNoneAdded searches: paths that resemble the store's folders
// (/mnt/*/data for /mnt/a/data and /mnt/b/data), all mount points, and the folders directly below mount points.
func (s *Set) searchPatterns() []string {
	pattern := strings.Split(s.opts.Paths[0], "/")
	lastPath := strings.Split(s.opts.Paths[len(s.opts.Paths)-1], "/")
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
	isOnCommandLine := func(m Member) bool { return slices.Contains(s.opts.Paths, m.Path) }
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
