package backup

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// lostAfter is for how long rounds must have failed before a block counts as lost.
const lostAfter = 10 * time.Minute

const (
	// lastRoundTimeout is how long Shutdown waits for the final restore point.
	lastRoundTimeout = 15 * time.Second
	// leaseAndRoundTimeout replaces it in a gateway that needs the lease first. After a start or an election, om
	// withholds the lease for 15 seconds.
	leaseAndRoundTimeout = 25 * time.Second
)

// slowDrain is how long a stopping gateway waits for its clients before it makes an additional restore point.
const slowDrain = 2 * time.Second

// Service is the part of a gateway that makes the backup, and serves it during a restore or a repair.
type Service struct {
	cfg     Config
	store   Store
	log     zerolog.Logger
	stop    context.CancelFunc
	running sync.WaitGroup
	began   time.Time

	wake          chan struct{}   // starts a round before it is due
	untilShutdown context.Context // ends when the last round is due
	beginShutdown context.CancelFunc
	leased        atomic.Bool // this gateway has the lease, or had it for the last round
	finished      chan error  // receives the result of the last round

	startup    context.Context // ends when AwaitStartup need not wait any longer
	endStartup context.CancelFunc

	readsUnblocked chan struct{}            // closed after the first attempt to serve a restore
	unblockReads   func()                   // closes readsUnblocked; may be called repeatedly
	restoredNode   atomic.Pointer[datanode] // nil unless a restore is served
	newestNode     atomic.Pointer[datanode] // nil unless the packs of the Writer are served
	writer         atomic.Pointer[Writer]   // nil without the lease

	// Only backUp uses these five.
	checking     *backgroundCheck // nil between checks
	checkErr     error            // of the last check
	failingSince time.Time        // since when rounds have been failing
	keys         keySearch
	probeErr     error // of the last probe between rounds

	mu              sync.Mutex
	completeUpTo    time.Time // everything before it is in a point
	verifiedAt      time.Time
	oldestPointTime time.Time
	size            string // describes the size of the repository
	excluded        string // describes the buckets that are left out
	failure         error
	damage          string // what the last check has found, and the round after it has replaced
}

// Start starts the service in the background. The service writes backups to the repository cfg.To, and reads from the
// repository cfg.From during a restore. An empty address turns the respective part off.
func Start(cfg Config, store Store, log zerolog.Logger) (*Service, error) {
	// cfg.From defaults to cfg.To (see FromConf), so it is set whenever any repository is in use.
	if cfg.From != "" && cfg.Password == "" {
		return nil, errors.New("a backup needs a password: set OZONE_BACKUP_PASSWORD, and keep a copy of it elsewhere")
	}
	s, ctx := newService(cfg, store, log)

	// Serve the backup's blocks during a restore or a repair. This goroutine runs even without cfg.From, because it
	// must release the callers that wait for the service to be ready.
	s.running.Go(func() { s.serveWhenNeeded(ctx) })
	if cfg.From != "" {
		// After a restore, "ozone backup resume" inquires whether the original store still writes to the backup.
		s.running.Go(func() { s.answerInquiries(ctx) })
	}
	if cfg.To != "" {
		s.running.Go(func() { s.finished <- s.run(ctx) }) // makes the backups; Shutdown waits for the result
	}
	return s, nil
}

// newService returns a Service that does not run yet, and the context for its goroutines, which Close cancels.
func newService(cfg Config, store Store, log zerolog.Logger) (*Service, context.Context) {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{
		cfg:            cfg,
		store:          store,
		log:            log,
		stop:           stop,
		began:          time.Now(),
		wake:           make(chan struct{}, 1),
		finished:       make(chan error, 1),
		readsUnblocked: make(chan struct{}),
	}
	s.unblockReads = sync.OnceFunc(func() { close(s.readsUnblocked) })

	// Each of these contexts spans a phase in the life of the service, so that goroutines can wait for its end.
	s.startup, s.endStartup = context.WithCancel(ctx)
	s.untilShutdown, s.beginShutdown = context.WithCancel(ctx)
	return s, ctx
}

// isStopping reports whether Shutdown or Close has been called.
func (s *Service) isStopping() bool { return s.untilShutdown.Err() != nil }

// run competes for the lease that lets one gateway write the backup, and calls backUp whenever it gets the lease. It
// returns when the service stops. The result is nil only if the final backup for Shutdown has succeeded.
func (s *Service) run(ctx context.Context) error {
	for {
		err := s.store.Client.RunWithLease(ctx, client.BackupJob, s.report, s.backUp)
		if s.isStopping() { // also true once ctx has ended
			// Do not reset s.leased. Shutdown waits for that flag before it collects our result.
			return err
		}

		s.leased.Store(false) // backUp has set it
		s.log.Warn().Err(err).Msg("this gateway has stopped making the backup, and will try again")
		ticks.Sleep(s.untilShutdown, time.Second) // a shutdown cuts the pause short
	}
}

// backUp makes backups for as long as this gateway holds the backup lease. ctx ends when the lease is lost. If the
// gateway shuts down first, backUp runs one final round, and returns its result.
func (s *Service) backUp(ctx context.Context) error {
	s.leased.Store(true) // our caller, run, resets it

	// The rounds open a Writer and start background checks of the repository. Neither may outlive the lease.
	defer s.writer.Store(nil)
	defer s.stopCheck()

	stopHeartbeats := s.startHeartbeats(ctx) // they show in the repository that the store is alive, even if rounds fail
	defer stopHeartbeats()

	// A shutdown must interrupt pauses and checks, but not the writing of a restore point. So pauses and checks get a
	// context of their own, which a shutdown cancels.
	interruptible, cancel := context.WithCancel(ctx)
	defer cancel()
	unregister := context.AfterFunc(s.untilShutdown, cancel)
	defer unregister()

	s.runScheduledRounds(ctx, interruptible)
	if !s.isStopping() { // the lease was lost
		return ctx.Err()
	}
	// Run the final round. step recognizes it by the cancelled second context, and writes the point under ctx.
	return s.step(ctx, interruptible)
}

// runScheduledRounds runs one backup round per interval, and publishes each result in the status, until either context
// ends. The end of ctx aborts a running round, whereas the end of untilShutdown lets it finish its restore point.
func (s *Service) runScheduledRounds(ctx, untilShutdown context.Context) {
	var pause time.Duration // none before the first round
	for s.awaitRound(untilShutdown, pause) && ctx.Err() == nil {
		began := time.Now()
		err := s.step(ctx, untilShutdown)
		if untilShutdown.Err() != nil {
			return // err may only be due to the interruption
		}
		s.publishResult(err)
		pause = s.cfg.Interval - time.Since(began)
	}
}

// publishResult stores the result of a backup round for the status report. It also logs a failure, unless the previous
// round has failed in the same way.
func (s *Service) publishResult(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		isRepeated := s.failure != nil && s.failure.Error() == err.Error()
		if !isRepeated {
			s.log.Error().Err(err).Msg("the backup has failed, will retry")
		}
	}
	s.failure = err
}

// step does the work of one backup interval: it attends to the background check of the repository, runs a round to make
// a restore point, and records the outcome.
//
// The round runs under ctx. Work that must not delay a shutdown runs under untilShutdown. If untilShutdown has already
// ended, this round is the final one.
func (s *Service) step(ctx, untilShutdown context.Context) error {
	w, err := s.openWriter(ctx)
	if err != nil {
		return err
	}
	excluded := w.DescribeExcluded(ctx)
	s.updateStatus(func() { s.excluded = excluded })

	s.advanceCheck(untilShutdown, w) // sets s.checkErr if a check has ended
	w.interval = s.cfg.Interval
	w.finalRound = untilShutdown.Err() != nil
	if w.finalRound {
		s.checkErr = nil // a failed or aborted check must not stand in the way of the final restore point
	}
	began := time.Now()
	if needsNewWriter(s.checkErr) { // the check has found the repository swapped, or taken over by another store
		return s.noteFailure(w, began, s.checkErr)
	}

	err = s.round(ctx, w)
	// Another writer for this same store, such as a manual backup, may have added a point that a restore would prefer
	// to ours. The backup still belongs to us, so another round can put us ahead again.
	if errors.Is(err, errOvertaken) {
		err = s.round(ctx, w)
	}
	if err != nil {
		return s.noteFailure(w, began, err)
	}

	s.failingSince = time.Time{}
	if w.finalRound {
		return s.completeFinalRound(ctx, w, began)
	}
	return s.completeRound(untilShutdown, w, began)
}

// noteFailure updates the service after a backup round, started at began, has failed with err. It returns the error
// that the status should show.
func (s *Service) noteFailure(w *Writer, began time.Time, err error) error {
	if needsNewWriter(err) { // the repository is no longer as w knows it
		s.discardWriter(w, err)
	}

	if errors.Is(err, errOvertaken) {
		// Nothing is broken, but a restore would choose another writer's newer restore point, which lacks our changes.
		s.markIncomplete()
		return cmp.Or(w.rivals.cloneWarning(), err) // the warning, if there is one, names the cause
	}

	// If the background check has failed too, it probably hit the same outage. Its error must not outlast that outage.
	s.dropTransientCheckError()
	if backupHasLostFiles(w, err) { // the status must stop claiming that a complete backup exists
		s.markIncomplete()
	}
	if s.failingSince.IsZero() {
		s.failingSince = began
	}
	return err
}

// dropTransientCheckError forgets the error of the last background check, unless the check has found damage. It is
// called when a backup round has failed too. The two have then probably hit the same outage, which the status should
// not keep showing once rounds succeed again. The check will be repeated in any case.
func (s *Service) dropTransientCheckError() {
	if !errors.Is(s.checkErr, backend.ErrDamaged) {
		s.checkErr = nil
	}
}

// backupHasLostFiles reports whether the Writer, or the error of its last round, shows that a restore would miss files
// of the newest restore point.
func backupHasLostFiles(w *Writer, roundErr error) bool {
	roundMissedFiles := errors.Is(roundErr, backend.ErrSwapped) || errors.Is(roundErr, errUnlisted)
	return w.pointDamaged || roundMissedFiles
}

// discardWriter drops the Writer and its background check, after cause has shown that the repository was swapped, or
// taken over by another store. The next backup round opens the repository afresh.
func (s *Service) discardWriter(w *Writer, cause error) {
	s.writer.Store(nil)
	s.stopCheck()
	s.checkErr = nil

	// Removable disks may be swapped on purpose. A bucket that looks swapped has lost files.
	if errors.Is(cause, backend.ErrSwapped) && !w.repo.OnDisk() {
		s.noteDamage()
	}
}

// markIncomplete makes the status say that there is no complete backup of the store.
func (s *Service) markIncomplete() {
	s.updateStatus(func() { s.completeUpTo = time.Time{} })
}

// needsNewWriter reports whether an error shows that the repository is no longer as the Writer knows it.
func needsNewWriter(err error) bool {
	return errors.Is(err, errOtherWriter) || errors.Is(err, backend.ErrSwapped)
}

// completeRound ends a successful backup round. It records that all changes before began are backed up, unless the
// backup lacks an encryption key that objects need. It returns the error that the status should show.
func (s *Service) completeRound(ctx context.Context, w *Writer, began time.Time) error {
	if err := s.checkKeys(ctx, w.lastPoint.chain); err != nil {
		return err
	}
	s.updateStatus(func() { s.completeUpTo = began })

	// Two problems outlast a successful round: a failure of the last background check of the repository, and a clone of
	// this store that writes to the same repository.
	return cmp.Or(s.checkErr, w.rivals.cloneWarning())
}

// completeFinalRound ends the successful backup round of a shutdown. It records that all changes before began are
// backed up, unless the backup lacks an encryption key that objects need.
//
// Unlike completeRound, it does not warn of other writers. The final restore point is newer than theirs, so they are no
// reason to fail the shutdown.
func (s *Service) completeFinalRound(ctx context.Context, w *Writer, began time.Time) error {
	if err := s.checkKeysAtStop(ctx, w.lastPoint.chain); err != nil {
		return err
	}
	s.updateStatus(func() { s.completeUpTo = began })
	return nil
}

// round makes a restore point if the store has changed. It then confirms that the point's files are in the repository,
// and that no other writer has added a newer point.
func (s *Service) round(ctx context.Context, w *Writer) error {
	// A block that the store cannot read fails the round, but must not hold up the backup of all other data forever. So
	// after rounds have failed for a while, such blocks are accepted as lost and left out.
	acceptLost := !s.failingSince.IsZero() && time.Since(s.failingSince) > lostAfter
	if err := w.Round(ctx, acceptLost); err != nil {
		return err
	}

	filesErr := s.confirmFilesAndReport(ctx, w)
	overtakenErr := w.catchUpIfOvertaken()
	return cmp.Or(filesErr, overtakenErr)
}

// confirmFilesAndReport has the Writer look for the files of its newest restore point, usually by listing the
// repository. It tells the operator what that has revealed: the size of the repository, and any damage.
func (s *Service) confirmFilesAndReport(ctx context.Context, w *Writer) error {
	err := w.confirmFiles(ctx)
	s.updateStatus(func() { s.size = w.describeSize() })
	if errors.Is(err, backend.ErrDamaged) {
		s.noteDamage()
	}
	if err != nil {
		return err
	}

	// The final round before a shutdown always attempts a listing, but gives up silently if it takes too long.
	if w.finalRound && !w.hasListedThisRound() {
		s.log.Warn().Msg(`the backup is too large to be listed at a stop; "ozone backup verify" checks its older files`)
	}
	return nil
}

func (s *Service) noteDamage() {
	s.updateStatus(func() { s.damage = "damage was found on " + time.Now().UTC().Format(time.DateOnly) })
}

// openWriter returns the Writer, and creates it if there is none.
func (s *Service) openWriter(ctx context.Context) (*Writer, error) {
	if w := s.writer.Load(); w != nil {
		return w, nil
	}
	// Never start a new repository in a local folder, which may be empty only because its disk is not mounted.
	createIfMissing := !backend.IsFolder(s.cfg.To)
	repo, err := OpenForWriting(ctx, s.cfg.BackendOptions(s.cfg.To), createIfMissing)
	if err != nil {
		return nil, err
	}
	w, err := NewWriter(ctx, s.store, repo, s.cfg)
	if err != nil {
		return nil, err
	}
	s.writer.Store(w)

	// The repository may be another one than before, so the status starts over with what the Writer has found there.
	s.updateStatus(func() {
		s.completeUpTo = w.completeUpTo
		s.verifiedAt = w.verifiedAt
		s.oldestPointTime = time.Time{} // unknown until the next check
	})
	return w, nil
}
