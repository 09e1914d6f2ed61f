package disks

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/internal/system/sectors"
)

// Names in a folder, besides the label, the journal and the keys.
const (
	// ListFile marks a folder as one of several disks, so that a single-folder server refuses to use it.
	ListFile = "folders"
	// NewFile is an empty file that an operator creates to confirm that the store may use an empty folder.
	NewFile = "new"
	// CopyFile says that the folder is a copy, and has the path of the original.
	CopyFile = "copy-of"
	// TablesPrefix begins the name of a folder with om's tables.
	TablesPrefix     = "tables-"
	omDirName        = "om"
	firstDatanodeDir = "datanode-1"
)

// listText is the content of the ListFile.
const listText = "This folder is one of several disks of a store.\n"

// contents describes what was found in a folder when it was examined.
type contents struct {
	label          label  // zero if there is none, or if it is damaged
	labelledAs     string // label.Disk as it was found; a folder that joins gets a new label
	cluster, node  string // of its datanode
	lastPath       string // of the folder, when its datanode last ran
	hasOM          bool   // the folder has the state of an om with a log of its own
	keys           map[string][]byte
	markedNew      bool
	isEnrolled     bool     // the folder has a label or the ListFile, which may be damaged
	isCopy         bool     // the folder has the CopyFile
	foreignEntries []string // the folder's entries; nil if a store on several disks has written to the folder
	minIO          bool
	unmounted      error  // see CheckMounted
	unwritable     error  // see checkWritable
	isMissing      bool   // the folder does not exist
	resolved       string // the path without symbolic links
	mount          string
	device         uint64
	stat           folderStat
}

// blank reports whether the folder has no trace of a store.
func (c *contents) blank() bool {
	hasServer := c.node != "" || c.hasOM
	return c.label.Generation == 0 && !hasServer
}

// isBlankAndUnmarked reports whether the folder is blank, and no operator has confirmed with the NewFile that it should
// be.
func (c *contents) isBlankAndUnmarked() bool { return c.blank() && !c.markedNew }

// checkEmpty returns an error if a folder that is to become a new disk contains somebody else's files.
func (c *contents) checkEmpty() error {
	for _, name := range c.foreignEntries {
		if !c.isHarmlessEntry(name) {
			return fmt.Errorf("it is not empty: it has %q, which is not the store's; is the right disk mounted?", name)
		}
	}
	return nil
}

// isHarmlessEntry reports whether a folder still counts as empty if it has an entry with this name.
func (c *contents) isHarmlessEntry(name string) bool {
	switch name {
	case "lost+found":
		return true
	case "in_use.lock", ListFile + ".tmp", ballast.Name: // left by an earlier attempt to use the folder
		return true
	case NewFile:
		return c.markedNew // only an empty file of that name is the operator's marker
	}
	// A server that was running when its disk was unmounted may have recreated its directory below the mount point.
	isDatanodeDir := name == firstDatanodeDir
	isOMTablesDir := strings.HasPrefix(name, TablesPrefix)
	return isDatanodeDir || isOMTablesDir
}

// checkOwner returns an error with the remedy if the server may not write to the folder.
func (d *Disk) checkOwner() error {
	if d.unwritable == nil {
		return nil
	}
	return fmt.Errorf("%w; run: mkdir -p %s && chown -R %d:%d %[2]s", d.unwritable, d.Path, os.Geteuid(), os.Getegid())
}

// checkNames returns an error if the folder has a foreign file under a name that the store needs, because the store
// would overwrite or delete that file.
func (c *contents) checkNames() error {
	reserved := []string{labelFile, journalDir}
	// ListFile is the store's marker in each of its folders. A file of that name is foreign only if the folder has no
	// data of a store. Beside such data, it is the store's own marker with a damaged content.
	if c.blank() {
		reserved = append(reserved, ListFile)
	}

	for _, name := range c.foreignEntries {
		if slices.Contains(reserved, name) {
			return fmt.Errorf("it has %q, a name that the store needs for itself; use a new folder on that disk", name)
		}
	}
	return nil
}

// examine finds out what the folder contains and where it is mounted, and records that in d.contents. It must be the
// first access to a Disk. Any error takes the disk out of use.
func (d *Disk) examine(opts *Options) (err error) {
	d.noteStat() // comes first, so that Disk.watch notices even a change during the examination
	defer func() { d.finishExamination(err) }()

	if err := dataformat.CheckDir(d.Path); err != nil {
		return err
	}
	entries, err := os.ReadDir(d.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.isMissing = errors.Is(err, fs.ErrNotExist)
	d.unwritable = checkWritable(d.Path)
	hasStoreData := d.noteEntries(entries)

	d.resolved = resolve(d.Path)
	d.mount, d.device = mountOf(d.resolved)
	d.unmounted = CheckMounted(d.Path, opts.Fstab)

	if !hasStoreData {
		return d.read() // the folder may be the wrong one, so not even a lock file is written to it
	}
	return d.lockAndRead()
}

// finishExamination marks the disk as examined, and takes it out of use if the examination has failed with err.
func (d *Disk) finishExamination(err error) {
	if err != nil {
		d.Fail(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.examined = true
}

// noteEntries records what the directory listing of a folder reveals. It reports whether a store has data there: a disk
// label, or the directory of an om or a datanode.
func (c *contents) noteEntries(entries []fs.DirEntry) (hasStoreData bool) {
	for _, entry := range entries {
		// Every entry counts as foreign until Disk.read finds that the folder belongs to a store.
		c.foreignEntries = append(c.foreignEntries, entry.Name())

		switch entry.Name() {
		case omDirName, firstDatanodeDir:
			hasStoreData = true
		case labelFile:
			hasStoreData = true
			c.isEnrolled = true
		case ListFile: // marks the folder as one of several disks, even before it has a label
			c.isEnrolled = true
		case NewFile: // the operator's confirmation that the store may use an empty folder
			c.markedNew = isEmptyFile(entry)
		case CopyFile: // marks the folder as a copy of another store's folder
			c.isCopy = true
		case ".minio.sys":
			c.minIO = true
		}
	}
	return hasStoreData
}

// isEmptyFile reports whether entry is a regular file of size zero.
func isEmptyFile(entry fs.DirEntry) bool {
	if !entry.Type().IsRegular() {
		return false
	}
	info, err := entry.Info()
	return err == nil && info.Size() == 0
}

// lockAndRead locks the folder against other processes, and reads the files that identify it.
func (d *Disk) lockAndRead() error {
	lockErr := d.claim()
	if errors.Is(lockErr, syscall.EROFS) {
		// A read-only disk counts as failed. But its datanode can still be started to serve reads (see
		// Set.FoundReadOnly), so the id of that datanode is needed.
		return errors.Join(lockErr, d.read())
	}
	if lockErr != nil {
		return lockErr
	}
	return d.read()
}

// claim creates the folder if necessary, and locks it.
func (d *Disk) claim() (err error) {
	if d.root != nil {
		return nil
	}
	if err := atomicfile.MkdirAll(d.Path, 0o750); err != nil {
		return err
	}
	if d.lock, err = dirlock.Acquire(d.Path); err != nil {
		return err
	}
	if d.root, err = os.OpenRoot(d.Path); err != nil {
		return err
	}
	d.noteStat()
	d.measure()
	return nil
}

func (d *Disk) noteStat() {
	now := statWithAccess(d.Path)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stat = now
}

// read fills in d.contents from the store's files in the folder. A missing file is not an error. If files are
// unreadable, read still reads the rest, and returns one of the errors.
func (d *Disk) read() error {
	labelErr := d.readLabel()
	keysErr := d.readKeyFiles()
	serversErr := d.readServerDirs()
	return cmp.Or(keysErr, labelErr, serversErr)
}

// readLabel reads the two files that show that a folder is a disk of a store: the label, which identifies the disk and
// the store, and the ListFile, a marker with a fixed text.
func (d *Disk) readLabel() error {
	encoded, _, labelErr := d.readOptionalFile(labelFile)
	d.label, _ = parseLabel(encoded) // a damaged label is left zero, like a missing one
	d.labelledAs = d.label.Disk      // kept separately, because d.label is replaced if the disk gets a new id

	marker, _, markerErr := d.readOptionalFile(ListFile)
	belongsToStore := d.label.Store != "" || string(marker) == listText
	if belongsToStore {
		d.foreignEntries = nil
	}
	return cmp.Or(markerErr, labelErr)
}

// readKeyFiles reads the folder's key files into d.keys. It skips unreadable files, and returns the last such error.
func (d *Disk) readKeyFiles() (lastErr error) {
	d.keys = map[string][]byte{}
	for _, name := range keyFiles() {
		key, found, err := d.readOptionalFile(name)
		if err != nil {
			lastErr = err
		} else if found {
			d.keys[name] = key
		}
	}
	return lastErr
}

// readServerDirs records whether the folder has the raft log of an om, and what the folder's first datanode has stored
// about itself: its cluster, its id, and the path of the folder during its last run.
func (d *Disk) readServerDirs() (err error) {
	d.hasOM, err = presence.Exists(filepath.Join(d.Path, omDirName, "log"))

	// Errors are ignored here, because the datanode reports unreadable ids when it starts.
	datanodeDir := filepath.Join(d.Path, firstDatanodeDir)
	d.cluster, _ = datanode.ClusterOf(datanodeDir)
	d.node, _ = datanode.IDOf(datanodeDir)
	d.lastPath = strings.TrimSuffix(datanode.LastPathOf(datanodeDir), "/"+firstDatanodeDir)
	return err
}

// readOptionalFile reads a file in the folder. ok reports whether that has succeeded. A missing file is not an error.
func (d *Disk) readOptionalFile(name string) (content []byte, ok bool, err error) {
	content, err = sectors.ReadFile(filepath.Join(d.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return content, false, nil
	}
	return content, err == nil, err
}

func (d *Disk) measure() {
	if u, err := d.fileSystem().Usage(d.Path); err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.capacity = u.Capacity
		d.free = u.Free
	}
}

// watch checks once, in the background, whether the folder has changed since it was examined, for example by a mount or
// an unmount. If not, it updates the disk's free space. The kernel answers from its caches, so a sleeping disk does not
// wake up.
func (d *Disk) watch() {
	d.mu.Lock()
	examined := d.examined
	before := d.stat
	wasEverUsed := d.id != ""
	isInUse := wasEverUsed && d.ended == nil
	d.mu.Unlock()
	if !examined {
		return
	}
	if !d.watching.CompareAndSwap(false, true) { // the previous check is still running
		return
	}

	go func() { // the caller must not wait for a disk that hangs
		defer d.watching.Store(false)
		if !d.hasFolderChanged(before, wasEverUsed, isInUse) {
			d.measure()
			return
		}
		if isInUse {
			d.Fail(fmt.Errorf("its files are gone; is it mounted at %s?", d.mount))
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.changed = true // the folder will be examined again
	}()
}

// hasFolderChanged reports whether the folder differs from its earlier stat in a way that calls for a new examination.
// Which differences matter depends on whether the store has ever used the folder, and whether it still does.
func (d *Disk) hasFolderChanged(before folderStat, wasEverUsed, isInUse bool) bool {
	now := statWithAccess(d.Path)
	if !now.isSameFolder(before) || now.isDir != before.isDir {
		return true
	}
	if isInUse {
		return d.lock.Check() != nil // a folder that was emptied keeps its inode, but loses the lock file
	}

	// An unused folder may have become usable, through new permissions or a change of its entries.
	if now.access != before.access {
		return true
	}
	if wasEverUsed {
		return false // the modification time proves nothing, because the store's own writes have changed it
	}
	return !now.modified.Equal(before.modified)
}

// The delay before a failed disk is retried starts at shortestPause and doubles up to longestPause.
const (
	shortestPause = time.Minute
	longestPause  = time.Hour
)

// renewIfDue returns a new Disk for the same path if d is out of use and the folder is due to be examined
// again. Otherwise it returns nil.
func (d *Disk) renewIfDue() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.ended == nil: // still in use
		return nil
	case d.changed: // a folder that has changed is due at once
		return &Disk{Path: d.Path, fs: d.fs, pause: shortestPause}
	case !d.retryAt.IsZero() && time.Now().After(d.retryAt):
		return &Disk{Path: d.Path, fs: d.fs, pause: min(2*d.pause, longestPause)}
	}
	return nil
}
