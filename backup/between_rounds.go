package backup

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// probeEvery is how often a bucket is tested between rounds. Each round tests the repository too.
const probeEvery = 2 * time.Minute

// awaitRound waits until the next round should begin, at most for the pause. It returns false if ctx ends first.
// A folder is left alone meanwhile, so that its disk can sleep.
func (s *Service) awaitRound(ctx context.Context, pause time.Duration) bool {
	due := time.Now().Add(pause)
	for !backend.IsFolder(s.cfg.To) && time.Until(due) > probeEvery {
		select {
		case <-ctx.Done():
			return false
		case <-s.wake:
			return true
		case <-time.After(probeEvery):
		}
		if s.needsEarlyRound(ctx) {
			return ctx.Err() == nil
		}
	}
	return ticks.Wait(ctx, time.Until(due), s.wake)
}

// needsEarlyRound probes the repository, and reports whether it fails or has just recovered. The round then repairs
// what it can, and brings the status up to date.
func (s *Service) needsEarlyRound(ctx context.Context) bool {
	w := s.writer.Load()
	if w == nil { // the repository is not open, and a round tries to open it
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeEvery/2)
	defer cancel()
	hadFailed := s.probeErr != nil
	s.probeErr = w.repo.Probe(ctx)
	return hadFailed || s.probeErr != nil
}
