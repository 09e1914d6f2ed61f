package datanode

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
)

// Files that say to which datanode a data directory belongs:
//
//	lock         locked by the process that uses the directory
//	version      format of the directory, see package dataformat
//	datanode.id  UUID of the datanode, the same in all its directories
//	cluster.id   id of the cluster; missing until the first contact with om
//	directories  all directories in use, one path per line: a listed directory that is
//	             found empty has lost its disk
//	new          created by the operator in such a directory, to use it as a new one
//	*.copy       see copySuffix
const (
	lockFile        = "lock"
	versionFile     = "version"
	nodeFile        = "datanode.id"
	clusterFile     = "cluster.id"
	dirsFile        = "directories"
	declaredNewFile = "new"

	maxIDFile = 64 << 10
)

// errRefused marks errors that must stop the datanode, because going on could mix the
// blocks of two datanodes, clusters or processes.
var errRefused = errors.New("data directory refused")

func refused(dir, format string, args ...any) error {
	return fmt.Errorf("%s: %w: %s", dir, errRefused, fmt.Sprintf(format, args...))
}

// identity is the identity of a datanode, as recorded in its directories.
type identity struct {
	fs       vfs.FS
	log      zerolog.Logger
	node     string
	cluster  string
	dirs     []string             // those in use
	excluded map[string]error     // directories that are not used, and why
	locks    map[string]io.Closer // by directory
	watches  []func()             // end the watches of the locks
}

// claimIdentity takes over the data directories at startup. It locks them, reads the ids of the datanode and its
// cluster, and initializes the directories that are new.
//
// A directory is left out if its disk has failed, is missing, or does not respond within timeout. claimIdentity fails
// if no directory remains, or if a directory has invalid id files or belongs to another datanode.
func claimIdentity(fsys vfs.FS, dirs []string, timeout time.Duration, log zerolog.Logger) (*identity, error) {
	id := &identity{fs: fsys, log: log, excluded: map[string]error{}, locks: map[string]io.Closer{}}
	if err := id.claimAll(dirs, timeout); err != nil {
		return nil, errors.Join(err, id.release())
	}
	id.watchMounts() // a lock cannot keep another disk from being mounted over its directory
	return id, nil
}

// readIdentity reads the ids of the datanode and of its cluster from read-only data directories. It does not lock the
// directories, because nobody can change them.
func readIdentity(fsys vfs.FS, dirs []string, log zerolog.Logger) (*identity, error) {
	id := &identity{fs: fsys, log: log, dirs: dirs}
	for _, dir := range dirs {
		isNew, err := id.loadIDs(dir)
		if err != nil {
			return nil, err
		}
		if isNew { // a new directory would have to be initialized
			return nil, refused(dir, "it is read-only, and has no %s", nodeFile)
		}
	}
	return id, nil
}

// watchMounts starts a background watcher for each data directory in use. If another disk is mounted over the
// directory, the watcher exits the process, because further writes would damage the data on that disk.
func (id *identity) watchMounts() {
	exitProcess := dirlock.End
	for dir, lock := range id.locks {
		if _, isExcluded := id.excluded[dir]; isExcluded { // the directory is locked, but not in use
			continue
		}
		file, isRealFile := lock.(*os.File)
		if !isRealFile { // a simulated file system has no mounts to watch
			continue
		}
		stopWatching := dirlock.Watch(file, exitProcess)
		id.watches = append(id.watches, stopWatching)
	}
}

// claimAll takes over the configured data directories at startup, and initializes the new ones. Afterwards id.dirs
// holds the usable directories, and id.excluded the rest.
func (id *identity) claimAll(configured []string, timeout time.Duration) error {
	emptyDirs, err := id.claimOrExclude(configured, timeout)
	if err != nil {
		return err
	}

	// An empty directory is not necessarily new. If it was used before, its disk is missing, and it is excluded too.
	usedBefore, err := id.knownDirs()
	if err != nil {
		return err
	}
	newDirs, err := id.excludeMissing(emptyDirs, usedBefore)
	if err != nil {
		return err
	}
	id.warnRemoved(configured, usedBefore)

	if err := id.checkCanStart(); err != nil {
		return err
	}
	return id.initialize(newDirs, usedBefore)
}

// claimOrExclude locks each directory, loads its ids, and adds it to id.dirs. A directory that fails or does not
// respond within timeout is excluded instead. The result lists the claimed directories that hold no data yet.
func (id *identity) claimOrExclude(dirs []string, timeout time.Duration) (emptyDirs []string, err error) {
	for _, dir := range dirs {
		if err := id.checkResponds(dir, timeout); err != nil {
			id.exclude(dir, err)
			continue
		}

		isEmpty, err := id.claim(dir)
		if errors.Is(err, errRefused) || errors.Is(err, dataformat.ErrOlder) {
			// The disk works, but has the wrong content, such as the data of another datanode. Refuse to start.
			return nil, err
		}
		if err != nil {
			id.exclude(dir, err)
			continue
		}

		id.dirs = append(id.dirs, dir)
		if isEmpty {
			emptyDirs = append(emptyDirs, dir)
		}
	}
	return emptyDirs, nil
}

// checkCanStart returns an error if the datanode cannot start without the data directories that were excluded.
func (id *identity) checkCanStart() error {
	whyExcluded := errors.Join(slices.Collect(maps.Values(id.excluded))...)
	if len(id.dirs) == 0 {
		return fmt.Errorf("no usable data directory: %w", whyExcluded)
	}
	// An excluded directory may hold the datanode's id, so it would be wrong to generate a new one.
	if id.node == "" && len(id.excluded) > 0 {
		return fmt.Errorf("the id of this datanode is unknown, because all working directories are new: %w",
			whyExcluded)
	}
	return nil
}

func (id *identity) exclude(dir string, err error) {
	id.log.Error().Err(err).Str("dir", dir).Msg("data directory excluded")
	id.excluded[dir] = err
}

// checkResponds returns an error if the directory does not respond within timeout.
func (id *identity) checkResponds(dir string, timeout time.Duration) error {
	err := within(timeout, dir, func() error {
		_, err := id.fs.List(dir)
		return err
	})
	if isNotExist(err) {
		return nil // that is an answer too
	}
	return err
}

// within runs f, which uses the disk of dir, and returns its error or a timeout error. After a timeout, f
// keeps running until the disk responds.
func within(timeout time.Duration, dir string, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-time.After(timeout):
		return fmt.Errorf("%s has not answered for %v", dir, timeout)
	}
}

// knownDirs returns the data directories that this datanode has used before. Each directory keeps a list of them in
// its dirsFile, and the result is the union of those lists.
func (id *identity) knownDirs() (map[string]bool, error) {
	all := map[string]bool{}
	for _, dir := range id.dirs {
		text, err := id.read(dir, dirsFile)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(text) {
			all[strings.TrimSpace(line)] = true
		}
	}
	return all, nil
}

// excludeMissing excludes directories that look new (fresh), but were in use before (known). They are empty mount
// points, or disks that have lost their data. It returns the directories that are really new.
func (id *identity) excludeMissing(fresh []string, known map[string]bool) (reallyNew []string, err error) {
	for _, dir := range fresh {
		declaredNew, err := id.isDeclaredNew(dir)
		if err != nil {
			return nil, err
		}
		if declaredNew || !known[dir] {
			reallyNew = append(reallyNew, dir)
			continue
		}
		id.dirs = slices.DeleteFunc(id.dirs, func(d string) bool { return d == dir })
		id.exclude(dir, fmt.Errorf("%s is empty, but it had blocks: "+
			"is its disk mounted? To use it as a new directory, create an empty file %q in it", dir, declaredNewFile))
	}
	return reallyNew, nil
}

// isDeclaredNew reports whether an operator has created declaredNewFile in dir, to allow its use as a new directory.
func (id *identity) isDeclaredNew(dir string) (bool, error) {
	f, err := id.fs.Open(path.Join(dir, declaredNewFile))
	if isNotExist(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, f.Close()
}

// warnRemoved logs an error for each data directory that was used before but is no longer configured. usedBefore comes
// from a list that is stored in the data directories themselves.
func (id *identity) warnRemoved(configured []string, usedBefore map[string]bool) {
	// A sole directory cannot have been removed, since we have just read the list from it. At most it has moved.
	if len(usedBefore) == 1 {
		return
	}
	for _, dir := range slices.Sorted(maps.Keys(usedBefore)) {
		if !slices.Contains(configured, dir) {
			id.log.Error().Str("dir", dir).
				Msg("a directory with blocks was removed from hdds.datanode.dir, its blocks are missing")
		}
	}
}

// claim locks a directory and reads its files. It reports whether the directory is new.
func (id *identity) claim(dir string) (isNew bool, err error) {
	if err := dataformat.CheckDir(dir); err != nil {
		return false, err
	}
	if err := vfs.MkdirSynced(id.fs, dir); err != nil {
		return false, err
	}
	lock, err := id.fs.Lock(path.Join(dir, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return false, refused(dir, "another datanode uses it")
	}
	if err != nil {
		return false, err
	}
	id.locks[dir] = lock
	return id.loadIDs(dir)
}

// loadIDs reads the ids of the datanode and its cluster from a data directory into id. It fails if they contradict the
// directories that were loaded before. isNew reports that the directory has no datanode id yet.
func (id *identity) loadIDs(dir string) (isNew bool, err error) {
	version, err := id.read(dir, versionFile)
	if err != nil {
		return false, err
	}
	node, err := id.read(dir, nodeFile)
	if err != nil {
		return false, err
	}
	cluster, err := id.read(dir, clusterFile)
	if err != nil {
		return false, err
	}
	if node == "" {
		return true, id.checkNeverUsed(dir)
	}
	return false, id.adoptIDs(dir, version, node, cluster)
}

// checkNeverUsed makes sure that a directory without a datanode id is really new, and has not merely lost that file.
func (id *identity) checkNeverUsed(dir string) error {
	names, err := id.fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == "containers" || name == clusterFile {
			return refused(dir, "it has %s but no %s", name, nodeFile)
		}
	}
	return nil
}

// adoptIDs sets id.node and id.cluster to the ids that were read from dir. It refuses the directory if its files are
// invalid, or contradict the directories that were loaded before.
func (id *identity) adoptIDs(dir, version, node, cluster string) error {
	if version != strconv.Itoa(dataformat.Version) {
		return refused(dir, "format version %q, this program supports %d", version, dataformat.Version)
	}
	if _, err := uuid.Parse(node); err != nil {
		return refused(dir, "%s contains %.60q instead of a UUID; %s", nodeFile, node, remedy)
	}
	if id.node != "" && node != id.node {
		return refused(dir, "it belongs to datanode %s, the others to %s", node, id.node)
	}
	bothHaveJoined := id.cluster != "" && cluster != ""
	if bothHaveJoined && cluster != id.cluster {
		return refused(dir, "it belongs to cluster %s, the others to %s", cluster, id.cluster)
	}
	id.node = node
	id.cluster = cmp.Or(cluster, id.cluster)
	return nil
}

// initialize brings the id files up to date in all usable data directories (id.dirs). newDirs are those among them that
// have no id files yet. usedBefore holds the directories of the datanode's previous run.
func (id *identity) initialize(newDirs []string, usedBefore map[string]bool) error {
	if id.node == "" { // this is the datanode's first start
		id.node = uuid.NewString()
	}
	for _, dir := range newDirs {
		if err := id.initializeDir(dir); err != nil {
			return err
		}
	}

	// Every directory holds a list of all directories, and a checksummed copy of each id file.
	if err := id.writeDirs(usedBefore); err != nil {
		return err
	}
	for _, dir := range id.dirs {
		id.restoreIDFileCopies(dir)
	}

	// An operator creates declaredNewFile to allow the reuse of an emptied directory. That permission is good only
	// once.
	for _, dir := range newDirs {
		if err := id.fs.Remove(path.Join(dir, declaredNewFile)); err != nil && !isNotExist(err) {
			return err
		}
	}

	if id.cluster == "" { // the datanode has not joined a cluster yet
		return nil
	}
	return id.join(id.cluster) // writes the cluster's id to the directories that lack it
}

// initializeDir writes the format version and the datanode's id to a new directory. It writes them in that order, so
// that a crash cannot leave an id without a version.
func (id *identity) initializeDir(dir string) error {
	if err := id.write(dir, versionFile, strconv.Itoa(dataformat.Version)); err != nil {
		return err
	}
	return id.write(dir, nodeFile, id.node)
}

// writeDirs writes the list of data directories to each directory in use. An excluded directory stays on the list if it
// was in use before (known), so that a later start does not take its empty mount point for a new directory.
func (id *identity) writeDirs(known map[string]bool) error {
	all := slices.Clone(id.dirs)
	for dir := range id.excluded {
		if known[dir] {
			all = append(all, dir)
		}
	}
	slices.Sort(all)
	text := strings.Join(all, "\n")
	for _, dir := range id.dirs {
		stored, err := id.read(dir, dirsFile)
		if err != nil {
			return err
		}
		if stored == text {
			continue
		}
		if err := id.write(dir, dirsFile, text); err != nil {
			return err
		}
	}
	return nil
}

// join records the cluster in every directory.
func (id *identity) join(cluster string) error {
	for _, dir := range id.dirs {
		if err := id.writeClusterID(dir, cluster); err != nil {
			return err
		}
	}
	return nil
}

// writeClusterID writes the cluster's id to a data directory, unless the directory already has one.
func (id *identity) writeClusterID(dir, cluster string) error {
	existing, err := id.read(dir, clusterFile)
	if err != nil || existing != "" {
		return err
	}
	return id.write(dir, clusterFile, cluster)
}

// release stops watching the data directories, and unlocks them.
func (id *identity) release() error {
	for _, stop := range id.watches {
		stop()
	}
	var errs []error
	for _, lock := range id.locks {
		// Closing a real file is not enough, because a child process that is just starting may share it.
		if file, onDisk := lock.(*os.File); onDisk {
			errs = append(errs, dirlock.Unlock(file))
		} else {
			errs = append(errs, lock.Close())
		}
	}
	return errors.Join(errs...)
}
