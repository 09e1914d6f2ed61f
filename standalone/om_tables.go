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
	"github.com/mini-ozone/mini-ozone/internal/system/ballast"
	"github.com/mini-ozone/mini-ozone/internal/system/dirlock"
	"github.com/mini-ozone/mini-ozone/internal/system/glob"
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

// chooseLocation decides where the om process that is about to start keeps its tables (its database). The tables are
// only a cache: in a new folder, om rebuilds them from the journal. But a rebuild is slow, so existing tables are
// reused unless om keeps failing with them.
//
// previous is the location of the last attempt, or zero at the server's startup. failures counts the attempts that have
// failed in a row. If no disk works, the result is previous, with errNoDisk.
func (p *journalOM) chooseLocation(ctx context.Context, previous tablesLocation, failures int) (tablesLocation, error) {
	if isServerStartup := previous.disk == nil; isServerStartup {
		return p.chooseLocationAtStartup(ctx, failures)
	}
	// This is a restart, so failures is at least 1. A single failure does not justify a rebuild.
	if failures == 1 && p.diskWorks(ctx, previous.disk) {
		return previous, nil
	}

	// Delete what failed rebuilds have left behind. The last complete tables are kept.
	p.dropOldTables(previous)

	// The disks can fill up between the decision to move and the rebuild. The last complete tables still serve reads.
	rebuildHasFailed := filepath.Base(previous.dir) != p.set.TablesFolderName()
	hasRoom := func(disk *disks.Disk) bool { return p.headroom(disk) > 0 }
	if inUse := p.set.InUse(); rebuildHasFailed && !slices.ContainsFunc(inUse, hasRoom) {
		if tables, found := p.findTablesOfLastRun(ctx, inUse); found {
			return tables, nil
		}
	}

	userFolder := p.userChosenFolder(ctx, failures) // nil if it is unset or unusable, or om has failed too often
	return p.chooseLocationForRebuild(userFolder, previous)
}

// chooseLocationAtStartup returns the location of om's tables from the server's last run, or else a location in which
// to rebuild them. failures counts the failed attempts to start om: after too many, a folder that the user has chosen
// for the tables is given up in favor of the data disks.
func (p *journalOM) chooseLocationAtStartup(ctx context.Context, failures int) (tablesLocation, error) {
	candidates := p.set.InUse()
	userFolder := p.userChosenFolder(ctx, failures)
	if userFolder != nil { // the user wants the tables there, even if that takes a rebuild
		candidates = []*disks.Disk{userFolder}
	}
	if tables, found := p.findTablesOfLastRun(ctx, candidates); found {
		return tables, nil
	}

	var noPrevious tablesLocation
	return p.chooseLocationForRebuild(userFolder, noPrevious)
}

// chooseLocationForRebuild returns a new, empty location for om's tables: in userFolder unless that is nil, and else on
// the emptiest data disk. If no disk works, it returns the previous location with errNoDisk.
func (p *journalOM) chooseLocationForRebuild(userFolder *disks.Disk, previous tablesLocation) (tablesLocation, error) {
	if userFolder != nil {
		return newTablesLocation(userFolder), nil
	}
	diskToAvoid := filepath.Dir(previous.dir) // it may be the reason why om has failed
	if disk := p.set.MostFreeSpace(diskToAvoid); disk != nil {
		return newTablesLocation(disk), nil
	}
	return previous, errNoDisk
}

// diskWorks reports whether a disk has no known fault, and passes a test write.
func (p *journalOM) diskWorks(ctx context.Context, disk *disks.Disk) bool {
	return disk.Trouble() == nil && checkDisk(ctx, p.set, disk) == nil
}

// userChosenFolder returns the folder that the user has chosen for om's tables (Options.TablesDir). It returns nil if
// there is none, if it is unusable, or if om has failed so often in a row that the folder is given up.
func (p *journalOM) userChosenFolder(ctx context.Context, failures int) *disks.Disk {
	const maxAttempts = 3 // two with the existing tables, and one with rebuilt tables
	if failures >= maxAttempts {
		return nil
	}
	return p.c.metadataFolder(p.set).usable(ctx)
}

// newTablesLocation returns a location for om's tables on a disk, in a folder with a new random name.
func newTablesLocation(disk *disks.Disk) tablesLocation {
	name := disks.TablesPrefix + strings.ToLower(rand.Text()[:8])
	return tablesLocation{disk: disk, dir: filepath.Join(disk.Path, name)}
}

// findTablesOfLastRun searches the candidate disks for the tables that om used during the server's last run. The store
// records the name of their folder, but not which disk has it.
func (p *journalOM) findTablesOfLastRun(ctx context.Context, candidates []*disks.Disk) (_ tablesLocation, found bool) {
	folderName := p.set.TablesFolderName()
	if folderName == "" { // the store is new, or has just been recovered
		return tablesLocation{}, false
	}
	for _, disk := range candidates {
		dir := filepath.Join(disk.Path, folderName)
		checkExists := func() error {
			_, err := os.Stat(dir)
			return err
		}
		if p.set.Do(ctx, disk, checkExists) == nil { // Do gives up on a disk that hangs
			return tablesLocation{disk: disk, dir: dir}, true
		}
	}
	return tablesLocation{}, false
}

// checkDisk marks a disk as failed if it is no longer mounted, or if a small write fails. It also returns an error if
// the disk hangs or is already out of use.
func checkDisk(ctx context.Context, set *disks.Set, d *disks.Disk) error {
	return set.Do(ctx, d, func() error {
		if err := d.Ended(); err != nil {
			return err
		}
		err := set.CheckStillMounted(d) // the bare mount point would pass the write
		if err == nil {
			err = checkWritable(d.Path, atomicfile.Sync) // a disk that is merely full passes
		}
		if err != nil {
			d.Fail(err)
		}
		return err
	})
}

// checkWritable writes and removes a file in dir. A full disk or quota is no error. Tests replace sync.
func checkWritable(dir string, sync func(path string) error) error {
	path := filepath.Join(dir, "disk-check")
	if err := atomicfile.ReplaceFile(path, nil, sync); err != nil && !ballast.IsFull(err) {
		return err
	}
	_ = os.Remove(path) // a leftover does no harm
	return nil
}

// watchDisk runs beside om, and returns an error when om must leave the disk with its tables. It returns nil when ctx
// is done. Whenever the set of working disks changes, watchDisk also deletes outdated tables, which a returning disk
// may have brought along.
func (p *journalOM) watchDisk(ctx context.Context, tables tablesLocation) error {
	disksAtLastCleanup := p.set.InUse()
	for range ticks.Every(ctx, watchInterval) {
		working := p.set.InUse()
		needsCleanup := !slices.Equal(working, disksAtLastCleanup)
		// Until om is up, the tables that it is building are not recorded yet, and would count as outdated.
		if needsCleanup && p.whyDown() == nil {
			disksAtLastCleanup = working
			p.dropOldTables(tables)
		}

		if p.takeVacateRequest(tables.disk) { // the operator is removing the disk
			return errDiskLeaves
		}
		if err := p.checkTablesMayStay(ctx, tables); err != nil {
			return err
		}
	}
	return nil
}

// checkTablesMayStay returns an error if om's tables must leave their disk, because the disk has failed, hangs or is
// full. It runs every few seconds, and each call checks either the disk's health or its free space.
func (p *journalOM) checkTablesMayStay(ctx context.Context, tables tablesLocation) error {
	whyOutOfUse := tables.disk.Ended() // nil unless the store has already given up on the disk
	needsTestWrite := p.needsTestWrite(tables.disk)
	switch {
	case whyOutOfUse != nil:
		return wrapTablesDiskError(ctx, whyOutOfUse)
	case needsTestWrite:
		testErr := checkDisk(ctx, p.set, tables.disk)
		return wrapTablesDiskError(ctx, testErr) // nil if the test has passed
	case p.shouldMoveForSpace(ctx, tables):
		return errTablesFull
	}
	return nil
}

// takeVacateRequest reports whether vacate has asked om to leave currentDisk. It clears the request, so that the
// request causes only one restart. A request for another disk is cleared too, because om has left that disk already.
func (p *journalOM) takeVacateRequest(currentDisk *disks.Disk) bool {
	return p.leaving.Swap(nil) == currentDisk
}

// needsTestWrite reports whether there is a reason to test the disk with om's tables. The disk is not tested all the
// time, because it could then never spin down.
func (p *journalOM) needsTestWrite(disk *disks.Disk) bool {
	hasWrittenSinceLastCall := p.changed.Swap(false)

	// If om does not answer, only a test shows whether the disk hangs or om is merely slow.
	if p.whyDown() != nil || p.sinceLastAnswer() > shortSilence {
		return true
	}

	// p.set does not see om's writes, so it may take a spinning disk to be asleep, and then mistake a hang for a slow
	// spin-up. A test write shows p.set that the disk is awake.
	return hasWrittenSinceLastCall && p.set.Asleep(disk)
}

// wrapTablesDiskError reports err as the loss of the disk with om's tables. It returns nil if err is nil. It also
// returns nil once ctx has ended, because a cancelled test says nothing about the disk.
func wrapTablesDiskError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("the disk of the metadata database is lost: %w", err)
}

// vacate asks om to move its tables off the disk at path, and does not wait for the move. It reports whether om is
// already up and running on another disk.
func (p *journalOM) vacate(path string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tables.disk.Path == path {
		p.leaving.Store(p.tables.disk) // watchDisk sees the request, and has om restarted elsewhere
		return false
	}
	isReady := p.rpcAddress != "" // om has an address only while it accepts requests
	return isReady
}

// omReserve returns how many bytes om keeps free on a disk with this capacity.
func (c *Cluster) omReserve(capacity uint64) uint64 {
	return om.Reserve(uint64(c.opts.Conf.Size("mini.om.min.free.space")), capacity)
}

// shouldMoveForSpace reports whether om's tables should move because their disk is full and another has enough space.
func (p *journalOM) shouldMoveForSpace(ctx context.Context, tables tablesLocation) bool {
	diskToAvoid := tables.disk.Path
	target := p.set.MostFreeSpace(diskToAvoid)
	if target == nil {
		return false
	}
	if _, whyReadOnly := p.set.Limits(); whyReadOnly != nil {
		return false // a move restarts om, which cannot start while its journal is read-only
	}
	// A disk's headroom is its free space minus the reserve that om needs in order to accept writes.
	isFull := p.headroom(tables.disk) < 0
	if !isFull || p.headroom(target) <= 0 {
		return false
	}

	tablesBytes, err := p.sizeOnDisk(ctx, tables)
	if err != nil {
		return false
	}
	// The factor of two keeps the tables from moving back and forth: the space that they free on the old disk is not
	// enough to make that disk a target.
	return p.headroom(target) > 2*tablesBytes
}

// headroom returns how many bytes a disk has free beyond those that om needs to accept writes. The result is negative
// for a full disk.
func (p *journalOM) headroom(disk *disks.Disk) int64 {
	// Only data disks are measured. For Options.TablesDir both values are 0, so that folder never counts as full.
	capacity, free := disk.Space()
	reserve := p.c.omReserve(capacity)
	needed := reserve + reserve/8 // om stops writes below its reserve, and resumes them only an eighth above it
	return int64(free) - int64(needed)
}

// sizeOnDisk returns how many bytes the file system has allocated for om's tables.
func (p *journalOM) sizeOnDisk(ctx context.Context, tables tablesLocation) (int64, error) {
	const statBlockBytes = 512
	var total int64
	addFile := func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			total += info.Sys().(*syscall.Stat_t).Blocks * statBlockBytes
		}
		return err
	}
	if err := p.set.Do(ctx, tables.disk, func() error { return filepath.Walk(tables.dir, addFile) }); err != nil {
		return 0, err
	}
	return total, nil
}

// dropOldTables deletes, in the background, the tables that earlier om processes have left behind. It keeps the folder
// that the store has recorded as the valid one, and any folder that an om still has locked.
//
// Besides the data disks, it searches the disk of lastUsed, which may be a separate folder (Options.TablesDir).
func (p *journalOM) dropOldTables(lastUsed tablesLocation) {
	for _, disk := range append(p.set.InUse(), lastUsed.disk) {
		for _, dir := range p.listTablesFolders(disk) {
			if filepath.Base(dir) != p.set.TablesFolderName() {
				go deleteTablesIfUnused(dir) // not waited for, because the disk may hang
			}
		}
	}
}

// listTablesFolders returns the paths of the folders with om's tables on a disk, or nil if the disk fails or hangs.
func (p *journalOM) listTablesFolders(disk *disks.Disk) (dirs []string) {
	if disk.Trouble() != nil {
		return nil
	}

	// The name of such a folder ends in eight random characters. A folder without the lock file is not om's.
	pattern := filepath.Join(disks.TablesPrefix+"????????", "in_use.lock")
	var lockFiles []string
	findLocks := func() (err error) {
		lockFiles, err = glob.In(disk.Path, pattern)
		return err
	}
	if err := p.set.Do(context.Background(), disk, findLocks); err != nil {
		return nil
	}

	for _, lockFile := range lockFiles {
		dirs = append(dirs, filepath.Dir(lockFile))
	}
	return dirs
}

// deleteTablesIfUnused deletes a folder with om's tables, unless an om holds its lock or it has an older data format.
func deleteTablesIfUnused(dir string) {
	// This build never writes the older format. So such tables belong to another store, which shares the parent folder.
	hasOlderFormat := dataformat.CheckDir(dir) != nil
	if hasOlderFormat {
		return
	}
	lock, err := dirlock.Acquire(dir)
	if err != nil {
		return
	}
	_ = errors.Join(os.RemoveAll(dir), lock.Release()) // the deletion is retried when om next starts
}

// isOutsideTablesDir reports whether the tables are outside the folder that the user chose with Options.TablesDir.
func (p *journalOM) isOutsideTablesDir() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	wanted := p.c.opts.TablesDir
	runsElsewhere := p.rpcAddress != "" && p.tables.disk.Path != wanted
	return wanted != "" && runsElsewhere
}
