package backup

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// probeEvery is how often a bucket is tested between rounds. Each round tests the repository too.
const probeEvery = 2 * time.Minute

// awaitRound waits for the pause between two backup rounds. The wait ends early on a signal from s.wake, or if a
// periodic probe of the repository calls for a round. awaitRound returns false if ctx ends first.
func (s *Service) awaitRound(ctx context.Context, pause time.Duration) bool {
	due := time.Now().Add(pause)
	// A repository in a local folder is not probed, so that its disk can spin down between rounds.
	shouldProbe := !backend.IsFolder(s.cfg.To)
	for shouldProbe && time.Until(due) > probeEvery {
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
