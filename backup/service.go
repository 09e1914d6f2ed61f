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

	wake      chan struct{}   // starts a round before it is due
	finishing context.Context // ends when the last round is due
	finish    context.CancelFunc
	leased    atomic.Bool // this gateway has the lease, or had it for the last round
	finished  chan error  // receives the result of the last round

	offered     context.Context // ends when AwaitOffer need not wait any longer
	noteOffered context.CancelFunc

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

// Start starts the service. If cfg names no backup repository, the service does nothing.
func Start(cfg Config, store Store, log zerolog.Logger) (*Service, error) {
	if cfg.From != "" && cfg.Password == "" {
		return nil, errors.New("a backup needs a password: set OZONE_BACKUP_PASSWORD, and keep a copy of it elsewhere")
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{cfg: cfg, store: store, log: log, stop: stop, began: time.Now(),
		readsUnblocked: make(chan struct{})}
	// The contexts finishing and offered are one-time signals: each ends when its event happens.
	s.finishing, s.finish = context.WithCancel(ctx)
	s.finished = make(chan error, 1)
	s.wake = make(chan struct{}, 1)
	s.offered, s.noteOffered = context.WithCancel(ctx)
	s.running.Go(func() { s.serveRestore(ctx) })
	if cfg.From != "" {
		s.running.Go(func() { s.answerInquiries(ctx) })
	}
	if cfg.To != "" {
		s.running.Go(func() { s.finished <- s.run(ctx) })
	}
	return s, nil
}

// run makes the backup whenever this gateway has the lease. It returns nil only after a successful last round.
func (s *Service) run(ctx context.Context) error {
	for {
		err := s.store.Client.RunWithLease(ctx, client.BackupJob, s.report, s.backUp)
		if s.finishing.Err() != nil {
			return err
		}
		s.leased.Store(false)
		s.log.Warn().Err(err).Msg("this gateway has stopped making the backup, and will try again")
		ticks.Sleep(s.finishing, time.Second)
	}
}

// WhileDraining calls drain, which waits for the gateway's clients, and starts a round if they are slow. The process
// may be killed before it gets to Shutdown: by default, Docker waits only ten seconds.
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

// Shutdown makes a final restore point, and closes the service. If no gateway has the lease, Shutdown waits for the
// lease. It fails if the final point fails or times out. The caller must have stopped serving clients.
func (s *Service) Shutdown() error {
	timeout := lastRoundTimeout
	if !s.leased.Load() {
		timeout = leaseAndRoundTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	context.AfterFunc(ctx, s.stop) // aborts all work when the time is up
	s.finish()                     // asks backUp for the final round
	if s.cfg.To == "" {
		return s.Close()
	}
	// A restored store makes no backups while it is a trial, so there is no final point to wait for.
	if !s.leased.Load() && s.isTrial(ctx) {
		return s.Close()
	}
	if continues, failure := s.anotherContinues(ctx); continues {
		return errors.Join(failure, s.Close())
	}
	err := <-s.finished
	if err != nil && !errors.Is(err, errAfterFinalPoint) {
		err = fmt.Errorf("the final restore point has failed, so the backup may lack the last changes: %w",
			cmp.Or(ctx.Err(), err))
	}
	return errors.Join(err, s.Close())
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

// backUp runs one round per interval until ctx is done, or until it has run the final round for Shutdown.
func (s *Service) backUp(ctx context.Context) error {
	s.leased.Store(true)
	defer s.writer.Store(nil)
	defer s.stopCheck()
	stopHeartbeats := s.startHeartbeats(ctx)
	defer stopHeartbeats()
	// The regular rounds end when Shutdown asks for the final one.
	regular, cancel := context.WithCancel(ctx)
	defer cancel()
	unregister := context.AfterFunc(s.finishing, cancel)
	defer unregister()
	var pause time.Duration // none before the first round
	for s.awaitRound(regular, pause) && ctx.Err() == nil {
		began := time.Now()
		err := s.step(ctx, regular)
		if regular.Err() != nil {
			break
		}
		s.mu.Lock()
		if err != nil {
			isRepeated := s.failure != nil && s.failure.Error() == err.Error()
			if !isRepeated {
				s.log.Error().Err(err).Msg("the backup has failed, will retry")
			}
		}
		s.failure = err
		s.mu.Unlock()
		pause = s.cfg.Interval - time.Since(began)
	}
	if s.finishing.Err() == nil { // this is no shutdown: the lease was lost
		return ctx.Err()
	}
	return s.step(ctx, regular) // the final round
}

// step does the work of one interval: it begins a check if one is due, and makes a restore point.
// The context regular ends when a shutdown begins. After that, step begins no check, and its round is the final one.
func (s *Service) step(ctx, regular context.Context) error {
	w, err := s.openWriter(ctx)
	if err != nil {
		return err
	}
	excluded := w.DescribeExcluded(ctx)
	s.updateStatus(func() { s.excluded = excluded })
	// If a check has ended, advanceCheck leaves its error in s.checkErr.
	s.advanceCheck(regular, w)
	w.interval = s.cfg.Interval
	w.finalRound = regular.Err() != nil
	if w.finalRound {
		s.checkErr = nil
	}
	began := time.Now()
	if needsNewWriter(s.checkErr) { // the check has found the repository swapped, or taken over by another store
		return s.noteFailure(w, began, s.checkErr)
	}
	err = s.round(ctx, w)
	if errors.Is(err, errOvertaken) {
		err = s.round(ctx, w) // writes a base that is newer than the rival's point
	}
	if err != nil {
		return s.noteFailure(w, began, err)
	}
	s.failingSince = time.Time{}
	if !w.finalRound {
		ctx = regular // a search for missing keys must not delay the final round
	}
	return s.noteComplete(ctx, w, began)
}

// noteFailure records that a round has failed with err, and returns what the status must report. It drops the Writer
// if the repository has been swapped or taken over.
func (s *Service) noteFailure(w *Writer, began time.Time, err error) error {
	if needsNewWriter(err) {
		s.writer.Store(nil) // the next step opens whatever is there now
		s.stopCheck()
		s.checkErr = nil
		if errors.Is(err, backend.ErrSwapped) && !w.repo.OnDisk() { // removable disks may be rotated on purpose
			s.noteDamage()
		}
	}
	if errors.Is(err, errOvertaken) {
		// A restore would still choose the rival's point, so none of our changes count as backed up.
		s.updateStatus(func() { s.completeUpTo = time.Time{} })
		return cmp.Or(w.rivals.cloneWarning(), err)
	}
	if !errors.Is(s.checkErr, backend.ErrDamaged) {
		s.checkErr = nil // the check failed for the same reason as the round, and will be repeated
	}
	lacksFiles := errors.Is(err, backend.ErrSwapped) || errors.Is(err, errUnlisted)
	if w.pointDamaged || lacksFiles { // the previous point no longer counts as complete either
		s.updateStatus(func() { s.completeUpTo = time.Time{} })
	}
	s.failingSince = cmp.Or(s.failingSince, began)
	return err
}

// needsNewWriter reports whether an error shows that the repository is no longer as the Writer knows it.
func needsNewWriter(err error) bool {
	return errors.Is(err, errOtherWriter) || errors.Is(err, backend.ErrSwapped)
}

// noteComplete records a successful round, unless a restore would lack a key. It returns what the status must report.
func (s *Service) noteComplete(ctx context.Context, w *Writer, began time.Time) error {
	var err error
	if w.finalRound {
		err = s.checkKeysAtStop(ctx, w.lastPoint.chain)
	} else {
		err = s.checkKeys(ctx, w.lastPoint.chain)
	}
	if err != nil {
		return err
	}
	s.updateStatus(func() { s.completeUpTo = began })
	if w.finalRound { // the final point is newer than those of any clone, so a clone is no reason to fail the stop
		return nil
	}
	return cmp.Or(s.checkErr, w.rivals.cloneWarning())
}

// round makes a restore point if the store has changed, and confirms that a restore would find it, with its files.
func (s *Service) round(ctx context.Context, w *Writer) error {
	acceptLost := !s.failingSince.IsZero() && time.Since(s.failingSince) > lostAfter
	if err := w.Round(ctx, acceptLost); err != nil {
		return err
	}
	err := w.confirmFiles(ctx)
	s.updateStatus(func() { s.size = w.describeSize() })
	if errors.Is(err, backend.ErrDamaged) {
		s.noteDamage()
	}
	// In the final round, confirmFiles gives up a slow listing. Only a complete listing resets sinceListing.
	stopsUnlisted := w.finalRound && w.sinceListing > 0
	if err == nil && stopsUnlisted {
		s.log.Warn().Msg(`the backup is too large to be listed at a stop; "ozone backup verify" checks its older files`)
	}
	newestErr := w.confirmNewest()
	return cmp.Or(err, newestErr)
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
	r := client.JobReport{Title: "Backup", Complete: s.completeUpTo, LateAfter: 2*s.cfg.Interval + 3*time.Minute,
		Keep: s.cfg.Keep}
	if s.finishing.Err() == nil {
		r.Heartbeat = rand.Uint64() | 1 // never 0, which means that this gateway is stopping
	}
	var text []string
	if w := s.writer.Load(); w != nil {
		text = append(text, "in "+w.repo.String())
		if w.locked.Load() {
			text[0] += ", locked"
			if w.repo.AtMinIO() {
				text[0] += " (but MinIO's locks do not hold against a stolen key)"
			}
		}
		if sent, needed := w.Progress(); sent < needed {
			text = append(text, fmt.Sprintf("%s of %s sent", humanize.IBytes(sent), humanize.IBytes(needed)))
		}
	}
	if s.size != "" {
		text = append(text, s.size)
	}
	if s.excluded != "" {
		text = append(text, s.excluded)
	}
	if !s.oldest.IsZero() {
		text = append(text, "restore points back to "+s.oldest.UTC().Format(time.DateOnly))
	}
	if !s.verifiedAt.IsZero() {
		text = append(text, "checked "+humanize.Time(s.verifiedAt))
	}
	if s.damage != "" {
		text = append(text, s.damage)
	}
	r.Text = strings.Join(text, "; ")
	if s.failure != nil {
		r.Error = s.failure.Error()
		r.Failed = 1
	}
	return r
}
