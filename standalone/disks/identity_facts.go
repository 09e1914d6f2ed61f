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

// gatherIdentity collects the facts by which a start decides whether its folders are the same store as before, a moved
// store, a copy, or a mixture.
//
// labelled are the disks with a label, the file that records the store's disks and their paths. A new store and a
// single-folder store have none. unexamined are the recorded paths of further disks, which the command line does not
// name. Unless the store has moved, the caller examines those disks next, and calls gatherIdentity again.
func (s *Set) gatherIdentity(ctx context.Context, labelled []*Disk, unexamined []string) identityFacts {
	folders := s.answering()
	facts := identityFacts{
		sameDisk: describeDuplicateDisk(folders),
		machines: describeMixedMachines(folders),
		stores:   describeMixedStores(folders),
	}
	s.gatherMoveFacts(ctx, &facts, labelled, unexamined)
	if len(labelled) == 0 {
		return facts
	}

	// The comparison of the disks' histories goes by majority, so it waits until no more disks will be examined.
	isLastCall := len(unexamined) == 0 || facts.moved != ""
	if isLastCall {
		facts.diverged, facts.twoHistories = s.compareHistories(labelled)
	}
	facts.runsAlone = s.folderThatRunsAlone() // a complete single-folder store does not belong among labelled disks

	// A copy must not use the separate metadata folder (Options.TablesDir) of its original.
	facts.isMarkedAsCopy = slices.ContainsFunc(labelled, func(disk *Disk) bool { return disk.isCopy })
	facts.isNewTablesDir = s.opts.TablesDir != s.authority.state.TablesDir
	mayBeCopy := facts.mayHaveOriginal() || facts.isMarkedAsCopy
	if mayBeCopy && s.tablesDirMayHaveMetadata(ctx) {
		facts.tablesDir = s.opts.TablesDir
	}
	return facts
}

// gatherMoveFacts adds to facts whether the disks are still at the paths that their labels record, and if not, what is
// at those paths now. unexamined are the recorded paths of disks that the command line does not name.
func (s *Set) gatherMoveFacts(ctx context.Context, facts *identityFacts, labelled []*Disk, unexamined []string) {
	// A disk's own label can contradict the newest label if folders of a store and of its copy are mixed.
	newest := s.authority.state
	for _, disk := range labelled {
		if s.earlierPath(disk, disk.label.state) == "" {
			facts.hasUnmovedDisk = true
		}
		formerPath := s.earlierPath(disk, newest)
		if formerPath != "" && facts.moved == "" { // one example is enough
			facts.moved = disk.Path + " was at " + formerPath + " before"
		}
	}

	// If the former paths still have the same disks, those are the originals, and this server's folders are copies.
	formerPaths := s.earlierPaths(labelled)
	facts.originals, facts.unnamedDisks, facts.unreadablePaths = s.classifyPaths(ctx, formerPaths)

	// What seems to have moved may be a copy, whose recorded paths lead to disks of the original. So any disk of the
	// store at such a path is reported instead of used. An unreadable path counts as a lost disk.
	if facts.moved != "" {
		duplicates, otherDisks, _ := s.classifyPaths(ctx, unexamined)
		facts.unnamedDisks = join(duplicates, otherDisks, facts.unnamedDisks)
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
	inCluster := slices.DeleteFunc(slices.Clone(folders), func(disk *Disk) bool { return disk.label.Role == nil })
	if len(inCluster) == 0 {
		return ""
	}

	first := inCluster[0] // if the machines are mixed, some disk differs from this one
	for _, disk := range inCluster[1:] {
		// In a cluster, the disks of each machine form a set with its own Store id. Within a set, a different host name
		// only means that a disk was absent when the machine was renamed.
		if disk.label.Store == first.label.Store {
			continue
		}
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
		if d.label.Generation > 0 {
			byStore[d.label.Store] = append(byStore[d.label.Store], d.Path)
		}
		if d.cluster != "" {
			byCluster[d.cluster] = append(byCluster[d.cluster], d.Path)
		}
	}
	for _, groups := range []map[string][]string{byCluster, byStore} {
		all := slices.SortedFunc(maps.Values(groups), func(a, b []string) int { return len(a) - len(b) })
		if len(all) > 1 {
			return join(all[0]...) + " has data of another store than " + join(all[len(all)-1]...)
		}
	}
	return ""
}

// earlierPath returns the path from which a disk was moved or copied, according to the list of disks in recorded. It
// returns "" if the disk does not count as moved.
func (s *Set) earlierPath(disk *Disk, recorded state) string {
	commandLine := s.opts.Paths
	entry := recorded.member(disk.label.Disk)
	switch {
	case entry == nil:
		return ""
	case slices.Contains(commandLine, entry.Path):
		return "" // the disk is where it was, or the store's disks have only swapped their paths
	case !slices.Contains(commandLine, disk.Path):
		return "" // a disk from "ozone admin disk add", which was found by following a recorded path
	}
	return entry.Path
}

// earlierPaths returns the paths from which the server's folders were moved or copied, sorted and without duplicates.
// labelled are the disks with a label. Each label records the paths of all disks of the store.
func (s *Set) earlierPaths(labelled []*Disk) []string {
	var paths []string
	for _, folder := range s.answering() {
		if len(labelled) == 0 {
			// A single-folder store has no label, but its datanode remembers the path of its last run.
			if !slices.Contains(s.opts.Paths, folder.lastPath) {
				paths = append(paths, folder.lastPath)
			}
			continue
		}
		// The newest label alone is not enough. It may have been written by a copy of the store, and then has only the
		// paths of that copy.
		for _, disk := range labelled {
			paths = append(paths, s.earlierPath(folder, disk.label.state))
		}
	}

	paths = slices.DeleteFunc(paths, func(path string) bool { return path == "" }) // folders that have not moved
	slices.Sort(paths)
	return slices.Compact(paths)
}

// classifyPaths looks for disks of this store at paths that the server does not use. Each result is a space-separated
// list of paths:
//   - duplicates hold the same disk as one of the server's own folders, so one is a copy of the other;
//   - otherDisks hold a different disk of this store;
//   - unreadable paths fail or hang, so their content is unknown.
func (s *Set) classifyPaths(ctx context.Context, paths []string) (duplicates, otherDisks, unreadable string) {
	ownFolders := s.answering()
	results := probePaths(ctx, s.opts.timeouts, paths, func(folder *Disk) (contents, error) {
		if isAliasOfAny(folder.Path, ownFolders) {
			return contents{}, nil // an alias is no copy, so treat it like an empty folder, which is in no list
		}
		err := folder.read()
		return folder.contents, err
	})
	slices.SortFunc(results, func(a, b outcome[contents]) int { return strings.Compare(a.Path, b.Path) })

	for _, result := range results {
		found := &result.value
		switch {
		case slices.ContainsFunc(ownFolders, func(own *Disk) bool { return own.isSameDisk(found) }):
			duplicates = join(duplicates, result.Path)
		case s.authority.state.member(found.label.Disk) != nil:
			otherDisks = join(otherDisks, result.Path)
		case result.err != nil: // checked last, because a partly readable folder may still have been identified
			unreadable = join(unreadable, result.Path)
		}
	}
	return duplicates, otherDisks, unreadable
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
