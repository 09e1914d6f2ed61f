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
	// baseRestFactor limits the copying of bases to 1/10 of the time: each copy is followed by a rest 9 times as long.
	baseRestFactor = 9
	// minIntervalsPerBase is the least number of backup intervals for which changes are added to the same base.
	minIntervalsPerBase = 10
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

func (a *backupAge) reset(current time.Time, every time.Duration) {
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

// keepBackups keeps a backup of om's metadata on this datanode until ctx ends, so that a cluster that has lost every om
// can be restored from its datanodes.
//
// A backup is a full export, called the base, followed by files of changes. This loop adds the changes. Copying a new
// base can take hours, so it is left to a second goroutine.
func (s *Server) keepBackups(ctx context.Context) {
	interval := s.effectiveBackupInterval()
	s.backupAge.reset(time.Now(), interval) // a datanode that has just started is not late with its backup
	if chain, err := ombackup.Newest(s.backupsDir()); err == nil {
		s.lastBackup.CompareAndSwap(nil, &chain) // left by an earlier run
	}
	s.measureBackups()

	// signal never blocks, so a request is dropped while keepBases is busy. If a base is still needed in the next
	// round, the loop below asks again.
	requestBase := make(chan struct{})
	// A finished base starts the next round early, to catch up with the changes made during the copy.
	baseCopied := make(chan struct{}, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.keepBases(ctx, interval, requestBase, baseCopied) })

	for ticks.Wait(ctx, interval, baseCopied) {
		isBaseDue, err := s.copyChanges(ctx)
		if errors.Is(err, ombackup.ErrNeedsBase) {
			// There is no base to add changes to. Whether the backup succeeds now depends on keepBases, so noting the
			// outcome is left to that goroutine.
			signal(requestBase)
			continue
		}
		if isBaseDue { // the current base is usable, but should be renewed
			signal(requestBase)
		}
		s.noteBackup(ctx, interval, err)
	}
}

// effectiveBackupInterval returns the time between two backups of om's metadata.
//
// om may hand out a slightly stale backup that it has made for another datanode. We make up for that by asking earlier,
// so that our backup never gets older than the configured interval.
func (s *Server) effectiveBackupInterval() time.Duration {
	configured := s.cfg.OMBackup
	maxStaleness := configured / sharedBackup
	return configured - maxStaleness
}

// keepBases copies a new base (a full export of om's metadata) whenever one is requested, or a periodic verification
// finds the backup damaged or missing. It announces each new base on copied, and returns when ctx ends.
func (s *Server) keepBases(ctx context.Context, backupInterval time.Duration, requests <-chan struct{},
	copied chan<- struct{}) {
	// Verifications are a day apart (backupVerifyInterval), so a datanode that restarts daily would never get to one.
	// The first verification therefore waits only for one round of backups.
	verifyAfter := backupInterval
	for ctx.Err() == nil {
		var needsBase bool
		select {
		case <-ctx.Done():
			return
		case <-requests:
			needsBase = true
		case <-time.After(verifyAfter):
			needsBase = s.verifyBackup() != nil
		}
		verifyAfter = backupVerifyInterval

		if needsBase {
			pause := s.renewBase(ctx, backupInterval, copied)
			ticks.Sleep(ctx, pause) // exports are expensive, so they must not run back to back
		}
	}
}

// renewBase makes one attempt to copy a full export of om's metadata, and signals copied if it gets one. It returns how
// long the caller must rest before the next attempt.
func (s *Server) renewBase(ctx context.Context, backupInterval time.Duration, copied chan<- struct{}) time.Duration {
	start := time.Now()
	path, err := s.fetchFullExport(ctx)
	s.noteBackup(ctx, backupInterval, err)

	// Exports may take up a tenth of the time, so a copy of one minute is followed by nine minutes of rest.
	minRest := backupInterval / 2 // applies however quick the attempt was
	rest := max(minRest, baseRestFactor*time.Since(start))

	// Only the path tells whether we got an export: fetchFullExport returns no error if the disks are too full to try.
	if path == "" {
		return min(rest, longestBackOff)
	}
	s.log.Debug().Str("file", path).Dur("took", time.Since(start)).Msg("copied the metadata")
	signal(copied)
	return rest
}

// scrubBackup answers "dn.ScrubBackup". It verifies this datanode's backup of om's metadata, and copies a new full
// export if the backup is damaged or missing.
func (s *Server) scrubBackup(ctx context.Context, req *dnpb.ScrubBackupRequest) (*dnpb.ScrubBackupResponse, error) {
	// Every token is issued for some container, but this request concerns none. By convention, om authorizes it with a
	// token for the unused container id 0.
	use := blocktoken.Use{Block: &commonpb.BlockID{Container: 0}, Container: true}
	if err := cmp.Or(s.checkNode(req.GetNode()), s.guard.allow(ctx, req.GetToken(), use)); err != nil {
		return nil, err
	}

	verifyErr := s.verifyBackup()
	if verifyErr == nil {
		return &dnpb.ScrubBackupResponse{}, nil
	}

	_, copyErr := s.fetchFullExport(ctx)
	if copyErr == nil && errors.Is(verifyErr, errNoBackup) {
		// Nothing was damaged. The first backup had simply not been due yet.
		return &dnpb.ScrubBackupResponse{}, nil
	}
	replaced := copyErr == nil && s.verifyBackup() == nil
	return &dnpb.ScrubBackupResponse{Damage: errors.Join(verifyErr, copyErr).Error(), Replaced: replaced}, nil
}

// errNoBackup means that this datanode has had no backup since its start.
var errNoBackup = errors.New("there is no backup")

// verifyBackup reads all files of the newest backup of om's metadata. An error tells the caller to copy a new backup:
// it either describes damage, or is errNoBackup. The result is nil if the backup is intact, or if this datanode keeps
// no backups.
func (s *Server) verifyBackup() error {
	dir := s.backupsDir()
	noDiskHasSpace := dir == ""
	isSwitchedOff := s.cfg.OMBackup == 0 // the interval between backups
	if noDiskHasSpace || isSwitchedOff {
		return nil
	}

	remembered := s.lastBackup.Load()
	onDisk, verifyErr := verifyNewestBackup(dir)
	// A backup whose last files were deleted still looks valid. Only our memory of those files reveals the loss.
	missingErr := checkBackupStillExists(remembered, dir)

	err := cmp.Or(missingErr, verifyErr)
	switch {
	case err == nil:
		// Remember what we have found, unless another goroutine has recorded a newer backup in the meantime.
		s.lastBackup.CompareAndSwap(remembered, &onDisk)
		return nil
	case isEmptyBackupDir(err):
		return errNoBackup
	default:
		s.log.Error().Err(err).Msg("this datanode's backup of the metadata is damaged, so it copies a new one")
		return err
	}
}

// verifyNewestBackup finds the newest backup in dir, and checks all its files.
func verifyNewestBackup(dir string) (ombackup.Chain, error) {
	chain, err := ombackup.Newest(dir)
	if err != nil {
		return chain, err
	}
	err = chain.Verify()
	return chain, err
}

// isEmptyBackupDir reports whether an error of ombackup.Newest means that there is no backup at all. Newest returns
// ErrNeedsBase for a damaged backup too, but then adds ErrDamaged.
func isEmptyBackupDir(err error) bool {
	return errors.Is(err, ombackup.ErrNeedsBase) && !errors.Is(err, ombackup.ErrDamaged)
}

// checkBackupStillExists returns an error if the first or the last file of a backup has disappeared from dir. It
// ignores a backup that is nil or was stored in another folder.
func checkBackupStillExists(backup *ombackup.Chain, dir string) error {
	if backup == nil || filepath.Dir(backup.Base.Path) != dir {
		return nil
	}
	_, firstErr := os.Stat(backup.Base.Path)
	_, lastErr := os.Stat(backup.Last.Path)
	return cmp.Or(firstErr, lastErr)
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
	for _, d := range s.store.Disks() {
		if !d.Failed {
			bytes += dirsize.Of(filepath.Join(d.Path, backupsDir))
		}
	}
	s.backupBytes.Store(bytes)
}

// noteBackup records the result of an attempt to back up om's metadata. It updates the size and the age of the backup,
// which heartbeats report. interval is the time between two backups, and determines when the backup is overdue.
func (s *Server) noteBackup(ctx context.Context, interval time.Duration, backupErr error) {
	s.measureBackups()
	if backupErr == nil {
		s.backupAge.reset(time.Now(), interval)
		return
	}
	if ctx.Err() != nil { // the datanode is stopping
		return
	}
	s.log.Warn().Err(backupErr).Msg("copy the metadata to this datanode, will retry")
	s.store.NoteError(backupErr) // after an I/O error, the store checks its disks
}

// copyChanges brings the backup of om's metadata up to date.
//
// A backup is a chain of files: a base (a full export), followed by files of changes. copyChanges adds files until the
// chain has everything that om had acknowledged before the call. isBaseDue reports that the chain has grown so long
// that a new one should be started.
func (s *Server) copyChanges(ctx context.Context) (isBaseDue bool, err error) {
	dir := s.backupsDir()
	if dir == "" { // no disk has space for backups
		return false, nil
	}
	chain, err := ombackup.Newest(dir)
	if err != nil {
		return false, err
	}

	oms, acknowledged := s.backupSources(ctx)
	for {
		request := &ompb.GetBackup{AtLeast: acknowledged, Have: chain.Last.Index, Term: chain.Last.Term,
			Cluster: chain.Last.Cluster, Recovery: chain.Last.Recovery}
		path, header, err := s.fetchBackup(ctx, oms, request, chain.Dir())
		if err != nil {
			return false, err
		}
		if path == "" { // there is nothing new
			return false, nil
		}
		chain.Last = ombackup.File{Path: path, Header: header}
		s.lastBackup.Store(new(chain))
		if header.Index >= acknowledged {
			break
		}
	}

	// A chain must span a minimum time before it is replaced, so that an operator can go back that far.
	backupInterval := s.cfg.OMBackup
	minSpan := minIntervalsPerBase * backupInterval
	return chain.NewBaseDue(minSpan), nil
}

// fetchFullExport fetches a full export of om's metadata, and returns its path, or "" if no disk has space for backups.
// Surplus old backups are removed both before the fetch, which needs space, and after it.
func (s *Server) fetchFullExport(ctx context.Context) (string, error) {
	if err := s.fullExportLock.LockContext(ctx); err != nil {
		return "", err
	}
	defer s.fullExportLock.Unlock()
	dir := s.backupsDir()
	if dir == "" {
		return "", nil
	}
	if err := ombackup.Prune(dir, keptBackups); err != nil {
		return "", err
	}
	// A follower may lag behind, so demand an export that reaches the raft index that the leader has acknowledged.
	oms, leaderIndex := s.backupSources(ctx)
	path, header, err := s.fetchBackup(ctx, oms, &ompb.GetBackup{AtLeast: leaderIndex}, dir)
	if err != nil {
		return "", err
	}
	// A backup is a chain of files: the export (its base), followed by changes. So far, the base is also the last file.
	base := ombackup.File{Path: path, Header: header}
	s.lastBackup.Store(&ombackup.Chain{Base: base, Last: base})
	return path, ombackup.Prune(dir, keptBackups)
}

// backupSources asks all oms for their state, and returns those that can serve a backup now. It also returns the raft
// index that the leader has acknowledged, which an up-to-date backup must reach.
func (s *Server) backupSources(ctx context.Context) (available []ombackup.Source, acknowledged uint64) {
	var candidates []ombackup.Source
	for _, link := range s.links {
		if om, ok := link.om.(ombackup.Source); ok {
			candidates = append(candidates, om)
		}
	}
	// The third result says whether a leader has answered. If none has, acknowledged is 0, and the backup simply takes
	// what the followers have.
	available, acknowledged, _ = ombackup.Sources(ctx, candidates)
	return available, acknowledged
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
	for _, d := range s.store.Disks() {
		if !d.Failed && d.Remaining >= ombackup.MinFree {
			return filepath.Join(d.Path, backupsDir)
		}
	}
	return ""
}
