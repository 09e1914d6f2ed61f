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

// gatherIdentity collects the facts by which a start decides whether the folders are the same store as before, a moved
// store, a copy, or a mixture. labelled is empty if the store has no state yet. added has the recorded paths of the
// added disks that have not been examined.
func (s *Set) gatherIdentity(ctx context.Context, labelled []*Disk, added []string) identityFacts {
	folders := s.answering()
	f := identityFacts{
		sameDisk: describeDuplicateDisk(folders),
		machines: describeMixedMachines(folders),
		stores:   describeMixedStores(folders),
	}
	// earlierPath is "" for a disk that has not moved. A disk has stayed if its own label says so, and has moved if the
	// newest label says so. Both can be true if a store and its copy are mixed.
	for _, d := range labelled {
		f.hasStayed = f.hasStayed || s.earlierPath(d, d.label.state) == ""
		f.isMarked = f.isMarked || d.isCopy
		if earlier := s.earlierPath(d, s.auth.state); earlier != "" && f.moved == "" {
			f.moved = d.Path + " was at " + earlier + " before"
		}
	}
	// If the former paths still have the same disks, those are the originals, and these folders are copies.
	f.originals, f.unnamed, f.hidden = s.classifyPaths(ctx, s.earlierPaths(labelled))
	if len(labelled) == 0 {
		return f
	}
	if f.moved != "" {
		twins, others, _ := s.classifyPaths(ctx, added) // unreadable disks count as lost
		f.unnamed = join(twins, others, f.unnamed)
	}
	// Histories are compared by a majority of the labels. So the comparison waits for the next round if that round
	// examines added disks, which it does unless the store has moved.
	if len(added) == 0 || f.moved != "" {
		f.diverged, f.twoHistories = s.compareHistories(labelled)
	}
	f.runsAlone = s.folderThatRunsAlone()
	f.isNewTablesDir = s.o.TablesDir != s.auth.state.TablesDir
	mayBeCopy := f.mayHaveOriginal() || f.isMarked
	if mayBeCopy && s.hasTablesDir(ctx) {
		f.tablesDir = s.o.TablesDir
	}
	return f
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

// describeMixedMachines names two folders that belong to different machines of one cluster, or returns "". Labels with
// the same Store are of one machine even if their hosts differ, because a disk may have missed a renaming.
func describeMixedMachines(folders []*Disk) string {
	ofCluster := slices.DeleteFunc(slices.Clone(folders), func(d *Disk) bool { return d.label.Role == nil })
	for _, d := range ofCluster {
		first := ofCluster[0]
		isOfOtherMachine := d.label.Store != first.label.Store && d.label.Role.Host != first.label.Role.Host
		if isOfOtherMachine && d.label.Role.Cluster == first.label.Role.Cluster {
			return fmt.Sprintf("%s is a disk of %s, but %s is a disk of %s",
				first.Path, first.label.Role.Host, d.Path, d.label.Role.Host)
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

// earlierPath returns where a state has recorded a named disk, or "" if the command line still has that path.
func (s *Set) earlierPath(d *Disk, recorded state) string {
	m := recorded.member(d.label.Disk)
	isGivenUp := m != nil && !slices.Contains(s.o.Paths, m.Path)
	if isGivenUp && slices.Contains(s.o.Paths, d.Path) {
		return m.Path
	}
	return ""
}

// earlierPaths returns the former paths of the named disks. Every label has a say, because a copy that has run may have
// the newest label. A store in one folder has no label, but its datanode knows the path.
func (s *Set) earlierPaths(labelled []*Disk) (earlier []string) {
	for _, d := range s.answering() {
		if len(labelled) == 0 && !slices.Contains(s.o.Paths, d.lastPath) {
			earlier = append(earlier, d.lastPath)
		}
		for _, witness := range labelled {
			earlier = append(earlier, s.earlierPath(d, witness.label.state))
		}
	}
	slices.Sort(earlier)
	return slices.DeleteFunc(slices.Compact(earlier), func(path string) bool { return path == "" })
}

// classifyPaths reads the folders at some paths, and sorts the paths into three lists, each joined into one string.
// twins hold a copy of an examined disk. others hold another disk of this store. The unreadable ones fail or hang.
func (s *Set) classifyPaths(ctx context.Context, paths []string) (twins, others, unreadable string) {
	var folders []*Disk
	for _, path := range paths {
		folders = append(folders, Folder(path))
	}
	examined := s.answering()
	read := func(folder *Disk) (contents, error) {
		here := statFolder(folder.Path)
		for _, d := range examined {
			if statFolder(d.Path).isSameFolder(here) && here.inode != 0 {
				return contents{}, nil // only a second name, such as a symbolic link
			}
		}
		err := folder.read()
		return folder.contents, err
	}
	found := each(ctx, s.o.patience, unhurried, folders, read)
	slices.SortFunc(found, func(a, b outcome[contents]) int { return strings.Compare(a.Path, b.Path) })
	for _, o := range found {
		switch {
		case slices.ContainsFunc(examined, func(d *Disk) bool { return d.isSameDisk(&o.value) }):
			twins = join(twins, o.Path)
		case s.auth.state.member(o.value.label.Disk) != nil:
			others = join(others, o.Path)
		case o.err != nil:
			unreadable = join(unreadable, o.Path)
		}
	}
	return twins, others, unreadable
}

// hasTablesDir reports whether Options.TablesDir has metadata, or may have some once its disk is mounted or answers.
func (s *Set) hasTablesDir(ctx context.Context) bool {
	isMetadata := func(e os.DirEntry) bool { return e.Name() == oldOM || strings.HasPrefix(e.Name(), TablesPrefix) }
	// Any error counts as "may have metadata": metadata was found, the disk is not mounted, or Do has timed out.
	checkUnused := func() error {
		entries, _ := os.ReadDir(s.o.TablesDir) // om cannot use an unreadable folder either
		if slices.ContainsFunc(entries, isMetadata) {
			return os.ErrExist
		}
		return CheckMounted(s.o.TablesDir, s.o.Fstab)
	}
	return s.o.TablesDir != "" && s.Do(ctx, Folder(s.o.TablesDir), checkUnused) != nil
}
