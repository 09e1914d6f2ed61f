package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

// InCluster returns the configuration of an om in a cluster that one command line has formed.
func InCluster(cfg om.Config) om.Config {
	cfg.JoinOnly = true
	cfg.Blocks.AcrossMachines = true
	cfg.Repair.AlwaysBalance = true
	return cfg
}

// memberOM keeps the om of a machine in a cluster running, in a process of its own. Its metadata is
// never copied between disks: on another disk, the om begins with an empty directory and rejoins its group.
type memberOM struct {
	machine *clusterMember
	id      string // "" if this machine has no om
	log     zerolog.Logger

	userFolder *metadataFolder
	disk       atomic.Pointer[disks.Disk] // with the om's directory
	leaving    atomic.Pointer[disks.Disk] // see vacate
}

// joinWait is how long an om may take to join its group from an empty directory while another disk has metadata.
const joinWait = 15 * time.Second

// omDir returns the directory of an om on a disk.
func omDir(d *disks.Disk) string { return filepath.Join(d.Path, "om") }

// keepRunning runs this machine's om, and restarts it whenever it exits, until ctx is done. An om that was stopped in
// order to move to another disk restarts at once. After a failure, the restart is delayed.
func (p *memberOM) keepRunning(ctx context.Context) {
	// The user may have chosen a folder for the metadata, which chooseDisk considers. Its disk may be mounted late.
	p.userFolder = p.machine.c.metadataFolder(p.machine.set)
	p.machine.c.awaitMetadataFolder(ctx)

	var moveTo *disks.Disk // the destination, if the last om was stopped in order to move
	failuresInARow := 0
	for ctx.Err() == nil {
		began := time.Now()
		err := errNoDisk
		if disk := p.chooseDisk(ctx, moveTo); disk != nil { // always moveTo, if that is set
			moveTo, err = p.run(ctx, disk)
		}
		if wasStoppedOnPurpose := moveTo != nil || ctx.Err() != nil; wasStoppedOnPurpose {
			failuresInARow = 0
			continue
		}

		if time.Since(began) > longestPause {
			failuresInARow = 0 // the om has run for a good while, so earlier failures no longer count
		}
		failuresInARow++
		ticks.Sleep(ctx, pauseAfterFailure(p.log, err, p.folder(), failuresInARow))
	}
}

// chooseDisk returns the disk on which to start the om, or nil if no disk works. The first choice is moveTo, the target
// of a planned move, which may be nil. Otherwise the om continues with its newest metadata. If no disk has any, the om
// starts in an empty directory, and gets the metadata from the other oms.
func (p *memberOM) chooseDisk(ctx context.Context, moveTo *disks.Disk) *disks.Disk {
	const avoidNone = ""
	return cmp.Or(moveTo, p.diskWithNewestMetadata(ctx), p.diskForNewDirectory(ctx, avoidNone))
}

// run starts an om process with its directory on the given disk, and supervises it until it fails, has to move, or ctx
// ends. If the om was stopped in order to move, moveTo is its new disk. err says why the process has ended.
func (p *memberOM) run(ctx context.Context, disk *disks.Disk) (moveTo *disks.Disk, err error) {
	p.disk.Store(disk)
	settings, err := p.settings(disk)
	if err != nil {
		return nil, err
	}

	// On a single machine, om sends its log entries to this process over sockets. An om in a cluster writes its raft
	// log itself, and needs no such sockets.
	const socketCount = 0
	process, err := p.machine.c.launchOM(ctx, settings, socketCount)
	if err != nil {
		return nil, err
	}
	err = superviseOM(ctx, process, func(ctx context.Context) (err error) {
		moveTo, err = p.watch(ctx, disk)
		return err
	})

	// The om may have exited because of its disk. A failed check takes the disk out of use, so the restart avoids it.
	if ctx.Err() == nil {
		_ = checkDisk(ctx, p.machine.set, disk)
	}
	return moveTo, err
}

// settings returns the settings of this machine's om, with its directory on the given disk.
func (p *memberOM) settings(disk *disks.Disk) (*conf.Config, error) {
	keyDisk := p.diskWithKeyFiles(disk)
	if keyDisk == nil {
		return nil, errNoDisk
	}

	cluster := p.machine.c
	defaults := p.machine.role.Settings(p.machine.Topology) // the ids and addresses of all oms
	defaults["ozone.om.db.dirs"] = omDir(disk)
	defaults["ozone.om.s3.secret.key.file"] = filepath.Join(keyDisk.Path, disks.SecretKey)
	defaults["mini.om.encoding.default"] = cluster.scheme()
	defaults["mini.log.level"] = "error" // om need not repeat this server's warnings about the settings
	settings, err := cluster.settings(keyDisk.Path, defaults)
	if err != nil {
		return nil, err
	}

	// The id is not among the defaults, because a setting of the user would then override it.
	const source = "local" // where messages say that the value has come from
	err = settings.Set("ozone.om.node.id", p.id, source)
	return settings, err
}

// diskWithKeyFiles returns the disk from which an om that runs on omDisk should read the key files, or nil if no disk
// works. Every data disk has these files, but a separate folder that the user has chosen for the metadata does not.
func (p *memberOM) diskWithKeyFiles(omDisk *disks.Disk) *disks.Disk {
	if !p.isUserChosenFolder(omDisk) {
		return omDisk
	}
	const avoidNoDisk = ""
	return p.machine.set.MostFreeSpace(avoidNoDisk) // any working data disk will do
}

// isUserChosenFolder reports whether disk stands for the folder that the user has chosen for the metadata
// (Options.TablesDir), rather than for a data disk.
func (p *memberOM) isUserChosenFolder(disk *disks.Disk) bool { return disk == p.userFolder.disk }

// watch runs beside a newly started om, and returns when the om must leave its current disk: with an error if that disk
// has failed, or with the disk on which to restart the om. When ctx ends, both results are nil. Meanwhile, watch
// deletes outdated metadata from the other disks.
func (p *memberOM) watch(ctx context.Context, current *disks.Disk) (restartOn *disks.Disk, _ error) {
	run := &omRun{disk: current, startedAt: time.Now()}
	for range ticks.Every(ctx, watchInterval) {
		if err := current.Ended(); err != nil {
			return nil, fmt.Errorf("the disk of the metadata is lost: %w", err)
		}
		if moveTo := p.cleanUpAndPlanMove(ctx, run); moveTo != nil {
			return moveTo, nil
		}
	}
	return nil, nil
}

// omRun is what memberOM.watch remembers about one om process.
type omRun struct {
	disk         *disks.Disk
	startedAt    time.Time
	cleanedDisks []*disks.Disk // the disks that were usable when outdated metadata was last deleted
}

// cleanUpAndPlanMove deletes outdated metadata from this machine's disks, and returns the disk to which the om should
// move now, or nil if it should stay.
//
// A move copies nothing: the om restarts in an empty directory, and fetches the metadata from the other oms. So moves
// and deletions both give up a copy of the metadata, and must wait until all three oms are up to date.
func (p *memberOM) cleanUpAndPlanMove(ctx context.Context, run *omRun) (moveTo *disks.Disk) {
	desired := p.desiredDisk(ctx, run.disk)
	usable := p.usable(ctx)
	needsMove := desired != run.disk
	needsCleanup := !slices.Equal(run.cleanedDisks, usable) // a disk that appears may have old metadata
	if !needsMove && !needsCleanup {
		return nil
	}

	if !p.machine.allOMsKeepUp(ctx) {
		// Give up no copy now. The only move allowed is back to a disk with newer metadata, in case our own om has
		// failed to catch up after an earlier move.
		return p.fallbackDisk(ctx, run.disk, run.startedAt)
	}

	if err := p.deleteOutdatedMetadata(ctx, run.disk, usable); err != nil && ctx.Err() == nil {
		p.log.Warn().Err(err).Msg("could not delete outdated metadata")
	}
	run.cleanedDisks = usable // even after a failure: leftovers wait for the next move or change of disks

	if needsMove && p.mayMoveNow(ctx, desired) {
		return desired
	}
	return nil
}

// fallbackDisk returns the disk to which a lagging om should go back, or nil if it should stay on currentDisk.
//
// An om may start without its newest metadata, after a move or because a disk was mounted late. It normally catches up
// from the raft leader. But if there is no leader, its only way forward is the metadata on its previous disk.
func (p *memberOM) fallbackDisk(ctx context.Context, currentDisk *disks.Disk, omStartedAt time.Time) *disks.Disk {
	newest := p.diskWithNewestMetadata(ctx)
	if newest == nil || newest == currentDisk {
		return nil
	}
	// Give the om some time to join the raft group. Once it has joined, currentDisk counts as the newest.
	if mayStillCatchUp := time.Since(omStartedAt) <= joinWait; mayStillCatchUp {
		return nil
	}
	return newest
}

// mayMoveNow reports whether the om may begin its move to the target disk. The target must be free of metadata, and it
// must be this om's turn, so that no two oms of the cluster move at once.
func (p *memberOM) mayMoveNow(ctx context.Context, target *disks.Disk) bool {
	isTargetEmpty := p.joinedAt(ctx, target).IsZero() // no om has ever joined the raft group from there
	return isTargetEmpty && p.hasTurn(time.Now())
}

// hasTurn reports whether this om may begin a move. The oms take turns by the clock, and in the second half of a turn
// the others notice the move. If wrong clocks let two oms move at once, both return after joinWait.
func (p *memberOM) hasTurn(now time.Time) bool {
	const turn = 3 * watchInterval
	elapsed := time.Duration(now.UnixNano())
	whoseTurn := p.machine.role.OMs[int(elapsed/turn)%machines.OMs]
	isFirstHalf := elapsed%turn < turn/2
	return whoseTurn.ID == p.id && isFirstHalf
}

// usable returns the disks on which the om can have its directory.
func (p *memberOM) usable(ctx context.Context) []*disks.Disk {
	list := p.machine.set.InUse()
	if preferred := p.userFolder.usable(ctx); preferred != nil {
		list = append(list, preferred)
	}
	return list
}

// diskForNewDirectory returns the best disk for an empty directory, if possible not the one at the path avoid, or nil.
func (p *memberOM) diskForNewDirectory(ctx context.Context, avoid string) *disks.Disk {
	return cmp.Or(p.userFolder.usable(ctx), p.machine.set.MostFreeSpace(avoid))
}

// desiredDisk returns the disk on which the om should run. That is its current disk, unless there is a reason to move:
// the folder that the user has chosen for the metadata has become usable, or the current disk is being removed.
func (p *memberOM) desiredDisk(ctx context.Context, current *disks.Disk) *disks.Disk {
	// The alternative is the user's folder if that is usable, or else the emptiest other disk.
	alternative := p.diskForNewDirectory(ctx, current.Path)
	if alternative == nil {
		return current
	}
	isBeingRemoved := current == p.leaving.Load()
	if p.isUserChosenFolder(alternative) || isBeingRemoved {
		return alternative
	}
	return current
}

// diskWithNewestMetadata returns the disk with this om's most recent metadata, or nil if no disk has metadata.
//
// Each time the om moves, it joins the oms' raft group afresh from a new directory, and stops updating the old one.
// Every directory records the time of that join, so the latest time marks the newest metadata.
func (p *memberOM) diskWithNewestMetadata(ctx context.Context) (last *disks.Disk) {
	var latest time.Time
	for _, d := range p.usable(ctx) {
		if at := p.joinedAt(ctx, d); at.After(latest) {
			last = d
			latest = at
		}
	}
	return last
}

// joinedAt returns when the om's directory on a disk joined the group. The time is zero if it never has, or if the disk
// does not answer.
func (p *memberOM) joinedAt(ctx context.Context, d *disks.Disk) time.Time {
	var at time.Time
	err := p.machine.set.Do(ctx, d, func() error {
		at = raftnode.JoinedAt(omDir(d))
		return nil
	})
	if err != nil {
		return time.Time{}
	}
	return at
}

// deleteOutdatedMetadata deletes from allDisks the metadata that this machine no longer needs: the journal from its
// time as a single server, and the directories that its om used before it moved to activeDisk.
func (p *memberOM) deleteOutdatedMetadata(ctx context.Context, activeDisk *disks.Disk, allDisks []*disks.Disk) error {
	diskSet := p.machine.set

	// Each om directory records the cluster to which it belongs. Read ours, so that foreign directories can be spared.
	var ourIdentity raftnode.Identity
	err := diskSet.Do(ctx, activeDisk, func() error { // Do gives up on a disk that hangs
		ourIdentity = raftnode.ReadIdentity(omDir(activeDisk))
		return nil
	})
	if err != nil {
		return err
	}

	var errs []error
	for _, disk := range allDisks {
		// allDisks may include a separate folder that the user has chosen for om's database. It never had a journal.
		if !p.isUserChosenFolder(disk) {
			errs = append(errs, diskSet.EraseJournal(ctx, disk))
		}
		discard := func() error { return discardEarlierOMDir(disk, activeDisk, ourIdentity) }
		errs = append(errs, diskSet.Do(ctx, disk, discard))
	}
	return errors.Join(errs...)
}

// discardEarlierOMDir deletes the metadata that our om has left behind on diskToClean. The om now runs on activeDisk,
// which is never touched.
func discardEarlierOMDir(diskToClean, activeDisk *disks.Disk, ourIdentity raftnode.Identity) error {
	if diskToClean.Path == activeDisk.Path {
		return nil
	}
	if ourIdentity.Cluster == "" {
		return nil // our identity is unknown, so nothing can be shown to be ours
	}
	dir := omDir(diskToClean)
	if raftnode.ReadIdentity(dir) != ourIdentity {
		return nil // keep metadata of another cluster, or from before a disaster recovery
	}
	return raftnode.DiscardState(dir)
}

// vacate asks the om to leave the disk at a path, and reports whether the om is elsewhere.
func (p *memberOM) vacate(path string) bool {
	disk := p.disk.Load()
	if disk == nil || disk.Path != path {
		return true
	}
	p.leaving.Store(disk)
	return false
}

// folder returns the path of the om's disk, or "" if there is none.
func (p *memberOM) folder() string {
	if disk := p.disk.Load(); disk != nil {
		return disk.Path
	}
	return ""
}

// isOutsideTablesDir reports whether the om works outside the folder that the user has chosen with Options.TablesDir.
func (p *memberOM) isOutsideTablesDir() bool {
	wanted := p.machine.c.opts.TablesDir
	isElsewhere := p.folder() != "" && p.folder() != wanted
	return wanted != "" && isElsewhere
}

func (p *memberOM) pagesAddress() string {
	if p.id == "" {
		return ""
	}
	return p.machine.c.opts.Conf.Dial("ozone.om.http-address")
}
