package backup

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// checkHeadStart is how long a round waits for a check that has just begun. The check of a small repository ends within
// that time, so the same round replaces the damaged files, or uses the space that was freed.
const checkHeadStart = 10 * time.Second

// backgroundCheck is a check that runs beside the rounds.
type backgroundCheck struct {
	*check
	done chan struct{}
	stop func()
}

// advanceCheck drives the periodic check of the repository, which runs in the background. It starts a check if one is
// due. If a check has ended, it records the results and leaves the error in s.checkErr. Cancelling ctx aborts the
// check.
func (s *Service) advanceCheck(ctx context.Context, w *Writer) {
	mayBegin := s.checking == nil && ctx.Err() == nil
	if mayBegin && w.CheckDue() {
		s.checking = w.startBackgroundCheck(ctx)
		// The check of a small repository ends quickly. Wait a little, so that the coming backup round can already
		// replace the damaged files or use the freed space.
		ticks.Wait(ctx, checkHeadStart, s.checking.done)
	}
	if s.checking == nil {
		return
	}

	select {
	case <-s.checking.done:
		s.checkErr = s.noteCheck(w, s.checking.check)
		s.stopCheck()
	default: // still running
	}
}

// startBackgroundCheck starts a check of the repository in a new goroutine.
func (w *Writer) startBackgroundCheck(ctx context.Context) *backgroundCheck {
	c := w.beginCheck()

	// S3 object locks protect the backup's files against deletion, and must be renewed before they expire. To spare the
	// backup rounds that work, this check renews every lock that cannot wait for the next check. The next check begins
	// one period from now, and we allow it half a period to run.
	untilNextCheckEnds := w.checkPeriod() * 3 / 2
	c.lockRenewal = w.dueLocks(c.packs, untilNextCheckEnds)

	done := make(chan struct{})
	stop := ticks.Go(ctx, func(ctx context.Context) {
		defer close(done)
		c.run(ctx)
	})
	return &backgroundCheck{check: c, done: done, stop: stop}
}

// stopCheck gives up the check, if there is one.
func (s *Service) stopCheck() {
	if s.checking != nil {
		s.checking.stop()
		s.checking = nil
	}
}

// noteCheck passes the results of a finished check of the repository on to the Writer, the log and the status. It
// returns an error if the check has failed, or has found damage.
func (s *Service) noteCheck(w *Writer, finished *check) error {
	result, err := w.endCheck(finished)
	if err != nil {
		return err
	}
	if len(result.MendedKeys) > 0 {
		s.log.Error().Strs("files", result.MendedKeys).
			Msg("key files of the backup were damaged, and are written again")
	}
	if len(result.Damage) > 0 {
		s.noteDamage()
		return damageFound(result.Damage[0], len(result.Damage))
	}

	s.updateStatus(func() {
		s.verifiedAt = w.verifiedAt
		if !result.Oldest.IsZero() { // not every check finds out how far back the restore points reach
			s.oldestPointTime = result.Oldest
		}
	})
	return nil
}
