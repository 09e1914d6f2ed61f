package backup

import (
	"cmp"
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

// advanceCheck begins a check if one is due, and takes over the results of a check that has ended. The check runs until
// ctx is done at most.
func (s *Service) advanceCheck(ctx context.Context, w *Writer) {
	mayBegin := s.checking == nil && ctx.Err() == nil
	if mayBegin && w.CheckDue() {
		c := w.beginCheck()
		done := make(chan struct{})
		// The locks must suffice for all bases until the next check has ended. That check begins after one period, and
		// is given half a period to run.
		c.renewal = w.dueLocks(c.packs, w.checkPeriod()*3/2)
		stop := ticks.Go(ctx, func(ctx context.Context) {
			defer close(done)
			c.run(ctx)
		})
		s.checking = &backgroundCheck{check: c, done: done, stop: stop}
		ticks.Wait(ctx, checkHeadStart, done)
	}
	if s.checking == nil {
		return
	}
	select {
	case <-s.checking.done:
		s.checkErr = s.noteCheck(w, s.checking.check)
		s.stopCheck()
	default:
	}
}

// stopCheck gives up the check, if there is one.
func (s *Service) stopCheck() {
	if s.checking != nil {
		s.checking.stop()
		s.checking = nil
	}
}

// noteCheck records the results of a check, and returns what the status must report.
func (s *Service) noteCheck(w *Writer, ended *check) error {
	c, err := w.endCheck(ended)
	if err != nil {
		return err
	}
	if len(c.MendedKeys) > 0 {
		s.log.Error().Strs("files", c.MendedKeys).Msg("key files of the backup were damaged, and are written again")
	}
	if len(c.Damage) == 0 {
		s.updateStatus(func() {
			s.verifiedAt = w.verifiedAt
			s.oldest = cmp.Or(c.Oldest, s.oldest)
		})
		return nil
	}
	s.noteDamage()
	return damageFound(c.Damage[0], len(c.Damage))
}
