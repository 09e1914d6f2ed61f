package raftnode

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const stallTick = 250 * time.Millisecond

// stallLoop watches the log's writes. raft's main loop waits for them, so a leader whose disk hangs cannot
// step down. Its transport is muted instead, and the peers elect another leader. If the write completes,
// the node continues as a follower. Otherwise the process exits. A node without peers only logs the
// problem.
//
// A disk that makes progress is only slow. The node keeps its role, and clients wait (see SlowProgress).
func (n *Node) stallLoop() {
	if n.cfg.StallLimit <= 0 || n.cfg.Journal != nil { // a journal watches its own disks
		return
	}
	watch := stallWatch{interval: min(stallTick, n.cfg.StallSilence/4)}
	lastProgress := n.watchDisk()
	var logged bool
	for range ticks.Every(n.ctx, watch.interval) {
		previousAge := watch.elapsed
		// writeAge is for how long the present write has been seen running, or 0 without one.
		writeAge := watch.check(n.logs.age(), n.logs.writing.Load())
		if writeAge == 0 && previousAge >= n.cfg.StallSilence { // a slow write has ended
			n.noteProgress(time.Now())
		}
		if synced := n.logs.votes.slowProgress.Load(); synced != nil {
			n.noteProgress(*synced)
		}
		hanging := writeAge // the time without progress
		if writeAge > 0 {
			progress := lastProgress()
			n.noteProgress(progress)
			hanging = diskprogress.Silence(writeAge, time.Since(progress))
		}
		isStalled := hanging >= n.cfg.StallSilence
		isMuted := isStalled && !n.alone()
		wasMuted := n.trans.muted.Swap(isMuted)
		if wasMuted && !isMuted {
			n.log.Warn().Msg("the write of the raft log has ended; this metadata server talks to its peers again")
		}
		if isStalled && !logged {
			n.log.Error().Dur("for", hanging).Bool("silent", isMuted).Msg("a write of the raft log hangs")
		}
		logged = isStalled
		if hanging >= n.cfg.StallLimit && isMuted {
			n.cfg.Fatal(fmt.Errorf("a write of the raft log has been hanging for %s", hanging))
			return
		}
	}
}

// watchDisk returns a function that tells when the disk of the log last made progress.
func (n *Node) watchDisk() func() time.Time {
	if n.cfg.diskProgress != nil {
		return n.cfg.diskProgress
	}
	device := diskprogress.DeviceOf(n.cfg.Dir)
	var disk diskprogress.Watch
	return func() time.Time { return disk.Last(device) }
}

func (n *Node) noteProgress(at time.Time) {
	if at.After(n.SlowProgress()) {
		n.slowProgress.Store(&at)
	}
}

// SlowProgress returns when the disk last made progress during a slow write of the log or a vote, or the zero time.
func (n *Node) SlowProgress() time.Time {
	if last := n.slowProgress.Load(); last != nil {
		return *last
	}
	return time.Time{}
}

// stallWatch measures how long a write hangs. It adds up the intervals between checks, each
// limited to twice its normal length, because the time for which the process or the machine
// was stopped does not count.
type stallWatch struct {
	interval time.Duration // between checks

	last    time.Duration // time of the previous check
	write   int64         // the write that was in progress then; 0: none
	elapsed time.Duration
}

// check returns how long the current write has been in progress. write identifies it, 0 if
// there is none; now is monotonic.
func (w *stallWatch) check(now time.Duration, write int64) time.Duration {
	if write == 0 || write != w.write {
		w.elapsed = 0
	} else {
		// A much longer gap between two checks means that the process was frozen, which is not the fault of the disk.
		w.elapsed += min(now-w.last, 2*w.interval)
	}
	w.last = now
	w.write = write
	return w.elapsed
}
