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
	m   *clusterMember
	id  string // "" if this machine has no om
	log zerolog.Logger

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
	p.userFolder = p.m.c.metadataFolder(p.m.set)
	p.m.c.awaitMetadataFolder(ctx)

	var moveTo *disks.Disk // set if the last om was stopped in order to move to this disk
	var pause time.Duration
	consecutiveFailures := 0
	for ticks.Sleep(ctx, pause) {
		began := time.Now()
		err := errNoDisk
		if disk := p.chooseDisk(ctx, moveTo); disk != nil {
			moveTo, err = p.run(ctx, disk)
		}

		isMoving := moveTo != nil
		hasRunLong := time.Since(began) > longestPause
		if isMoving || hasRunLong {
			consecutiveFailures = 0
			pause = 0
		}
		if !isMoving && ctx.Err() == nil {
			consecutiveFailures++
			pause = pauseAfterFailure(p.log, err, p.folder(), consecutiveFailures)
		}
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
	process, err := p.m.c.launchOM(ctx, settings, socketCount)
	if err != nil {
		return nil, err
	}
	err = superviseOM(ctx, process, func(ctx context.Context) (err error) {
		moveTo, err = p.watch(ctx, disk)
		return err
	})

	// The om may have exited because of its disk. A failed check takes the disk out of use, so the restart avoids it.
	if ctx.Err() == nil {
		_ = checkDisk(ctx, p.m.set, disk)
	}
	return moveTo, err
}

// settings returns the settings of this machine's om, with its directory on the given disk.
func (p *memberOM) settings(disk *disks.Disk) (*conf.Config, error) {
	// Every data disk has the key files, but a separate folder that the user has chosen for the metadata does not.
	keyDisk := disk
	if p.isUserChosenFolder(disk) {
		if keyDisk = p.m.set.MostFreeSpace(""); keyDisk == nil {
			return nil, errNoDisk
		}
	}

	c := p.m.c
	defaults := p.m.role.Settings(p.m.Topology)
	defaults["ozone.om.db.dirs"] = omDir(disk)
	defaults["ozone.om.s3.secret.key.file"] = filepath.Join(keyDisk.Path, disks.SecretKey)
	defaults["mini.om.encoding.default"] = c.scheme()
	defaults["mini.log.level"] = "error" // om need not repeat this server's warnings about the settings
	settings, err := c.settings(keyDisk.Path, defaults)
	if err != nil {
		return nil, err
	}

	// The id is not among the defaults, because a setting of the user would then override it.
	err = settings.Set("ozone.om.node.id", p.id, "local")
	return settings, err
}

// isUserChosenFolder reports whether disk stands for the folder that the user has chosen for the metadata
// (Options.TablesDir), rather than for a data disk.
func (p *memberOM) isUserChosenFolder(disk *disks.Disk) bool { return disk == p.userFolder.disk }

// watch runs beside the om, and returns when the om must leave its current disk: with an error if that disk has failed,
// or with the disk on which to restart the om. When ctx ends, both results are nil. Meanwhile, watch deletes outdated
// metadata from the other disks.
//
// A move copies nothing: the om restarts in an empty directory, and fetches the metadata from the other oms. So a move
// begins, and metadata is deleted, only while all three oms are up to date. Only one om moves at a time.
func (p *memberOM) watch(ctx context.Context, current *disks.Disk) (restartOn *disks.Disk, _ error) {
	var usableAtLastCleanup []*disks.Disk
	startedAt := time.Now()
	for range ticks.Every(ctx, watchInterval) {
		if err := current.Ended(); err != nil {
			return nil, fmt.Errorf("the disk of the metadata is lost: %w", err)
		}

		target := p.desiredDisk(ctx, current)
		usable := p.usable(ctx)
		needsMove := target != current
		needsCleanup := !slices.Equal(usableAtLastCleanup, usable) // a disk that appears may have old metadata
		if !needsMove && !needsCleanup {
			continue
		}

		if !p.m.allOMsKeepUp(ctx) {
			// Moves and deletions must wait. But the om that lags may be this one, and a return to newer metadata on
			// another disk loses nothing.
			if fallback := p.fallbackDisk(ctx, current, startedAt); fallback != nil {
				return fallback, nil
			}
			continue
		}

		if err := p.deleteOutdatedMetadata(ctx, current, usable); err != nil && ctx.Err() == nil {
			p.log.Warn().Err(err).Msg("could not delete outdated metadata")
		}
		usableAtLastCleanup = usable

		if needsMove && p.mayMoveNow(ctx, target) {
			return target, nil
		}
	}
	return nil, nil
}

// fallbackDisk returns a disk with newer metadata than the om's current disk, once the om has had joinWait to catch up
// with the other oms. Otherwise it returns nil.
//
// Such a disk exists in two cases: it was mounted only after the om had started elsewhere, or the om has moved from it
// to an empty directory, and has found no raft leader from which to fetch the metadata.
func (p *memberOM) fallbackDisk(ctx context.Context, current *disks.Disk, omStartedAt time.Time) *disks.Disk {
	newest := p.diskWithNewestMetadata(ctx)
	isNewestElsewhere := newest != nil && newest != current
	if isNewestElsewhere && time.Since(omStartedAt) > joinWait {
		return newest
	}
	return nil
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
	whoseTurn := p.m.role.OMs[int(elapsed/turn)%machines.OMs]
	isFirstHalf := elapsed%turn < turn/2
	return whoseTurn.ID == p.id && isFirstHalf
}

// usable returns the disks on which the om can have its directory.
func (p *memberOM) usable(ctx context.Context) []*disks.Disk {
	list := p.m.set.InUse()
	if preferred := p.userFolder.usable(ctx); preferred != nil {
		list = append(list, preferred)
	}
	return list
}

// diskForNewDirectory returns the best disk for an empty directory, if possible not the one at the path avoid, or nil.
func (p *memberOM) diskForNewDirectory(ctx context.Context, avoid string) *disks.Disk {
	return cmp.Or(p.userFolder.usable(ctx), p.m.set.MostFreeSpace(avoid))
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

// diskWithNewestMetadata returns the disk whose directory has joined the group last, or nil if no disk has metadata.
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
	err := p.m.set.Do(ctx, d, func() error {
		at = raftnode.JoinedAt(omDir(d))
		return nil
	})
	if err != nil {
		return time.Time{}
	}
	return at
}

// deleteOutdatedMetadata deletes from all given disks the metadata that this machine no longer needs: the journal from
// its time as a single server, and the directories that its om used before it moved to the current disk.
func (p *memberOM) deleteOutdatedMetadata(ctx context.Context, current *disks.Disk, all []*disks.Disk) error {
	set := p.m.set
	var identity raftnode.Identity // tells this om's earlier directories from foreign ones
	err := set.Do(ctx, current, func() error {
		identity = raftnode.NotedIdentity(omDir(current))
		return nil
	})
	if err != nil {
		return err
	}

	var errs []error
	for _, disk := range all {
		if !p.isUserChosenFolder(disk) { // only data disks had a journal
			errs = append(errs, set.EraseJournal(ctx, disk))
		}
		discard := func() error { return discardEarlierOMDir(disk, current, identity) }
		errs = append(errs, set.Do(ctx, disk, discard))
	}
	return errors.Join(errs...)
}

// discardEarlierOMDir deletes the metadata on disk if it was left behind by the om that now runs on the disk current,
// with the given identity. Metadata of another cluster, or from before a disaster recovery, has a different identity
// and is kept.
func discardEarlierOMDir(disk, current *disks.Disk, identity raftnode.Identity) error {
	if disk.Path == current.Path {
		return nil
	}
	hasSameIdentity := identity.Cluster != "" && raftnode.NotedIdentity(omDir(disk)) == identity
	if !hasSameIdentity {
		return nil
	}
	return raftnode.DiscardState(omDir(disk))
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

// displaced reports whether the om works outside the folder that the user has chosen with Options.TablesDir.
func (p *memberOM) displaced() bool {
	wanted := p.m.c.opts.TablesDir
	isElsewhere := p.folder() != "" && p.folder() != wanted
	return wanted != "" && isElsewhere
}

func (p *memberOM) pagesAddress() string {
	if p.id == "" {
		return ""
	}
	return p.m.c.opts.Conf.Dial("ozone.om.http-address")
}
