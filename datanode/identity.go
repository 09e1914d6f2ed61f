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
	lockFile    = "lock"
	versionFile = "version"
	nodeFile    = "datanode.id"
	clusterFile = "cluster.id"
	dirsFile    = "directories"
	newFile     = "new"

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

// claimIdentity locks the directories, reads their files, and initializes new ones. It excludes
// a directory that fails, does not respond within timeout, or is empty although it was in
// use, unless no other one works. A directory of another datanode, or with invalid files,
// is an error.
func claimIdentity(fsys vfs.FS, dirs []string, timeout time.Duration, log zerolog.Logger) (*identity, error) {
	id := &identity{fs: fsys, log: log, excluded: map[string]error{}, locks: map[string]io.Closer{}}
	if err := id.claimAll(dirs, timeout); err != nil {
		return nil, errors.Join(err, id.release())
	}
	id.watch()
	return id, nil
}

// readIdentity reads the files of directories that are read-only. It needs no lock, because nobody can change them.
func readIdentity(fsys vfs.FS, dirs []string, log zerolog.Logger) (*identity, error) {
	id := &identity{fs: fsys, log: log, dirs: dirs}
	for _, dir := range dirs {
		if isNew, err := id.examine(dir); err != nil {
			return nil, err
		} else if isNew {
			return nil, refused(dir, "it is read-only, and has no %s", nodeFile)
		}
	}
	return id, nil
}

// watch terminates the process when another disk is mounted over a directory in use.
func (id *identity) watch() {
	for dir, lock := range id.locks {
		file, onDisk := lock.(*os.File)
		if _, excluded := id.excluded[dir]; onDisk && !excluded {
			id.watches = append(id.watches, dirlock.Watch(file, dirlock.End))
		}
	}
}

// claimAll locks the directories, divides them into id.dirs and id.excluded, and initializes the new ones.
func (id *identity) claimAll(dirs []string, timeout time.Duration) error {
	var fresh []string
	for _, dir := range dirs {
		isNew := false
		err := id.checkResponds(dir, timeout)
		if err == nil {
			isNew, err = id.claim(dir)
		}
		switch {
		// A directory of another datanode or of an older format stops the start. One that merely fails is left out.
		case errors.Is(err, errRefused), errors.Is(err, dataformat.ErrOlder):
			return err
		case err != nil:
			id.exclude(dir, err)
			continue
		case isNew:
			fresh = append(fresh, dir)
		}
		id.dirs = append(id.dirs, dir)
	}
	// A directory that looks new, but that the others list as used before, has lost its disk.
	known, err := id.knownDirs()
	if err != nil {
		return err
	}
	if fresh, err = id.excludeMissing(fresh, known); err != nil {
		return err
	}
	id.warnRemoved(dirs, known)
	switch {
	case len(id.dirs) == 0:
		return fmt.Errorf("no usable data directory: %w", errors.Join(slices.Collect(maps.Values(id.excluded))...))
	case id.node == "" && len(id.excluded) > 0:
		return fmt.Errorf("the id of this datanode is unknown, because all working directories are new: %w",
			errors.Join(slices.Collect(maps.Values(id.excluded))...))
	}
	return id.initialize(fresh, known)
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

// knownDirs returns the directories that were in use, as recorded in the current ones.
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
			"is its disk mounted? To use it as a new directory, create an empty file %q in it", dir, newFile))
	}
	return reallyNew, nil
}

// isDeclaredNew reports whether an operator has created newFile in dir, to allow its use as a new directory.
func (id *identity) isDeclaredNew(dir string) (bool, error) {
	f, err := id.fs.Open(path.Join(dir, newFile))
	if isNotExist(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, f.Close()
}

// warnRemoved logs directories that were in use and are not configured any more.
func (id *identity) warnRemoved(configured []string, known map[string]bool) {
	// If there was only one directory, the list was read from that directory. So it is still here, perhaps at a new
	// path.
	if len(known) == 1 {
		return
	}
	for _, dir := range slices.Sorted(maps.Keys(known)) {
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
	return id.examine(dir)
}

// examine reads the files of a directory. It reports whether the directory is new.
func (id *identity) examine(dir string) (isNew bool, err error) {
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
	return node == "", id.check(dir, version, node, cluster)
}

// check compares a directory's files with those of the earlier directories, and adopts its ids if they agree.
func (id *identity) check(dir, version, node, cluster string) error {
	if node == "" { // the directory is new, unless it has only lost its id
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

// initialize writes our id to new directories. The version is first, so that a directory
// with an id always has one. Then it updates the list of directories in all of them.
// known are the directories that were in use before this start.
func (id *identity) initialize(fresh []string, known map[string]bool) error {
	if id.node == "" {
		id.node = uuid.NewString()
	}
	for _, dir := range fresh {
		if err := id.write(dir, versionFile, strconv.Itoa(dataformat.Version)); err != nil {
			return err
		}
		if err := id.write(dir, nodeFile, id.node); err != nil {
			return err
		}
	}
	if err := id.writeDirs(known); err != nil {
		return err
	}
	for _, dir := range id.dirs {
		id.restoreCopies(dir)
	}
	for _, dir := range fresh {
		// With this file an operator allows the use of an empty directory. The permission is used up now.
		if err := id.fs.Remove(path.Join(dir, newFile)); err != nil && !isNotExist(err) {
			return err
		}
	}
	if id.cluster != "" {
		return id.join(id.cluster) // writes the cluster's id to the directories that lack it
	}
	return nil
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
		if err := id.record(dir, cluster); err != nil {
			return err
		}
	}
	return nil
}

func (id *identity) record(dir, cluster string) error {
	has, err := id.read(dir, clusterFile)
	if err != nil || has != "" {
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
