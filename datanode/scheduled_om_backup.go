package datanode

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/backup"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// backupsDir is the folder in a data directory for backups of om's metadata.
	backupsDir = "om-backup"
	// keptBackups is how many are kept: one may be damaged.
	keptBackups = 2
	// backupShare limits copying to 1/100 of the time.
	backupShare = 100
	// sharedBackup limits the age of a backup that om made for another datanode and that is used
	// here too: 1/10 of the interval. Backups are made that much earlier, so that none is older
	// than the interval.
	sharedBackup = 10
	// backupTimeout bounds one backup.
	backupTimeout = time.Hour
	// lateBackup is after how many intervals without a current backup om is informed.
	lateBackup = 3
)

// backupAge knows since when this datanode has had no current backup.
type backupAge struct {
	mu      sync.Mutex
	current time.Time     // when the last attempt succeeded
	every   time.Duration // between two attempts
}

func (a *backupAge) set(current time.Time, every time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current, a.every = current, every
}

// late returns the age of the backup if it should have been renewed long ago, else 0.
func (a *backupAge) late() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if age := time.Since(a.current); a.every > 0 && age > lateBackup*a.every {
		return age
	}
	return 0
}

// keepBackups copies om's metadata to this datanode at each interval, so that a cluster
// that has lost every om can be restored from its datanodes.
func (s *Server) keepBackups(ctx context.Context) {
	pause := s.cfg.OMBackup - s.cfg.OMBackup/sharedBackup
	s.backup.set(time.Now(), pause)
	for wait := pause; ticks.Sleep(ctx, wait); {
		start := time.Now()
		path, err := s.copyMetadata(ctx)
		took := time.Since(start)
		wait = max(pause, backupShare*took)
		if err == nil {
			s.backup.set(time.Now(), wait)
		}
		switch {
		case err != nil && ctx.Err() == nil:
			s.log.Warn().Err(err).Msg("copy om's metadata to this datanode, will retry")
		case path != "":
			s.log.Debug().Str("file", path).Dur("took", took).Msg("copied om's metadata")
		}
	}
}

// copyMetadata fetches a backup. It returns "" if there is nothing new, and if other datanodes keep the
// backups, for example because no disk has room here.
func (s *Server) copyMetadata(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	dir := s.backupsDir()
	if dir == "" {
		return "", nil
	}
	if err := backup.Prune(dir, keptBackups); err != nil {
		return "", err
	}
	want := &ompb.GetBackup{Node: s.id.node, MaxAgeNs: int64(s.cfg.OMBackup / sharedBackup)}
	if all, err := backup.List(dir); err != nil {
		return "", err
	} else if len(all) > 0 {
		want.Have = all[len(all)-1].Index
	}
	var oms []backup.Source
	for _, l := range s.links {
		if om, ok := l.om.(backup.Source); ok {
			oms = append(oms, om)
		}
	}
	sources, _, _ := backup.Sources(ctx, oms)
	last := errors.New("no om answers")
	for _, om := range sources {
		path, _, err := backup.Fetch(ctx, om, want, dir, s.orders.throttle)
		if err == nil {
			return path, backup.Prune(dir, keptBackups)
		}
		last = err
	}
	return "", last
}

// backupsDir returns the folder for backups on the first disk that works and has room, "" if there is none.
func (s *Server) backupsDir() string {
	for _, d := range s.set.Disks() {
		if !d.Failed && d.Remaining >= backup.MinRoom {
			return filepath.Join(d.Path, backupsDir)
		}
	}
	return ""
}
