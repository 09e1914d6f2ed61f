package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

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

	s.beginShutdown()
	err := s.awaitFinalPoint(ctx)
	return errors.Join(err, s.Close())
}

// awaitFinalPoint waits during a shutdown until this gateway has made its final restore point, or until it is clear
// that the gateway need not make one.
func (s *Service) awaitFinalPoint(ctx context.Context) error {
	if s.cfg.To == "" { // backups are turned off
		return nil
	}

	// Only the gateway with om's backup lease makes restore points.
	if !s.leased.Load() && s.isPausedAfterRestore(ctx) {
		return nil // a paused store grants no lease, so there is nothing to wait for
	}
	if other := s.awaitLeaseOrOtherGateway(ctx); other != nil {
		return other.backupError() // the next point of that gateway includes our changes, unless its backups fail
	}

	err := <-s.finished                                      // the result of our final backup round
	onlyKeyCheckFailed := errors.Is(err, errAfterFinalPoint) // the point itself was made
	if err == nil || onlyKeyCheckFailed {
		return err
	}
	return fmt.Errorf("the final restore point has failed, so the backup may lack the last changes: %w",
		cmp.Or(ctx.Err(), err))
}

// isPausedAfterRestore reports whether om confirms that the store was restored and has not been resumed yet. Such a
// store makes no backups.
func (s *Service) isPausedAfterRestore(ctx context.Context) bool {
	state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{})
	return err == nil && state.GetRestore().GetPaused()
}

// awaitLeaseOrOtherGateway waits until this gateway gets the backup lease, or until another gateway turns out to hold
// the lease and to keep running. It returns that other gateway, or nil if we got the lease or ctx has ended.
func (s *Service) awaitLeaseOrOtherGateway(ctx context.Context) *otherGateway {
	other := &otherGateway{heartbeats: map[uint64]bool{}}
	for !s.leased.Load() {
		// The holder of the lease regularly reports to om, each time with a new heartbeat value, or with 0 if it is
		// stopping too. om's status shows the last report.
		status, _ := s.store.Client.Status(ctx) // after an error it has no jobs, and the loop asks again
		for _, job := range status.Jobs {
			if job.Job == client.BackupJob && job.Heartbeat != 0 {
				other.heartbeats[job.Heartbeat] = true
				other.lastError = job.Error
			}
		}

		// A single heartbeat may be left over from a dead gateway. Only several distinct values prove that it is alive.
		if other.isStillRunning() {
			return other
		}
		if !ticks.Sleep(ctx, time.Second/2) {
			break
		}
	}
	return nil
}

// otherGateway is what a stopping gateway has observed of the gateway that holds the backup lease.
type otherGateway struct {
	heartbeats map[uint64]bool // one value for each of its reports to om
	lastError  string          // from its last report; "" if its backups work
}

// isStillRunning reports whether the gateway has sent a heartbeat since we began to watch it. That takes three values:
// the first may be old, and the second may already have been on its way to om.
func (g *otherGateway) isStillRunning() bool { return len(g.heartbeats) >= 3 }

// backupError returns an error if the gateway has reported that its backups fail.
func (g *otherGateway) backupError() error {
	if g.lastError == "" {
		return nil
	}
	return errors.New("another gateway continues the backup, but reports an error: " + g.lastError)
}

// Close stops the service. A round that is under way is given up.
func (s *Service) Close() error {
	s.stop()
	s.running.Wait()
	return nil
}
