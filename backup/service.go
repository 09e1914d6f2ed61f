package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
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

	wake              chan struct{}   // starts a round before it is due
	finishing         context.Context // ends when the last round is due
	requestFinalRound context.CancelFunc
	leased            atomic.Bool // this gateway has the lease, or had it for the last round
	finished          chan error  // receives the result of the last round

	offered           context.Context // ends when AwaitOffer need not wait any longer
	unblockAwaitOffer context.CancelFunc

	readsUnblocked chan struct{}            // closed after the first attempt to serve a restore
	restoredNode   atomic.Pointer[datanode] // nil unless a restore is served
	newestNode     atomic.Pointer[datanode] // nil unless the packs of the Writer are served
	writer         atomic.Pointer[Writer]   // nil without the lease

	// Only backUp uses these five.
	checking     *backgroundCheck // nil between checks
	checkErr     error            // of the last check
	failingSince time.Time        // since when rounds have been failing
	keys         keySearch
	probeErr     error // of the last probe between rounds

	mu           sync.Mutex
	completeUpTo time.Time // everything before it is in a point
	verifiedAt   time.Time
	oldest       time.Time
	size         string // describes the size of the repository
	excluded     string // describes the buckets that are left out
	failure      error
	damage       string // what the last check has found, and the round after it has replaced
}

// Start starts the service in the background. The service writes backups to the repository cfg.To, and reads from the
// repository cfg.From during a restore. An empty address turns the respective part off.
func Start(cfg Config, store Store, log zerolog.Logger) (*Service, error) {
	if cfg.From != "" && cfg.Password == "" { // covers cfg.To too, which FromConf makes the default of cfg.From
		return nil, errors.New("a backup needs a password: set OZONE_BACKUP_PASSWORD, and keep a copy of it elsewhere")
	}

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
	// These two contexts serve as one-time signals, which their cancel functions send.
	s.finishing, s.requestFinalRound = context.WithCancel(ctx) // Shutdown has been called
	s.offered, s.unblockAwaitOffer = context.WithCancel(ctx)   // om knows where to read the backup, if it needs to

	s.running.Go(func() { s.serveRestore(ctx) }) // without cfg.From, this only unblocks Read and AwaitOffer
	if cfg.From != "" {
		s.running.Go(func() { s.answerInquiries(ctx) })
	}
	if cfg.To != "" {
		s.running.Go(func() { s.finished <- s.run(ctx) })
	}
	return s, nil
}

// isStopping reports whether Shutdown or Close has been called.
func (s *Service) isStopping() bool { return s.finishing.Err() != nil }

// run competes for the lease that lets one gateway write the backup, and calls backUp whenever it gets the lease. It
// returns when the service stops. The result is nil only if the final backup for Shutdown has succeeded.
func (s *Service) run(ctx context.Context) error {
	for {
		err := s.store.Client.RunWithLease(ctx, client.BackupJob, s.report, s.backUp)
		if s.isStopping() {
			return err // s.leased stays as it is, so that Shutdown can tell who has made the final backup
		}

		s.leased.Store(false) // backUp has set it
		s.log.Warn().Err(err).Msg("this gateway has stopped making the backup, and will try again")
		ticks.Sleep(s.finishing, time.Second) // a shutdown cuts the pause short
	}
}

// WhileDraining calls drain, which waits for the clients of a stopping gateway. If drain takes longer than slowDrain,
// WhileDraining wakes the backup loop, so that it makes a restore point right away.
//
// Normally Shutdown backs up the last changes after the drain. But with slow clients, the process may be killed before
// it gets there: by default, Docker waits only ten seconds.
func (s *Service) WhileDraining(drain func() error) error {
	timer := time.AfterFunc(slowDrain, func() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	})
	defer timer.Stop()
	return drain()
}

// Shutdown sees to it that the last changes are backed up, and closes the service. It fails if the final restore point
// fails or times out. The caller must have stopped serving clients.
func (s *Service) Shutdown() error {
	timeout := lastRoundTimeout
	if !s.leased.Load() { // only the holder of om's backup lease may write, so allow time to acquire the lease
		timeout = leaseAndRoundTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	context.AfterFunc(ctx, s.stop) // aborts all work when the time is up

	s.requestFinalRound()
	err := s.awaitFinalPoint(ctx)
	return errors.Join(err, s.Close())
}

// awaitFinalPoint waits during a shutdown until this gateway has made its final restore point, or until it is clear
// that the gateway need not make one.
func (s *Service) awaitFinalPoint(ctx context.Context) error {
	if s.cfg.To == "" { // backups are turned off
		return nil
	}
	if !s.leased.Load() && s.isTrial(ctx) { // a restored store makes no backups until it is resumed
		return nil
	}
	// Wait until we hold the backup lease, or see that another gateway does. That gateway backs up our changes too.
	if continues, otherGatewayErr := s.anotherContinues(ctx); continues {
		return otherGatewayErr
	}

	err := <-s.finished
	pointWasMade := err == nil || errors.Is(err, errAfterFinalPoint)
	if pointWasMade {
		return err
	}
	return fmt.Errorf("the final restore point has failed, so the backup may lack the last changes: %w",
		cmp.Or(ctx.Err(), err))
}

// isTrial reports whether the store is known to be a trial, which makes no backups.
func (s *Service) isTrial(ctx context.Context) bool {
	state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	return err == nil && state.GetRestore().GetPaused()
}

// anotherContinues waits until another gateway has confirmed that it continues the backup. That gateway's next restore
// point will have all that this one has written. The first new heartbeat may have been under way already, so only the
// second is proof. The result is false if this gateway gets the lease first, or ctx ends. failure is the error that the
// other gateway reports.
func (s *Service) anotherContinues(ctx context.Context) (continues bool, failure error) {
	const oldAndTwoNew = 3
	seen := map[uint64]bool{}
	reported := ""
	for !s.leased.Load() {
		status, _ := s.store.Client.Status(ctx) // after an error it has no jobs, and the loop asks again
		for _, j := range status.Jobs {
			if j.Job == client.BackupJob && j.Heartbeat != 0 {
				seen[j.Heartbeat] = true
				reported = j.Error
			}
		}
		if len(seen) >= oldAndTwoNew {
			if reported != "" {
				failure = errors.New("another gateway continues the backup, but reports an error: " + reported)
			}
			return true, failure
		}
		if !ticks.Sleep(ctx, time.Second/2) {
			break
		}
	}
	return false, nil
}

// Close stops the service. A round that is under way is given up.
func (s *Service) Close() error {
	s.stop()
	s.running.Wait()
	return nil
}

// backUp runs one backup round per interval while this gateway holds the backup lease. ctx ends when the lease is lost.
// At a shutdown, backUp runs one final round, and returns its result.
func (s *Service) backUp(ctx context.Context) error {
	s.leased.Store(true)
	defer s.writer.Store(nil)
	defer s.stopCheck()
	stopHeartbeats := s.startHeartbeats(ctx)
	defer stopHeartbeats()

	// untilShutdown is like ctx, but also ends when Shutdown is called. ctx itself stays alive for the final round.
	untilShutdown, cancel := context.WithCancel(ctx)
	defer cancel()
	unregister := context.AfterFunc(s.finishing, cancel)
	defer unregister()

	var pause time.Duration // none before the first round
	for s.awaitRound(untilShutdown, pause) && ctx.Err() == nil {
		began := time.Now()
		err := s.step(ctx, untilShutdown)
		if untilShutdown.Err() != nil {
			break
		}
		s.publishResult(err)
		pause = s.cfg.Interval - time.Since(began)
	}

	if !s.isStopping() { // the lease was lost
		return ctx.Err()
	}
	return s.step(ctx, untilShutdown) // untilShutdown has ended, which tells step that this round is the final one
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
	if errors.Is(err, errOvertaken) { // another writer has added a newer point than ours, so try to get ahead again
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
	if needsNewWriter(err) {
		s.discardWriter(w, err)
	}

	if errors.Is(err, errOvertaken) {
		// A restore would choose the newer restore point of another writer, so our changes do not count as backed up.
		// This says nothing about unreadable blocks, so it does not start the timer below.
		s.markIncomplete()
		return cmp.Or(w.rivals.cloneWarning(), err)
	}

	// If the background check of the repository has failed too, it probably hit the same problem, and will be repeated.
	// Only a finding of damage remains worth reporting.
	if !errors.Is(s.checkErr, backend.ErrDamaged) {
		s.checkErr = nil
	}

	// The previous restore point normally still counts, but not if the repository has lost files.
	lacksFiles := errors.Is(err, backend.ErrSwapped) || errors.Is(err, errUnlisted)
	if w.pointDamaged || lacksFiles {
		s.markIncomplete()
	}

	// Start the timer after which rounds give up on unreadable blocks.
	if s.failingSince.IsZero() {
		s.failingSince = began
	}
	return err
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

	filesErr := w.confirmFiles(ctx)
	s.updateStatus(func() { s.size = w.describeSize() })
	if errors.Is(filesErr, backend.ErrDamaged) {
		s.noteDamage()
	}
	// At a shutdown, confirmFiles gives up without an error if listing the repository takes too long.
	gaveUpListing := w.finalRound && w.roundsSinceListing > 0
	if filesErr == nil && gaveUpListing {
		s.log.Warn().Msg(`the backup is too large to be listed at a stop; "ozone backup verify" checks its older files`)
	}

	newestErr := w.confirmNewest()
	return cmp.Or(filesErr, newestErr)
}

func (s *Service) noteDamage() {
	s.updateStatus(func() { s.damage = "damage was found on " + time.Now().UTC().Format(time.DateOnly) })
}

// openWriter returns the Writer, and creates it if there is none.
func (s *Service) openWriter(ctx context.Context) (*Writer, error) {
	if w := s.writer.Load(); w != nil {
		return w, nil
	}
	create := !backend.IsFolder(s.cfg.To) // an empty folder may be the mount point of a missing disk
	repo, err := OpenForWriting(ctx, s.cfg.BackendOptions(s.cfg.To), create)
	if err != nil {
		return nil, err
	}
	w, err := NewWriter(ctx, s.store, repo, s.cfg)
	if err != nil {
		return nil, err
	}
	s.writer.Store(w)
	s.updateStatus(func() {
		s.completeUpTo = w.completeUpTo
		s.verifiedAt = w.verifiedAt
		s.oldest = time.Time{}
	})
	return w, nil
}

// updateStatus changes the fields that report reads, under their lock.
func (s *Service) updateStatus(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// report describes the backup for "ozone admin status".
func (s *Service) report() client.JobReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	report := client.JobReport{
		Title:     "Backup",
		Text:      s.statusText(),
		Complete:  s.completeUpTo,
		LateAfter: 2*s.cfg.Interval + 3*time.Minute,
		Keep:      s.cfg.Keep,
	}
	if !s.isStopping() {
		// Other gateways conclude from a changing value that this gateway continues the backup (see anotherContinues).
		// Any new value will do, except 0, which means that this gateway is stopping.
		report.Heartbeat = rand.Uint64() | 1
	}
	if s.failure != nil {
		report.Error = s.failure.Error()
		report.Failed = 1
	}
	return report
}

// statusText summarizes the location, the progress and the health of the backup in one line. The caller holds s.mu.
func (s *Service) statusText() string {
	var parts []string
	if w := s.writer.Load(); w != nil {
		location := "in " + w.repo.String()
		if w.locked.Load() {
			location += ", locked"
			if w.repo.AtMinIO() {
				location += " (but MinIO's locks do not hold against a stolen key)"
			}
		}
		parts = append(parts, location)
		if sent, needed := w.Progress(); sent < needed {
			parts = append(parts, fmt.Sprintf("%s of %s sent", humanize.IBytes(sent), humanize.IBytes(needed)))
		}
	}

	if s.size != "" {
		parts = append(parts, s.size)
	}
	if s.excluded != "" {
		parts = append(parts, s.excluded)
	}
	if !s.oldest.IsZero() {
		parts = append(parts, "restore points back to "+s.oldest.UTC().Format(time.DateOnly))
	}
	if !s.verifiedAt.IsZero() {
		parts = append(parts, "checked "+humanize.Time(s.verifiedAt))
	}
	if s.damage != "" {
		parts = append(parts, s.damage)
	}
	return strings.Join(parts, "; ")
}
