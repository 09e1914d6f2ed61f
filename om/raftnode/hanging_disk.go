package raftnode

import (
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const stallTick = 250 * time.Millisecond

// stallLoop is the watchdog for log writes that hang.
//
// A leader whose disk hangs cannot step down, because raft's main loop is waiting for the write. So the watchdog mutes
// the node's transport, and the peers elect another leader. If the write completes, the node continues as a follower.
// Otherwise the process exits after StallLimit. The only voter of a group just logs the problem.
func (n *Node) stallLoop() {
	if n.cfg.StallLimit <= 0 || n.cfg.Journal != nil { // a journal watches its own disks
		return
	}
	muteAfter := n.cfg.StallSilence
	watch := stallWatch{interval: min(stallTick, muteAfter/4)}
	lastDiskProgress := n.watchDisk()
	wasStalled := false
	for range ticks.Every(n.ctx, watch.interval) {
		stalledFor := n.measureStall(&watch, lastDiskProgress)
		isStalled := stalledFor >= muteAfter
		isMuted := isStalled && !n.isOnlyVoter()
		wasMuted := n.trans.muted.Swap(isMuted)

		if wasMuted && !isMuted {
			n.log.Warn().Msg("the write of the raft log has ended; this metadata server talks to its peers again")
		}
		if isStalled && !wasStalled {
			n.log.Error().Dur("for", stalledFor).Bool("silent", isMuted).Msg("a write of the raft log hangs")
		}
		wasStalled = isStalled

		if isMuted && stalledFor >= n.cfg.StallLimit {
			n.cfg.Fatal(fmt.Errorf("a write of the raft log has been hanging for %s", stalledFor))
			return
		}
	}
}

// measureStall returns how long the current log write has waited without any progress of the disk, or 0 if nothing is
// being written.
func (n *Node) measureStall(watch *stallWatch, lastDiskProgress func() time.Time) time.Duration {
	writingFor := n.timeCurrentWrite(watch)
	if writingFor == 0 {
		return 0
	}

	// A disk that is working through a backlog is slow, not stalled. Note its progress, so that clients and elections
	// wait longer for this node, and count only the part of the wait that came after that progress.
	progressAt := lastDiskProgress()
	n.noteSlowProgress(progressAt)
	return diskprogress.Silence(writingFor, time.Since(progressAt))
}

// timeCurrentWrite advances the stopwatch for log writes, and returns how long the current write has taken so far, or 0
// if there is none. It also notes any slow write that has completed, as a sign that the disk is slow but alive.
func (n *Node) timeCurrentWrite(watch *stallWatch) time.Duration {
	wasSlowAtLastCheck := watch.elapsed >= n.cfg.StallSilence
	monotonicNow := n.logs.age()
	writeID := n.logs.writing.Load() // differs for each write, and is 0 between writes
	writingFor := watch.advance(monotonicNow, writeID)

	hasCompleted := writingFor == 0 // the stopwatch resets when the write that it was timing is over
	if wasSlowAtLastCheck && hasCompleted {
		n.noteSlowProgress(time.Now())
	}
	// Votes go to a separate file, which times its own writes.
	if slowVoteEnd := n.logs.votes.slowProgress.Load(); slowVoteEnd != nil {
		n.noteSlowProgress(*slowVoteEnd)
	}
	return writingFor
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

func (n *Node) noteSlowProgress(at time.Time) {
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

// advance updates the stopwatch at a periodic check, and returns how long the current log write has been running.
// writeID is 0 if nothing is being written. now comes from a monotonic clock.
func (w *stallWatch) advance(now time.Duration, writeID int64) time.Duration {
	isIdle := writeID == 0
	if isIdle || writeID != w.write {
		w.elapsed = 0
	} else {
		// Count at most two intervals. A longer gap means that the process was frozen, which is not the disk's fault.
		w.elapsed += min(now-w.last, 2*w.interval)
	}
	w.last = now
	w.write = writeID
	return w.elapsed
}
