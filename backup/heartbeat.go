// A store whose rounds are slow or fail adds no restore points, just like a store that has stopped. So that a restored
// copy can tell the two apart, a store writes heartbeats to the repository while its next point is late.

package backup

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

const (
	heartbeatEvery = 30 * time.Second
	// heartbeatSilence is how long no progress file must have appeared before their writer counts as stopped.
	heartbeatSilence = 4 * heartbeatEvery
)

// heartbeat is a progress file without packs, which is replaced regularly by one with another name.
type heartbeat struct {
	repo    *backend.Backend
	name    string // "": there is no file
	written time.Time
}

// startHeartbeats keeps writing heartbeat files to the repository whenever the backup is behind its schedule, until
// stop is called.
//
// A store that was restored from this backup watches the repository. If nothing is written for two backup intervals, it
// concludes that this store has stopped. The heartbeats prevent that mistake while backups are slow or fail.
func (s *Service) startHeartbeats(ctx context.Context) (stop func()) {
	var current heartbeat
	stopWriting := ticks.Go(ctx, func(ctx context.Context) { s.writeHeartbeats(ctx, &current) })
	return func() {
		stopWriting()
		current.remove(ctx)
	}
}

// writeHeartbeats renews the heartbeat file regularly while the backup is late, and removes the file when the backup
// has caught up. It returns when ctx ends.
func (s *Service) writeHeartbeats(ctx context.Context, current *heartbeat) {
	// After two silent backup intervals, this store would be presumed stopped. With at most a quarter of an interval as
	// grace, and another quarter until the next poll, the first heartbeat comes well before that.
	pollEvery := min(s.cfg.Interval/4, heartbeatEvery/2)
	grace := pollEvery

	wasFailing := false
	for ticks.Sleep(ctx, pollEvery) {
		s.mu.Lock()
		late := time.Since(s.completeUpTo) > s.cfg.Interval+grace
		s.mu.Unlock()
		if !late {
			current.remove(ctx)
			continue
		}
		w := s.writer.Load() // nil while the repository is not open
		if w == nil || time.Since(current.written) < heartbeatEvery {
			continue
		}

		err := current.renew(ctx, w.repo)
		beginsToFail := err != nil && !wasFailing
		if beginsToFail && ctx.Err() == nil {
			s.log.Warn().Err(err).Msg("could not record in the backup that this store is still running")
		}
		wasFailing = err != nil
	}
}

// renew writes a heartbeat file with a new name, and then removes the old one.
func (h *heartbeat) renew(ctx context.Context, repo *backend.Backend) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatSilence/2)
	defer cancel()
	name := fmt.Sprintf("%s%s/heartbeat", progressFolder, stampOf(time.Now()))
	next := heartbeat{repo: repo, name: name, written: time.Now()}
	err := writePoint(ctx, repo, next.name, &backuppb.Point{IntervalNs: int64(heartbeatEvery)}, time.Time{})
	if err != nil {
		next.remove(ctx) // the file may have arrived
		return err
	}
	h.remove(ctx)
	*h = next
	return nil
}

func (h *heartbeat) remove(ctx context.Context) {
	if h.name != "" {
		_, _ = h.repo.Remove(ctx, h.name) // the next Writer tries again
	}
	*h = heartbeat{}
}

// progressWatch has the time at which a restored store first saw each progress file, by repository and name.
type progressWatch map[string]map[string]time.Time

// silenceLeft returns how long to wait until the writer of a repository counts as stopped. A busy writer keeps adding
// progress files, so the newest one must reach the age heartbeatSilence. A file's age counts from the call that first
// saw it.
func (w progressWatch) silenceLeft(ctx context.Context, repo *backend.Backend) (left time.Duration, _ error) {
	files, err := repo.List(ctx, progressFolder)
	if err != nil {
		return 0, err
	}
	known := w[repo.String()]
	firstSeen := map[string]time.Time{}
	for name := range files {
		firstSeen[name] = cmp.Or(known[name], time.Now())
		left = max(left, heartbeatSilence-time.Since(firstSeen[name]))
	}
	w[repo.String()] = firstSeen
	return left, nil
}
