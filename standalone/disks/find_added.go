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
	"github.com/mini-ozone/mini-ozone/internal/system/glob"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// checkNoAddedDiskSurvives refuses to create a new store in empty folders if an earlier store in those folders still
// has disks elsewhere on this machine.
//
// A disk from "ozone admin disk add" is not on the command line. Only the store's other disks record its path. If all
// of those are lost or unmounted, the store looks new although the added disk still has data. So the machine is
// searched for such disks.
func (s *Set) checkNoAddedDiskSurvives(ctx context.Context) error {
	hasData := func(disk *Disk) bool { return !disk.blank() }
	if slices.ContainsFunc(s.usableFolders(), hasData) {
		return nil // the store is not new
	}

	// The error below advises adding the paths to the command line, so it leaves out those that are there already.
	isOnCommandLine := func(path string) bool { return s.diskAt(path) != nil }
	found := slices.DeleteFunc(s.searchAddedDisks(ctx), isOnCommandLine)
	if len(found) == 0 {
		return ctx.Err() // a cancelled search proves nothing
	}
	// The disks are not used automatically, because they may be backup copies, or planted by another user.
	return ozerr.New(ozerr.InvalidRequest, "the folders are empty, but a store that had them also had these disks: "+
		"%s. Mount its other disks, or add these to the command line if the others are lost. To begin a new store, "+
		"empty these too, which destroys the objects of the earlier store", strings.Join(found, " "))
}

// searchAddedDisks searches the machine's mounts for surviving disks of an earlier store, and returns their paths,
// sorted. It is called when the server's own folders are empty. A store that once used those folders may have had
// further disks, from "ozone admin disk add", whose paths are not on the command line.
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
					"stop the server, empty the folders, which destroys all that was written since this start, " +
					"and mount the disks")
		}
	}
	return slices.Sorted(maps.Values(pathByDiskID))
}

// searchPatterns returns the glob patterns that checkNoAddedDiskSurvives searches: paths that resemble the store's
// folders (/mnt/*/data for /mnt/a/data and /mnt/b/data), all mount points, and the folders directly below mount points.
func (s *Set) searchPatterns() []string {
	pattern := strings.Split(glob.Escape(s.opts.Paths[0]), "/")
	lastPath := strings.Split(glob.Escape(s.opts.Paths[len(s.opts.Paths)-1]), "/")
	for i := range pattern {
		if i >= len(lastPath) || pattern[i] != lastPath[i] {
			pattern[i] = "*"
		}
	}
	patterns := []string{strings.Join(pattern, "/")}
	mounted, _ := os.ReadFile(mountsFile) // only Linux has it
	for _, point := range mountPoints(string(mounted)) {
		patterns = append(patterns, glob.Escape(point), filepath.Join(glob.Escape(point), "*"))
	}
	return patterns
}

// findLabels searches the folders that match the glob pattern.Path, such as /mnt/*, for disks that were added to an
// earlier store with "ozone admin disk add". It returns their paths by disk id. A disk counts only if its label
// lists a folder from the server's command line.
//
// The pattern is wrapped in a Disk to suit probePaths, which gives up on a search that hangs on a dead mount.
func (s *Set) findLabels(pattern *Disk) (map[string]string, error) {
	paths := map[string]string{}
	isOnCommandLine := func(m Member) bool { return slices.Contains(s.opts.Paths, m.Path) }
	const labelFileSize = 2 * labelBytes // the file holds two copies of the label
	dirs, globErr := filepath.Glob(pattern.Path)
	for _, dir := range dirs {
		path := filepath.Join(dir, labelFile)
		if info, err := os.Stat(path); err != nil || info.Size() != labelFileSize {
			continue // no label, or an unrelated file with that name
		}
		content, _ := sectors.ReadFile(path) // an unreadable label does not parse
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
