// This file gathers the identityFacts. It only reads, because any folder may be that of another store.

package disks

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// gatherIdentity collects evidence of whether the server's folders belong together, and whether they were moved or
// copied since their last run. identityFacts.decide draws the conclusion.
//
// labelled are the disks with a label, the file that lists all disks of the store. unexaminedPaths are the paths of
// further disks on that list, which the server has not opened yet.
func (s *Set) gatherIdentity(ctx context.Context, labelled []*Disk, unexaminedPaths []string) identityFacts {
	folders := s.usableFolders()
	facts := identityFacts{
		duplicateDisk: describeDuplicateDisk(folders),
		mixedMachines: describeMixedMachines(folders),
		mixedStores:   describeMixedStores(folders),
	}
	s.gatherMoveFacts(&facts, labelled)
	s.gatherCopyFacts(ctx, &facts, labelled, unexaminedPaths)
	if len(labelled) == 0 {
		return facts // the remaining facts concern only an existing store on several disks
	}

	// Check whether some disks come from a snapshot or a clone of the store. That is judged by majority, so it has to
	// wait until no more disks will be opened.
	pathsMayBeOfOriginal := facts.moved != "" // a store that looks moved may be a copy, and must not open them
	willOpenMoreDisks := len(unexaminedPaths) > 0 && !pathsMayBeOfOriginal
	if !willOpenMoreDisks {
		s.gatherHistoryFacts(&facts, labelled)
	}
	facts.singleFolderStore = s.findSingleFolderStore() // such a folder does not belong among labelled disks
	s.gatherMetadataDirFacts(ctx, &facts, labelled)
	return facts
}

// gatherMoveFacts adds to facts whether any of the disks has moved to a new path, and whether any has stayed. Both can
// be true if the command line mixes folders of a store with folders of its copy.
func (s *Set) gatherMoveFacts(facts *identityFacts, labelled []*Disk) {
	// Each disk has a label file with a state of the store, which includes the paths of all disks.
	newestState := s.consensus.state
	for _, disk := range labelled {
		if oldPath := s.movedFrom(disk, newestState); oldPath != "" {
			facts.moved = disk.Path + " was at " + oldPath + " before"
			break // one example is enough
		}
	}

	// Whether a disk has stayed is judged by its own label. Suppose that /a and /b were copied to /x and /y, the copy
	// has run, and the command line now names /a and /y. The newest state, from /y, claims that /a was at /x.
	hasStayed := func(disk *Disk) bool { return s.movedFrom(disk, disk.label.state) == "" }
	facts.hasUnmovedDisk = slices.ContainsFunc(labelled, hasStayed)
}

// gatherCopyFacts adds to facts the evidence that tells a copied store from a moved one. facts.moved must be filled in
// already.
//
// It looks at the former paths of the folders on the command line, and at unexaminedPaths, where the store has recorded
// further disks. Disks of the store that the command line should have named go into facts.unnamedDisks.
func (s *Set) gatherCopyFacts(ctx context.Context, facts *identityFacts, labelled []*Disk, unexaminedPaths []string) {
	atFormerPaths := s.classifyPaths(ctx, s.formerPaths(labelled))
	facts.originals = atFormerPaths.duplicates // a disk that is still at its former path too was copied from there
	facts.unnamedDisks = atFormerPaths.otherDisks
	facts.unreadablePaths = atFormerPaths.unreadable

	// The server normally opens the unexamined paths by itself. But a store that seems to have moved may be a copy, and
	// would then take over disks of its original. So any disk there is reported to the operator instead.
	if seemsToHaveMoved := facts.moved != ""; seemsToHaveMoved {
		found := s.classifyPaths(ctx, unexaminedPaths) // an unreadable path just counts as a lost disk
		facts.unnamedDisks = join(found.duplicates, found.otherDisks, facts.unnamedDisks)
	}
}

// gatherMetadataDirFacts collects the facts needed to catch one mistake: an operator copies a store's disks, and starts
// the copy with the --metadata-dir of the original, so that both stores would use the same metadata.
func (s *Set) gatherMetadataDirFacts(ctx context.Context, facts *identityFacts, labelled []*Disk) {
	dir := s.opts.TablesDir // the value of --metadata-dir
	dirOfLastRun := s.consensus.state.TablesDir
	facts.isNewMetadataDir = dir != dirOfLastRun
	facts.isMarkedAsCopy = slices.ContainsFunc(labelled, func(disk *Disk) bool { return disk.isCopy })

	mayBeCopy := facts.originalMayExist() || facts.isMarkedAsCopy
	if mayBeCopy && s.tablesDirMayHaveMetadata(ctx) {
		facts.occupiedMetadataDir = dir
	}
}

// join lists the paths that are not "".
func join(paths ...string) string {
	return strings.Join(slices.DeleteFunc(paths, func(path string) bool { return path == "" }), " ")
}

// isSameDisk reports whether two folders have the id of their disk or of their datanode in common.
func (c *contents) isSameDisk(other *contents) bool {
	hasSameLabel := c.label.Disk != "" && c.label.Disk == other.label.Disk
	hasSameNode := c.node != "" && c.node == other.node
	return hasSameLabel || hasSameNode
}

// describeDuplicateDisk names two folders that are copies of one disk, or returns "".
func describeDuplicateDisk(folders []*Disk) string {
	for i, d := range folders {
		for _, earlier := range folders[:i] {
			if d.isSameDisk(&earlier.contents) {
				return earlier.Path + " and " + d.Path
			}
		}
	}
	return ""
}

// describeMixedMachines names two folders that belong to different machines of one cluster, or returns "".
func describeMixedMachines(folders []*Disk) string {
	// Only the disks of a cluster have a Role in their label. It names the cluster and the machine's host.
	inCluster := slices.DeleteFunc(slices.Clone(folders), func(disk *Disk) bool { return disk.label.Role == nil })
	if len(inCluster) == 0 {
		return ""
	}

	first := inCluster[0] // if the machines are mixed, some disk differs from this one
	for _, disk := range inCluster[1:] {
		// In a cluster, each machine has its own Store id. Unlike the host name, that id survives renaming the machine.
		if isSameMachine := disk.label.Store == first.label.Store; isSameMachine {
			continue
		}
		// The message makes sense only for two hosts of one cluster. describeMixedStores reports any other mixture.
		isSameCluster := disk.label.Role.Cluster == first.label.Role.Cluster
		if isSameCluster && disk.label.Role.Host != first.label.Role.Host {
			return fmt.Sprintf("%s is a disk of %s, but %s is a disk of %s",
				first.Path, first.label.Role.Host, disk.Path, disk.label.Role.Host)
		}
	}
	return ""
}

// describeMixedStores names folders that belong to different stores, or returns "". The smallest group of folders comes
// first, because that group is probably the wrong one.
func describeMixedStores(folders []*Disk) string {
	byStore := map[string][]string{}
	byCluster := map[string][]string{}
	// Two ids can show the difference: that of the store in a label, and that of the cluster in a datanode's files.
	for _, d := range folders {
		if hasLabel := d.label.Generation > 0; hasLabel {
			byStore[d.label.Store] = append(byStore[d.label.Store], d.Path)
		}
		if d.cluster != "" {
			byCluster[d.cluster] = append(byCluster[d.cluster], d.Path)
		}
	}
	// A difference in either id is enough. The order only decides which folders the message names.
	for _, groups := range []map[string][]string{byCluster, byStore} {
		all := slices.SortedFunc(maps.Values(groups), func(a, b []string) int { return len(a) - len(b) })
		if len(all) > 1 {
			return join(all[0]...) + " has data of another store than " + join(all[len(all)-1]...)
		}
	}
	return ""
}

// movedFrom returns the path from which a disk was moved or copied, or "" if it has not moved. A disk counts as moved
// if the command line names its present path, and no longer names the path in the recorded state.
func (s *Set) movedFrom(disk *Disk, recorded state) string {
	record := recorded.member(disk.label.Disk)
	if record == nil {
		return ""
	}
	commandLine := s.opts.Paths
	if slices.Contains(commandLine, record.Path) {
		return "" // the disk is where it was, or the store's disks have only swapped their paths
	}
	if !slices.Contains(commandLine, disk.Path) {
		return "" // neither path is named, which is normal for a disk from "ozone admin disk add"
	}
	return record.Path
}

// formerPaths returns the paths from which the server's folders were moved or copied, sorted and without duplicates.
// labelled are the disks with a label file. A single-folder store has none.
func (s *Set) formerPaths(labelled []*Disk) []string {
	var paths []string
	if len(labelled) > 0 {
		paths = s.formerPathsInLabels(labelsOf(labelled))
	} else {
		paths = s.formerPathsOfDatanodes()
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// formerPathsInLabels returns the paths from which the server's folders were moved or copied. labels are the files, one
// on each disk, that record the paths of all disks of the store.
//
// The labels may disagree, so all are consulted. For example, once a copy of /a and /b has run at /x and /y, its labels
// list only /x and /y. If the server is then given /a and /y, only the label on /a shows that /y came from /b.
func (s *Set) formerPathsInLabels(labels []label) (paths []string) {
	for _, folder := range s.usableFolders() {
		for _, recorded := range labels {
			if path := s.movedFrom(folder, recorded.state); path != "" {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// formerPathsOfDatanodes returns the paths from which the server's folders were moved or copied, according to their
// datanodes. A datanode records the path of its folder whenever it runs.
func (s *Set) formerPathsOfDatanodes() (paths []string) {
	for _, folder := range s.usableFolders() {
		isStillOnCommandLine := slices.Contains(s.opts.Paths, folder.lastPath)
		if folder.lastPath != "" && !isStillOnCommandLine {
			paths = append(paths, folder.lastPath)
		}
	}
	return paths
}

// pathClasses groups paths by what they hold. Each field is a space-separated list.
type pathClasses struct {
	duplicates string // hold the same disk as one of the server's own folders, so one is a copy of the other
	otherDisks string // hold a different disk of this store
	unreadable string // fail or hang, so their content is unknown
}

// classifyPaths reads folders that the server does not use. It reports which of them duplicate one of the server's own
// disks, which hold another disk of this store, and which are unreadable. Any other folder is left out.
func (s *Set) classifyPaths(ctx context.Context, paths []string) (classes pathClasses) {
	ownFolders := s.usableFolders()
	results := probePaths(ctx, s.opts.timeouts, paths, func(folder *Disk) (contents, error) {
		if isAliasOfAny(folder.Path, ownFolders) {
			return contents{}, nil // an alias is no copy, so treat it like an empty folder, which is left out
		}
		err := folder.read()
		return folder.contents, err
	})
	slices.SortFunc(results, func(a, b outcome[contents]) int { return strings.Compare(a.Path, b.Path) })

	for _, result := range results {
		found := &result.value
		switch {
		case slices.ContainsFunc(ownFolders, func(own *Disk) bool { return own.isSameDisk(found) }):
			classes.duplicates = join(classes.duplicates, result.Path)
		case s.consensus.state.member(found.label.Disk) != nil:
			classes.otherDisks = join(classes.otherDisks, result.Path)
		case result.err != nil: // checked last, because a partly readable folder may still have been identified
			classes.unreadable = join(classes.unreadable, result.Path)
		}
	}
	return classes
}

// isAliasOfAny reports whether path is only a second name for one of the folders, such as a symbolic link.
func isAliasOfAny(path string, folders []*Disk) bool {
	stat := statFolder(path)
	exists := stat.inode != 0
	return slices.ContainsFunc(folders, func(folder *Disk) bool {
		return statFolder(folder.Path).isSameFolder(stat) && exists
	})
}

// tablesDirMayHaveMetadata reports whether the folder Options.TablesDir contains metadata of an om. The result is also
// true if that cannot be ruled out, because the folder's disk hangs or is not mounted.
func (s *Set) tablesDirMayHaveMetadata(ctx context.Context) bool {
	dir := s.opts.TablesDir
	if dir == "" {
		return false
	}

	isMetadata := func(entry os.DirEntry) bool {
		return entry.Name() == omDirName || strings.HasPrefix(entry.Name(), TablesPrefix)
	}
	var hasMetadata bool
	err := s.Do(ctx, Folder(dir), func() error {
		entries, _ := os.ReadDir(dir) // an unreadable folder counts as empty, because om cannot use it either
		if hasMetadata = slices.ContainsFunc(entries, isMetadata); hasMetadata {
			return nil
		}
		return CheckMounted(dir, s.opts.Fstab)
	})
	if err != nil { // the disk hangs or is not mounted
		return true
	}
	return hasMetadata
}
