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
	TablesPrefix = "tables-"
	oldOM        = "om"
	firstDir     = "datanode-1"
)

// listText is the content of the ListFile.
const listText = "This folder is one of several disks of a store.\n"

// contents describes what was found in a folder when it was examined.
type contents struct {
	label         label  // zero if there is none, or if it is damaged
	labelledAs    string // label.Disk as it was found; a folder that joins gets a new label
	cluster, node string // of its datanode
	lastPath      string // of the folder, when its datanode last ran
	hasOM         bool   // the folder has the state of an om with a log of its own
	keys          map[string][]byte
	markedNew     bool
	isEnrolled    bool     // the folder has a label or the ListFile, which may be damaged
	isCopy        bool     // the folder has the CopyFile
	others        []string // the folder's entries; nil if a store on several disks has written to the folder
	minIO         bool
	unmounted     error  // see CheckMounted
	unwritable    error  // see checkWritable
	isMissing     bool   // the folder does not exist
	resolved      string // the path without symbolic links
	mount         string
	device        uint64
	stat          folderStat
}

// blank reports whether the folder has no trace of a store.
func (c *contents) blank() bool {
	hasServer := c.node != "" || c.hasOM
	return c.label.Generation == 0 && !hasServer
}

// isBlankAndUnmarked reports whether the folder is blank, and no operator has confirmed with the NewFile that it should
// be.
func (c *contents) isBlankAndUnmarked() bool { return c.blank() && !c.markedNew }

// checkEmpty returns an error if a blank folder contains files that do not belong to the store. A datanode
// or om that was still running when its disk went away may have left a subfolder behind, which is ignored.
func (c *contents) checkEmpty() error {
	harmless := []string{"lost+found", "in_use.lock", ListFile + ".tmp", firstDir, ballast.Name}
	if c.markedNew {
		harmless = append(harmless, NewFile)
	}
	for _, name := range c.others {
		if !slices.Contains(harmless, name) && !strings.HasPrefix(name, TablesPrefix) {
			return fmt.Errorf("it is not empty: it has %q, which is not the store's; is the right disk mounted?", name)
		}
	}
	return nil
}

// checkOwner returns an error with the remedy if the server may not write to the folder.
func (d *Disk) checkOwner() error {
	if d.unwritable == nil {
		return nil
	}
	return fmt.Errorf("%w; run: mkdir -p %s && chown -R %d:%d %[2]s", d.unwritable, d.Path, os.Geteuid(), os.Getegid())
}

// checkNames returns an error if the store would overwrite or delete files that do not belong to it.
func (c *contents) checkNames() error {
	for _, name := range c.others {
		isReserved := name == labelFile || name == journalDir
		// In a folder with data of a store, a file of this name is taken for the store's own, even if it is damaged.
		isForeignList := name == ListFile && c.blank()
		if isReserved || isForeignList {
			return fmt.Errorf("it has %q, a name that the store needs for itself; use a new folder on that disk", name)
		}
	}
	return nil
}

// examine is the first operation of a Disk, and reads what the folder contains. It locks the folder
// only if a store has data there, and writes nothing otherwise.
func (d *Disk) examine(o *Options) (err error) {
	d.noteStat() // first, so that watch sees what changes from now on
	defer func() {
		if err != nil {
			d.Fail(err)
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.examined = true
	}()
	if err := dataformat.CheckDir(d.Path); err != nil {
		return err
	}
	entries, err := os.ReadDir(d.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.isMissing = err != nil
	d.unwritable = checkWritable(d.Path)
	has := map[string]bool{}
	for _, e := range entries {
		has[e.Name()] = true
		d.others = append(d.others, e.Name())
		if e.Name() == NewFile && e.Type().IsRegular() {
			info, err := e.Info()
			d.markedNew = err == nil && info.Size() == 0
		}
	}
	d.isEnrolled = has[labelFile] || has[ListFile]
	d.isCopy = has[CopyFile]
	d.resolved = resolve(d.Path)
	d.mount, d.device = mountOf(d.resolved)
	d.minIO = has[".minio.sys"]
	d.unmounted = CheckMounted(d.Path, o.Fstab)
	hasServer := has[oldOM] || has[firstDir]
	if has[labelFile] || hasServer {
		if err := d.claim(); errors.Is(err, syscall.EROFS) {
			// A read-only disk cannot be locked. It is read all the same, so that its datanode can serve reads.
			return errors.Join(err, d.read())
		} else if err != nil {
			return err
		}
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

// read fills in the label, the keys and the ids of the servers. It goes on after an unreadable file, and returns that
// error at the end. A missing file is no error.
func (d *Disk) read() (err error) {
	readFile := func(name string) ([]byte, bool) {
		content, readErr := sectors.ReadFile(filepath.Join(d.Path, name))
		if readErr != nil && !errors.Is(readErr, fs.ErrNotExist) {
			err = readErr
		}
		return content, readErr == nil
	}
	file, _ := readFile(labelFile)
	d.label, _ = parseLabel(file)
	d.labelledAs = d.label.Disk
	file, _ = readFile(ListFile)
	if d.label.Store != "" || string(file) == listText {
		d.others = nil // the folder is the store's, so its entries are not foreign
	}
	d.keys = map[string][]byte{}
	for _, name := range keyFiles() {
		if key, ok := readFile(name); ok {
			d.keys[name] = key
		}
	}
	hasOM, readErr := presence.Exists(filepath.Join(d.Path, oldOM, "log"))
	d.hasOM = hasOM
	err = cmp.Or(err, readErr)
	// Errors are ignored here, because the datanode reports unreadable ids when it starts.
	d.cluster, _ = datanode.ClusterOf(filepath.Join(d.Path, firstDir))
	d.node, _ = datanode.IDOf(filepath.Join(d.Path, firstDir))
	d.lastPath = strings.TrimSuffix(datanode.LastPathOf(filepath.Join(d.Path, firstDir)), "/"+firstDir)
	return err
}

func (d *Disk) measure() {
	if u, err := d.fileSystem().Usage(d.Path); err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.capacity = u.Capacity
		d.free = u.Free
	}
}

// watch checks in the background whether another folder has appeared at the path, and how full the disk is.
// The kernel answers from its caches, so a disk that sleeps does not wake up.
func (d *Disk) watch() {
	d.mu.Lock()
	examined := d.examined
	before := d.stat
	inUse := d.id != "" && d.ended == nil
	wasEverUsed := d.id != ""
	d.mu.Unlock()
	if !examined || !d.watching.CompareAndSwap(false, true) {
		return
	}
	go func() { // it may hang like an operation
		defer d.watching.Store(false)
		now := statWithAccess(d.Path)
		// Differences that do not matter are left out of the comparison by copying the old values.
		if wasEverUsed { // the store's own writes change this time
			now.modified = before.modified
		}
		if inUse { // a new owner or mode matters only to a folder that could not be used
			now.nearest = before.nearest
		}
		isUnchanged := now == before
		if isUnchanged && inUse { // a folder that was emptied keeps its inode, but loses the lock file
			isUnchanged = d.lock.Check() == nil
		}
		if isUnchanged {
			d.measure()
			return
		}
		if inUse {
			d.Fail(fmt.Errorf("its files are gone; is it mounted at %s?", d.mount))
		}
		d.mu.Lock()
		defer d.mu.Unlock()
		d.changed = true // the folder will be examined again
	}()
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
