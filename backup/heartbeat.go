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

// writeHeartbeats shows in the repository that this store is still running, until ctx ends. Normally the regular
// restore points show that. So a heartbeat file is kept up only while the next point is overdue.
func (s *Service) writeHeartbeats(ctx context.Context, current *heartbeat) {
	wasFailing := false
	for ticks.Sleep(ctx, s.heartbeatPollInterval()) {
		if !s.isPointOverdue() {
			current.remove(ctx)
			continue
		}
		w := s.writer.Load()
		if w == nil { // the repository is not open
			continue
		}
		if time.Since(current.written) < heartbeatEvery {
			continue
		}

		err := current.renew(ctx, w.repo)
		beginsToFail := err != nil && !wasFailing
		if beginsToFail && ctx.Err() == nil { // warn once per outage, and not for a cancellation
			s.log.Warn().Err(err).Msg("could not record in the backup that this store is still running")
		}
		wasFailing = err != nil
	}
}

// heartbeatPollInterval returns how often to test whether a heartbeat must be written.
func (s *Service) heartbeatPollInterval() time.Duration {
	forFirstHeartbeat := s.cfg.Interval / 4 // a store counts as stopped once its restore point is a whole interval late
	forRenewals := heartbeatEvery / 2       // no renewal is more than half a period late
	return min(forFirstHeartbeat, forRenewals)
}

// isPointOverdue reports whether the backup is behind its schedule by more than a short grace period.
func (s *Service) isPointOverdue() bool {
	grace := s.heartbeatPollInterval()
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.completeUpTo) > s.cfg.Interval+grace
}

// renew replaces the heartbeat file. The new file gets a new name, because observers only list the folder, and take
// each name that they have not seen before as a sign of life.
func (h *heartbeat) renew(ctx context.Context, repo *backend.Backend) error {
	ctx, cancel := context.WithTimeout(ctx, heartbeatSilence/2) // leaves time to retry before we count as stopped
	defer cancel()
	name := fmt.Sprintf("%s%s/heartbeat", progressFolder, stampOf(time.Now()))
	next := heartbeat{repo: repo, name: name, written: time.Now()}

	content := &backuppb.Point{IntervalNs: int64(heartbeatEvery)} // a Writer reads this folder's files as Points
	if err := writeProgressFile(ctx, repo, next.name, content); err != nil {
		next.remove(ctx) // the file may have arrived despite the error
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

// timeUntilAbandoned returns how much longer to wait until the writer of a repository counts as stopped. A busy writer
// keeps adding progress files, so it counts as stopped once no new file has appeared for heartbeatSilence. To measure
// that, w remembers between calls when it first saw each file.
func (w progressWatch) timeUntilAbandoned(ctx context.Context, repo *backend.Backend) (left time.Duration, _ error) {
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
