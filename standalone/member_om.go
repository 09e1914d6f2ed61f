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

	preferred *metadataFolder
	disk      atomic.Pointer[disks.Disk] // with the om's directory
	leaving   atomic.Pointer[disks.Disk] // see vacate
}

// joinWait is how long an om may take to join its group from an empty directory while another disk has metadata.
const joinWait = 15 * time.Second

// omDir returns the directory of an om on a disk.
func omDir(d *disks.Disk) string { return filepath.Join(d.Path, "om") }

// keepRunning restarts the om whenever it exits, until ctx is done.
func (p *memberOM) keepRunning(ctx context.Context) {
	p.preferred = p.m.c.metadataFolder(p.m.set)
	p.m.c.awaitMetadataFolder(ctx)
	var moveTo *disks.Disk // set if the last om was stopped in order to move there, which is no failure
	var pause time.Duration
	failures := 0 // in a row
	for ticks.Sleep(ctx, pause) {
		began := time.Now()
		err := errNoDisk
		// Prefer the target of a move, then the disk with the newest metadata, then an empty directory.
		if disk := cmp.Or(moveTo, p.lastJoined(ctx), p.forNewDirectory(ctx, "")); disk != nil {
			moveTo, err = p.run(ctx, disk)
		}
		// A long run or a planned move ends a series of failures.
		if time.Since(began) > longestPause || moveTo != nil {
			failures = 0
			pause = 0
		}
		if moveTo == nil && ctx.Err() == nil {
			failures++
			pause = pauseAfterFailure(p.log, err, p.folder(), failures)
		}
	}
}

// run runs the om on a disk until it fails or ctx ends. If the om was stopped in order to move, next is its new disk.
func (p *memberOM) run(ctx context.Context, disk *disks.Disk) (next *disks.Disk, err error) {
	p.disk.Store(disk)
	settings, err := p.settings(disk)
	if err != nil {
		return nil, err
	}
	const noLinks = 0 // an om in a cluster has its own log, and needs no sockets to a journal
	process, err := p.m.c.launchOM(ctx, settings, noLinks)
	if err != nil {
		return nil, err
	}
	err = superviseOM(ctx, process, func(ctx context.Context) (err error) {
		next, err = p.watch(ctx, disk)
		return err
	})
	if ctx.Err() == nil {
		_ = checkDisk(ctx, p.m.set, disk) // takes a failed disk out of use
	}
	return next, err
}

// settings returns the settings of this machine's om, with its directory on the given disk.
func (p *memberOM) settings(disk *disks.Disk) (*conf.Config, error) {
	c := p.m.c
	keyDisk := disk
	if disk == p.preferred.disk { // Options.TablesDir has no key files
		if keyDisk = p.m.set.MostFreeSpace(""); keyDisk == nil {
			return nil, errNoDisk
		}
	}
	own := p.m.role.Settings(p.m.Topology)
	own["ozone.om.db.dirs"] = omDir(disk)
	own["ozone.om.s3.secret.key.file"] = filepath.Join(keyDisk.Path, disks.SecretKey)
	own["mini.om.encoding.default"] = c.scheme()
	own["mini.log.level"] = "error"
	settings, err := c.settings(keyDisk.Path, own)
	if err != nil {
		return nil, err
	}
	err = settings.Set("ozone.om.node.id", p.id, "local")
	return settings, err
}

// watch runs beside the om, and returns when the om must leave its disk. If the disk has failed, it returns an error.
// If the om should move, it returns the new disk. When ctx ends, both results are nil. Meanwhile, it deletes outdated
// metadata from the other disks.
//
// Invariant: a directory with metadata is left or deleted only while all three oms keep up, and one om
// moves at a time.
func (p *memberOM) watch(ctx context.Context, disk *disks.Disk) (*disks.Disk, error) {
	var usableAtLastCleanup []*disks.Disk
	began := time.Now()
	for range ticks.Every(ctx, watchInterval) {
		if err := disk.Ended(); err != nil {
			return nil, fmt.Errorf("the disk of the metadata is lost: %w", err)
		}
		target := p.target(ctx, disk)
		usable := p.usable(ctx)
		if target == disk && slices.Equal(usableAtLastCleanup, usable) { // no move is due, and no disk has come or gone
			continue
		}
		if !p.m.allOMsKeepUp(ctx) {
			withNewestMetadata := p.lastJoined(ctx)
			isMetadataElsewhere := withNewestMetadata != nil && withNewestMetadata != disk
			if isMetadataElsewhere && time.Since(began) > joinWait {
				return withNewestMetadata, nil // that disk was mounted late, or a move has found no leader
			}
			continue
		}
		if err := p.deleteOutdatedMetadata(ctx, disk, usable); err != nil && ctx.Err() == nil {
			p.log.Warn().Err(err).Msg("could not delete outdated metadata")
		}
		usableAtLastCleanup = usable
		hasEmptyTarget := target != disk && p.joinedAt(ctx, target).IsZero()
		if hasEmptyTarget && p.hasTurn(time.Now()) {
			return target, nil
		}
	}
	return nil, nil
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
	if preferred := p.preferred.usable(ctx); preferred != nil {
		list = append(list, preferred)
	}
	return list
}

// forNewDirectory returns the best disk for an empty directory, if possible not the one at the path avoid, or nil.
func (p *memberOM) forNewDirectory(ctx context.Context, avoid string) *disks.Disk {
	return cmp.Or(p.preferred.usable(ctx), p.m.set.MostFreeSpace(avoid))
}

// target returns the disk to which the om should move, or its present disk.
func (p *memberOM) target(ctx context.Context, disk *disks.Disk) *disks.Disk {
	other := p.forNewDirectory(ctx, disk.Path)
	shouldMove := other == p.preferred.disk || disk == p.leaving.Load()
	if other != nil && shouldMove {
		return other
	}
	return disk
}

// lastJoined returns the disk whose directory has joined the group last, or nil if no disk has metadata.
func (p *memberOM) lastJoined(ctx context.Context) (last *disks.Disk) {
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

// deleteOutdatedMetadata frees the space of metadata that this machine no longer needs: the journal from its time as a
// single server, and the om's earlier directories. current is the om's present disk. Metadata of another cluster, or
// from before a recovery, is kept.
func (p *memberOM) deleteOutdatedMetadata(ctx context.Context, current *disks.Disk, all []*disks.Disk) error {
	set := p.m.set
	identity := raftnode.Identity{}
	err := set.Do(ctx, current, func() error {
		identity = raftnode.NotedIdentity(omDir(current))
		return nil
	})
	if err != nil {
		return err
	}
	var errs []error
	for _, d := range all {
		if d != p.preferred.disk { // Options.TablesDir never had a journal
			errs = append(errs, set.EraseJournal(ctx, d))
		}
		errs = append(errs, set.Do(ctx, d, func() error {
			if d.Path == current.Path {
				return nil
			}
			hasSameIdentity := identity.Cluster != "" && raftnode.NotedIdentity(omDir(d)) == identity
			if !hasSameIdentity {
				return nil
			}
			return raftnode.DiscardState(omDir(d))
		}))
	}
	return errors.Join(errs...)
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
