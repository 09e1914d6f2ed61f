package standalone

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// tablesLocation is the location of om's tables. The tables are a cache of the journal, and the labels record
// the name of their folder. Rebuilt tables always get a new folder name, because a hung om still holds the
// lock on the old folder, and because a returning disk may contain outdated tables.
type tablesLocation struct {
	disk *disks.Disk
	dir  string
}

var (
	errNoDisk     = errors.New("no disk works")
	errTablesFull = errors.New("the disk of the metadata database is full, so the database moves to another disk")
	errDiskLeaves = errors.New("the disk of the metadata database is being removed, so the database moves")
)

// chooseLocation decides where the next om keeps its tables. failures counts the consecutive failures of om. previous
// is the location that the previous om used.
func (p *journalOM) chooseLocation(ctx context.Context, previous tablesLocation, failures int) (tablesLocation, error) {
	works := func(d *disks.Disk) bool { return d.Trouble() == nil && checkDisk(ctx, p.set, d) == nil }
	isFirstOM := previous.disk == nil
	getsSecondTry := failures == 1 && !isFirstOM // a rebuild takes long, so one failure does not justify it
	if getsSecondTry && works(previous.disk) {
		return previous, nil
	}
	p.dropOldTables(previous) // those of a failed attempt
	// The first om looks for the tables of the server's last run: in the user's metadata folder if that is usable, and
	// otherwise on all disks. In any other case, the tables are rebuilt under a new name.
	candidates := p.set.InUse()
	var rebuildOn *disks.Disk // for rebuilt tables
	if failures <= 2 {        // the user's folder is given up when rebuilt tables have failed too
		if rebuildOn = p.c.metadataFolder(p.set).usable(ctx); rebuildOn != nil {
			candidates = []*disks.Disk{rebuildOn}
		}
	}
	if isFirstOM {
		if tables, found := p.findTablesOfLastRun(ctx, candidates); found {
			return tables, nil
		}
	}
	if rebuildOn == nil {
		avoid := filepath.Dir(previous.dir)
		rebuildOn = p.set.MostFreeSpace(avoid)
	}
	if rebuildOn == nil {
		return previous, errNoDisk
	}
	newName := disks.TablesPrefix + strings.ToLower(rand.Text()[:8])
	return tablesLocation{rebuildOn, filepath.Join(rebuildOn.Path, newName)}, nil
}

// findTablesOfLastRun searches some disks for the tables from the server's last run. The labels record the name of
// their folder, but not its disk.
func (p *journalOM) findTablesOfLastRun(ctx context.Context, candidates []*disks.Disk) (_ tablesLocation, found bool) {
	for _, d := range candidates {
		dir := filepath.Join(d.Path, p.set.Tables())
		checkExists := func() error {
			_, err := os.Stat(dir)
			return err
		}
		if p.set.Tables() != "" && p.set.Do(ctx, d, checkExists) == nil {
			return tablesLocation{d, dir}, true
		}
	}
	return tablesLocation{}, false
}

// checkDisk returns an error if a disk cannot be written to, unless it is only full.
func checkDisk(ctx context.Context, set *disks.Set, d *disks.Disk) error {
	return set.Do(ctx, d, func() error {
		if err := d.Ended(); err != nil {
			return err
		}
		path := filepath.Join(d.Path, "disk-check")
		err := atomicfile.ReplaceFile(path, nil, atomicfile.Sync)
		if err == nil || errors.Is(err, syscall.ENOSPC) {
			_ = os.Remove(path) // a leftover does no harm
			return nil
		}
		d.Fail(err)
		return err
	})
}

// watchDisk returns an error when om must leave the disk with its tables: the disk fails, hangs, is full or is being
// removed. It returns nil when ctx is done. It tests the disk rather than om, because om may merely be slow.
//
// The disk of an idle om is not accessed, so that it can spin down. A disk that counts as asleep gets extra time to
// answer. So while om makes changes, an occasional check marks the disk as awake, and a hang is noticed sooner.
func (p *journalOM) watchDisk(ctx context.Context, tables tablesLocation) error {
	inUse := p.set.InUse()
	for range ticks.Every(ctx, watchInterval) {
		if now := p.set.InUse(); !slices.Equal(now, inUse) && p.trouble() == nil {
			inUse = now
			p.dropOldTables(tables) // a disk that returns may have old tables
		}
		if p.leaving.Swap(nil) == tables.disk { // vacate has asked om to leave this disk
			return errDiskLeaves
		}
		err := tables.disk.Ended()
		hasMadeChanges := p.changed.Swap(false)
		mayHang := p.trouble() != nil || p.quiet() > shortSilence
		wronglyCountsAsAsleep := hasMadeChanges && p.set.Asleep(tables.disk)
		needsCheck := mayHang || wronglyCountsAsAsleep
		if err == nil && needsCheck {
			err = checkDisk(ctx, p.set, tables.disk)
		} else if err == nil && p.shouldMove(ctx, tables) {
			return errTablesFull
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("the disk of the metadata database is lost: %w", err)
		}
	}
	return nil
}

// vacate asks om to leave the disk at a path, and reports whether om works elsewhere.
func (p *journalOM) vacate(path string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tables.disk.Path == path {
		p.leaving.Store(p.tables.disk)
		return false
	}
	return p.address != ""
}

// omReserve returns how many bytes om keeps free on a disk with this capacity.
func (c *Cluster) omReserve(capacity uint64) uint64 {
	return om.Reserve(uint64(c.opts.Conf.Size("mini.om.min.free.space")), capacity)
}

// shouldMove reports whether om's tables should move to another disk because their disk is full. The other disk needs
// space for twice their size. The old disk has less than that after the move, so the tables do not move back. Tables in
// Options.TablesDir never move for lack of space, because that folder's free space is not tracked.
func (p *journalOM) shouldMove(ctx context.Context, tables tablesLocation) bool {
	// headroom returns the free bytes beyond what om needs to accept writes. It is negative on a full disk.
	headroom := func(d *disks.Disk) int64 {
		capacity, free := d.Space()
		reserve := p.c.omReserve(capacity)
		return int64(free) - int64(reserve+reserve/8) // once om refuses writes, it goes on only with an eighth more
	}
	target := p.set.MostFreeSpace(tables.disk.Path)
	if _, stuck := p.set.Limits(); stuck != nil || target == nil {
		return false
	}
	if headroom(tables.disk) >= 0 || headroom(target) <= 0 {
		return false
	}
	var tablesBytes int64
	err := p.set.Do(ctx, tables.disk, func() error {
		return filepath.Walk(tables.dir, func(_ string, info os.FileInfo, err error) error {
			if err == nil {
				tablesBytes += info.Sys().(*syscall.Stat_t).Blocks * 512 // stat counts the allocated sectors
			}
			return err
		})
	})
	return err == nil && headroom(target) > 2*tablesBytes
}

// dropOldTables deletes outdated folders of tables from all disks, in the background. It keeps the folder that the
// labels name, and any folder that an om has locked.
func (p *journalOM) dropOldTables(current tablesLocation) {
	if current.disk == nil { // no om has run yet
		return
	}
	for _, d := range append(p.set.InUse(), current.disk) { // current may be in Options.TablesDir, outside the set
		var lockFiles []string
		findLocks := func() (err error) { // a folder without the lock file is not om's
			lockFiles, err = filepath.Glob(filepath.Join(d.Path, disks.TablesPrefix+"????????", "in_use.lock"))
			return err
		}
		if d.Trouble() != nil {
			continue
		}
		if err := p.set.Do(context.Background(), d, findLocks); err != nil {
			continue
		}
		for _, lock := range lockFiles {
			if dir := filepath.Dir(lock); filepath.Base(dir) != p.set.Tables() {
				go deleteTablesIfUnused(dir) // it may hang like any use of a disk
			}
		}
	}
}

// deleteTablesIfUnused deletes a folder with tables, unless an om still holds its lock.
func deleteTablesIfUnused(dir string) {
	if dataformat.CheckDir(dir) != nil { // an older store has the same folder for its tables
		return
	}
	if lock, err := dirlock.Acquire(dir); err == nil {
		_ = errors.Join(os.RemoveAll(dir), lock.Release()) // the next om tries again
	}
}

// displaced reports whether the tables are outside the folder that the user chose with Options.TablesDir.
func (p *journalOM) displaced() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	wanted := p.c.opts.TablesDir
	runsElsewhere := p.address != "" && p.tables.disk.Path != wanted
	return wanted != "" && runsElsewhere
}
