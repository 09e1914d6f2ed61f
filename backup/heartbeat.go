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

// startHeartbeats shows a restored copy that this store still runs, even while it makes no restore points. Until stop
// is called, it keeps a heartbeat file in the repository whenever the backup is late. The first heartbeat is due
// within one and a half intervals, because the copy takes two silent intervals for a stop.
func (s *Service) startHeartbeats(ctx context.Context) (stop func()) {
	var h heartbeat
	// The backup counts as late one period after its interval, and the loop may need another period to notice that. A
	// period is at most a quarter of an interval, which gives the one and a half intervals.
	period := min(s.cfg.Interval/4, heartbeatEvery/2)
	stopWriting := ticks.Go(ctx, func(ctx context.Context) {
		failing := false
		for ticks.Sleep(ctx, period) {
			s.mu.Lock()
			late := time.Since(s.completeUpTo) > s.cfg.Interval+period
			s.mu.Unlock()
			if !late {
				h.remove(ctx)
				continue
			}
			w := s.writer.Load()
			if w == nil || time.Since(h.written) < heartbeatEvery {
				continue
			}
			err := h.renew(ctx, w.repo)
			beginsToFail := err != nil && !failing
			if beginsToFail && ctx.Err() == nil {
				s.log.Warn().Err(err).Msg("could not record in the backup that this store is still running")
			}
			failing = err != nil
		}
	})
	return func() {
		stopWriting()
		h.remove(ctx)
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
