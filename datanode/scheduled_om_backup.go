package datanode

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// backupsDir is the folder in a data directory for backups of om's metadata.
	backupsDir = "om-backup"
	// keptBackups is how many bases are kept: one may be damaged.
	keptBackups = 2
	// backupShare limits the copying of bases to 1/10 of the time. A base is also continued for this many intervals.
	backupShare = 10
	// sharedBackup limits the age of a backup that om made for another datanode and that is used
	// here too: 1/10 of the interval. Backups are made that much earlier, so that none is older
	// than the interval.
	sharedBackup = 10
	// backupVerifyInterval is how often the newest base and its changes are verified.
	backupVerifyInterval = 24 * time.Hour
	// longestBackOff limits the pause after a base that has failed.
	longestBackOff = time.Hour
	// lateBackup is the number of intervals without a successful backup after which om is told.
	lateBackup = 3
)

// backupAge tracks the age of this datanode's backup of om's metadata.
type backupAge struct {
	mu      sync.Mutex
	current time.Time     // when the last attempt succeeded
	every   time.Duration // between two attempts
}

func (a *backupAge) set(current time.Time, every time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current = current
	a.every = every
}

// ageIfOverdue returns the age of the backup if it should have been renewed long ago, else 0.
func (a *backupAge) ageIfOverdue() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if age := time.Since(a.current); a.every > 0 && age > lateBackup*a.every {
		return age
	}
	return 0
}

// keepBackups copies the changes of om's metadata to this datanode at each interval, so that a cluster
// that has lost every om can be restored from its datanodes. Copying a new base (a full export) can
// take hours, so changes are still added to the old base meanwhile.
func (s *Server) keepBackups(ctx context.Context) {
	// om may hand out a backup that it made for another datanode up to a tenth of the interval ago. The pause is
	// shorter by that tenth, so that the backup here never gets older than the interval.
	pause := s.cfg.OMBackup - s.cfg.OMBackup/sharedBackup
	s.backup.set(time.Now(), pause) // whether the backup is overdue counts from this start
	if chain, err := ombackup.Newest(s.backupsDir()); err == nil {
		s.lastBackup.CompareAndSwap(nil, &chain)
	}
	s.measureBackups()
	baseDue := make(chan struct{})
	baseCopied := make(chan struct{}, 1)
	var bases sync.WaitGroup
	defer bases.Wait()
	bases.Go(func() { s.keepBases(ctx, pause, baseDue, baseCopied) })
	for ticks.Wait(ctx, pause, baseCopied) {
		isBaseDue, err := s.copyChanges(ctx)
		if isBaseDue || errors.Is(err, ombackup.ErrNeedsBase) {
			signal(baseDue) // unless one is being copied
		}
		if !errors.Is(err, ombackup.ErrNeedsBase) { // otherwise keepBases records the result
			s.noteBackup(ctx, pause, err)
		}
	}
}

// keepBases copies a base (a full export of om's metadata) when due receives, or when the periodic verification finds
// the backup damaged or missing. It signals each new base on copied. pause is the time between two backups.
func (s *Server) keepBases(ctx context.Context, pause time.Duration, due <-chan struct{}, copied chan<- struct{}) {
	// The first verification comes early, because the datanode may be restarted more often than the regular one is due.
	verifyAfter := pause
	rest := time.Duration(0)
	for ticks.Sleep(ctx, rest) {
		verifyDue := time.After(verifyAfter)
		verifyAfter = backupVerifyInterval
		select {
		case <-ctx.Done():
			return
		case <-due:
		case <-verifyDue:
			if s.verifyBackup() == nil {
				rest = 0
				continue
			}
		}
		start := time.Now()
		path, err := s.copyBase(ctx)
		s.noteBackup(ctx, pause, err)
		// Bases take at most a tenth of the time: a copy of one minute is followed by nine minutes of rest.
		rest = max(pause/2, (backupShare-1)*time.Since(start))
		if path == "" { // no base was copied, so the next attempt must not be too far away
			rest = min(rest, longestBackOff)
		} else {
			s.log.Debug().Str("file", path).Dur("took", time.Since(start)).Msg("copied the metadata")
			signal(copied)
		}
	}
}

// scrubBackup answers "dn.ScrubBackup". It verifies this datanode's backup of om's metadata, and copies a new base if
// the backup is damaged or missing.
func (s *Server) scrubBackup(ctx context.Context, req *dnpb.ScrubBackupRequest) (*dnpb.ScrubBackupResponse, error) {
	// This call needs a token for container 0, which does not exist.
	use := blocktoken.Use{Block: &commonpb.BlockID{}, Container: true}
	if err := cmp.Or(s.checkNode(req.GetNode()), s.guard.allow(ctx, req.GetToken(), use)); err != nil {
		return nil, err
	}
	damage := s.verifyBackup()
	if damage == nil {
		return &dnpb.ScrubBackupResponse{}, nil
	}
	_, err := s.copyBase(ctx)
	if err == nil && errors.Is(damage, errNoBackup) { // the first backup was not due yet
		return &dnpb.ScrubBackupResponse{}, nil
	}
	replaced := err == nil && s.verifyBackup() == nil
	return &dnpb.ScrubBackupResponse{Damage: errors.Join(damage, err).Error(), Replaced: replaced}, nil
}

// errNoBackup means that this datanode has had no backup since its start.
var errNoBackup = errors.New("there is no backup")

// verifyBackup reads the newest base and all its changes. It returns the damage, or errNoBackup.
func (s *Server) verifyBackup() error {
	dir := s.backupsDir()
	if dir == "" || s.cfg.OMBackup == 0 {
		return nil
	}
	lastSeen := s.lastBackup.Load()
	chain, err := ombackup.Newest(dir)
	if err == nil {
		err = chain.Verify()
	}
	// If the newest files were deleted, the rest still looks like a valid backup. So the files last seen must exist.
	if lastSeen != nil && filepath.Dir(lastSeen.Base.Path) == dir {
		_, baseErr := os.Stat(lastSeen.Base.Path)
		_, changesErr := os.Stat(lastSeen.Last.Path)
		err = cmp.Or(baseErr, changesErr, err)
	}
	switch {
	case err == nil:
		s.lastBackup.CompareAndSwap(lastSeen, &chain)
	case errors.Is(err, ombackup.ErrNeedsBase) && !errors.Is(err, ombackup.ErrDamaged):
		return errNoBackup
	default:
		s.log.Error().Err(err).Msg("this datanode's backup of the metadata is damaged, so it copies a new one")
	}
	return err
}

// describeBackup returns the newest backup for heartbeats, or nil.
func (s *Server) describeBackup() *dnpb.MetadataBackup {
	chain := s.lastBackup.Load()
	if chain == nil {
		return nil
	}
	return &dnpb.MetadataBackup{Recovery: chain.Last.Recovery, Index: chain.Last.Index,
		TimeNs: chain.Last.Time.UnixNano(), Folder: filepath.Dir(chain.Base.Path)}
}

// measureBackups records the size of the backups for heartbeats, which must not wait for a disk.
func (s *Server) measureBackups() {
	var bytes uint64
	for _, d := range s.set.Disks() {
		if !d.Failed {
			bytes += dirsize.Of(filepath.Join(d.Path, backupsDir))
		}
	}
	s.backupBytes.Store(bytes)
}

// noteBackup records the result of an attempt to copy the metadata, for heartbeats and the log.
func (s *Server) noteBackup(ctx context.Context, pause time.Duration, err error) {
	s.measureBackups()
	if err == nil {
		s.backup.set(time.Now(), pause)
	} else if ctx.Err() == nil {
		s.log.Warn().Err(err).Msg("copy the metadata to this datanode, will retry")
		s.set.NoteError(err)
	}
}

// copyChanges brings the backup of om's metadata up to date. A backup is a chain: a base (a full export), followed by
// files of changes. copyChanges adds such files until the chain has all that om had acknowledged before the call. It
// reports whether a new base is due. It does nothing if no disk has space for backups.
func (s *Server) copyChanges(ctx context.Context) (isBaseDue bool, err error) {
	dir := s.backupsDir()
	if dir == "" {
		return false, nil
	}
	chain, err := ombackup.Newest(dir)
	if err != nil {
		return false, err
	}
	oms, acknowledged := s.backupSources(ctx)
	for {
		want := &ompb.GetBackup{AtLeast: acknowledged, Have: chain.Last.Index, Term: chain.Last.Term,
			Cluster: chain.Last.Cluster, Recovery: chain.Last.Recovery}
		path, h, err := s.fetchBackup(ctx, oms, want, chain.Dir())
		if err != nil {
			return false, err
		}
		if path == "" { // there is nothing new
			return false, nil
		}
		chain.Last = ombackup.File{Path: path, Header: h}
		s.lastBackup.Store(new(chain))
		if h.Index >= acknowledged {
			// A base is continued for at least backupShare intervals.
			return chain.NewBaseDue(backupShare * s.cfg.OMBackup), nil
		}
	}
}

// copyBase fetches a full export of om's metadata, and returns its path, or "" if no disk has space for backups.
// Surplus old backups are removed both before the fetch, which needs space, and after it.
func (s *Server) copyBase(ctx context.Context) (string, error) {
	if err := s.copyingBase.LockContext(ctx); err != nil {
		return "", err
	}
	defer s.copyingBase.Unlock()
	dir := s.backupsDir()
	if dir == "" {
		return "", nil
	}
	if err := ombackup.Prune(dir, keptBackups); err != nil {
		return "", err
	}
	oms, acknowledged := s.backupSources(ctx)
	path, h, err := s.fetchBackup(ctx, oms, &ompb.GetBackup{AtLeast: acknowledged}, dir)
	if err != nil {
		return "", err
	}
	base := ombackup.File{Path: path, Header: h}
	s.lastBackup.Store(&ombackup.Chain{Base: base, Last: base})
	return path, ombackup.Prune(dir, keptBackups)
}

// backupSources returns the oms that answer, and the raft index that the leader has acknowledged.
func (s *Server) backupSources(ctx context.Context) ([]ombackup.Source, uint64) {
	var oms []ombackup.Source
	for _, l := range s.links {
		if om, ok := l.om.(ombackup.Source); ok {
			oms = append(oms, om)
		}
	}
	oms, acknowledged, _ := ombackup.Sources(ctx, oms)
	return oms, acknowledged
}

// fetchBackup fetches a file from the first om that can give it.
func (s *Server) fetchBackup(ctx context.Context, oms []ombackup.Source, want *ompb.GetBackup,
	dir string) (string, ombackup.Header, error) {
	want.Node = s.id.node
	// om may answer with a file that it has made for another datanode, if that is at most a tenth of the interval old.
	want.MaxAgeNs = int64(s.cfg.OMBackup / sharedBackup)
	var failed error
	for _, om := range oms {
		path, h, err := ombackup.Fetch(ctx, om, want, dir, s.orders.throttle)
		if err == nil {
			return path, h, nil
		}
		failed = errors.Join(failed, err)
	}
	return "", ombackup.Header{}, cmp.Or(failed, errors.New("no metadata server answers"))
}

// backupsDir returns the folder for backups on the first disk that works and has space, "" if there is none.
func (s *Server) backupsDir() string {
	for _, d := range s.set.Disks() {
		if !d.Failed && d.Remaining >= ombackup.MinFree {
			return filepath.Join(d.Path, backupsDir)
		}
	}
	return ""
}
