// When, and how fast, disks are scrubbed, compacted, checked and maintained. Package store does the work.

package datanode

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// startUpkeep starts the background work on each disk: verifying blocks, and freeing the
// space of deleted ones.
func (s *Server) startUpkeep(ctx context.Context) {
	for _, dir := range s.id.dirs {
		s.wg.Go(func() { s.compact(ctx, dir) })
		if !s.cfg.Scrub {
			continue
		}
		x := &scrubbing{dir: dir, rate: rate.NewLimiter(rate.Limit(max(s.cfg.ScrubRate, 1)), fetchChunkSize)}
		x.Scrubber = s.store.Scrubber(dir, x.throttle)
		s.scrubs = append(s.scrubs, x)
		s.wg.Go(func() { s.scrub(ctx, x) })
	}
}

// scrubbing is the verification of one disk.
type scrubbing struct {
	*store.Scrubber
	dir  string
	rate *rate.Limiter
}

func (x *scrubbing) throttle(ctx context.Context, n int) error {
	return ozerr.Wrap(ozerr.Canceled, x.rate.WaitN(ctx, n), "waiting to verify")
}

const (
	scrubPoll  = time.Minute // between checks whether a pass is due
	scrubRetry = time.Hour   // after a failed pass
)

// scrub verifies one disk repeatedly. One pass begins in each interval, at a rate that lets it finish
// within the interval unless clients keep the disk busy.
func (s *Server) scrub(ctx context.Context, x *scrubbing) {
	period := s.cfg.ScrubInterval
	wait := time.Duration(0)
	for ticks.Sleep(ctx, wait) {
		wait = min(scrubPoll, period)
		if time.Now().Before(x.Due(period)) {
			continue
		}
		const margin = 1.1 // so that the pass ends a little before the next one is due
		neededRate := float64(x.Bytes()) / period.Seconds() * margin
		x.rate.SetLimit(rate.Limit(max(float64(s.cfg.ScrubRate), neededRate, 1)))
		// A burst of one second's bytes lets the scrubber catch up after it has paused for clients.
		x.rate.SetBurst(max(fetchChunkSize, int(x.rate.Limit())))
		if err := x.Pass(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn().Err(err).Str("dir", x.dir).Msg("verifying blocks failed, will retry")
			wait = min(scrubRetry, period)
		}
	}
}

// compact reclaims the space of deleted blocks on the disk of dir, until ctx ends. A regular pass runs once in each
// CompactInterval. In between, an extra pass runs every second while the disk is short of space.
func (s *Server) compact(ctx context.Context, dir string) {
	tick := min(time.Second, s.cfg.CompactInterval)
	lastRegularPass := time.Now()
	for ticks.Sleep(ctx, ticks.UntilNext(tick)) {
		runPass := s.store.CompactIfShort // does nothing while there is enough space
		if time.Since(lastRegularPass) >= s.cfg.CompactInterval {
			runPass = s.store.Compact
			lastRegularPass = time.Now()
		}
		freed, err := runPass(ctx, dir, s.cfg.Compact, s.orders.throttle)
		// freed is negative if the new files take more space than the old ones, but a counter must never decrease.
		s.metrics.compacted.Add(float64(max(freed, 0)))
		if err != nil && ctx.Err() == nil {
			s.log.Warn().Err(err).Str("dir", dir).Msg("compaction failed, will retry")
		}
	}
}

const (
	// recheckAfter is how soon a disk that failed a check, or a read, is checked again.
	recheckAfter = time.Second
	// hangCheckTick is the time between searches for hanging disks.
	hangCheckTick = time.Second
)

// checkDisks checks every disk at each interval, and soon after a failed check or read.
func (s *Server) checkDisks(ctx context.Context) {
	lastCheckFailed := false
	for {
		wait := s.cfg.DiskCheckInterval
		requests := s.store.CheckRequests()
		if lastCheckFailed {
			wait = min(wait, recheckAfter)
			requests = nil // the next check is soon anyway
		}
		if !ticks.Wait(ctx, wait, requests) {
			return
		}
		lastCheckFailed = s.store.CheckDisks(ctx)
	}
}

// watchDisks isolates hanging disks, and reports the datanode as failed when too many disks have failed.
func (s *Server) watchDisks(ctx context.Context) {
	tick := min(hangCheckTick, s.cfg.DiskCheck.Timeout/4+time.Nanosecond) // several in each timeout, and never 0
	for now := range ticks.Every(ctx, tick) {
		s.store.IsolateHanging(now)
		if err := s.checkFailedDisks(); err != nil {
			// Keep watching even after this. Requests may still be using the disks, and if a disk begins to hang,
			// IsolateHanging has to release those requests.
			s.fail(err)
		}
	}
}

// checkFailedDisks returns an error if more disks have failed than the datanode tolerates.
func (s *Server) checkFailedDisks() error {
	failed, total := s.store.FailedDisks()
	if failed == 1 && total == 1 {
		return fmt.Errorf("the disk has failed: %s", s.store.Disks()[0].Reason)
	}
	exceedsLimit := s.cfg.FailedTolerated >= 0 && failed > s.cfg.FailedTolerated // a negative value is no limit
	if failed == total || exceedsLimit {
		return fmt.Errorf("%d of %d disks have failed (hdds.datanode.failed.data.volumes.tolerated is %d)",
			failed, total, s.cfg.FailedTolerated)
	}
	return nil
}

// maintain maintains the containers every second.
func (s *Server) maintain(ctx context.Context) {
	for now := range ticks.Every(ctx, time.Second) {
		if err := s.store.Maintain(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Warn().Err(err).Msg("maintaining containers failed, will retry")
		}
	}
}
