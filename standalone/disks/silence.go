// This file waits for operations of disks, and decides when a disk does not answer.
//
// Invariant: a disk is given up only after a time without progress, however much faster the other disks are.

package disks

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
)

// diskTimeouts says for how long a disk may make no progress.
type diskTimeouts struct {
	short      time.Duration // if the disk is awake, and the store can continue without the disk
	long       time.Duration // otherwise; a sleeping disk needs about half of this time to spin up
	staysAwake time.Duration // after an operation, a disk is taken to be awake for this long
}

func defaultTimeouts() diskTimeouts {
	return diskTimeouts{short: 10 * time.Second, long: 30 * time.Second, staysAwake: 2 * time.Minute}
}

// withLongestWait returns a copy of t in which the long timeout, which applies to every call, is set to limit.
func (t diskTimeouts) withLongestWait(limit time.Duration) diskTimeouts {
	t.long = limit
	return t
}

// noticeable is the delay after which a wait for a disk is logged, or its progress is looked at.
const noticeable = time.Second

// outcome is the result of an operation on a disk.
type outcome[T any] struct {
	*Disk
	value T
	err   error
}

// isConclusive reports whether the outcome of a read says anything about the file: the disk still works, and the wait
// was not cancelled.
func (o outcome[T]) isConclusive(ctx context.Context) bool {
	return o.Trouble() == nil && ctx.Err() == nil
}

// Values of the parameter hurry of each.
const (
	hurried   = true
	unhurried = false
)

// each runs f on all the disks concurrently, and returns one outcome per disk, in any order.
//
// A disk that makes no progress for timeouts.long gets errNoAnswer. Its f may then still be running, so f must not use
// memory that the caller changes afterwards.
//
// Set hurry if the caller can do without some of the disks. The first success then starts timeouts.short for the rest.
func each[T any](ctx context.Context, timeouts diskTimeouts, hurry bool, disks []*Disk,
	f func(*Disk) (T, error)) []outcome[T] {
	answers := make(chan outcome[T], len(disks))
	pending := make(map[*Disk]pendingCall, len(disks))
	for _, disk := range disks {
		pending[disk] = pendingCall{mayNeedSpinUp: disk.asleep(timeouts)}
		disk.enqueue(func() {
			value, err := f(disk)
			answers <- outcome[T]{Disk: disk, value: value, err: err}
		})
	}

	outcomes := make([]outcome[T], 0, len(disks))
	timer := stallTimer{timeouts: timeouts, longStart: time.Now()}
	poll := time.NewTicker(min(noticeable, timeouts.short, timeouts.long))
	defer poll.Stop()
	for len(pending) > 0 {
		select {
		case answer := <-answers:
			if _, isPending := pending[answer.Disk]; !isPending { // the disk has timed out already
				continue
			}
			delete(pending, answer.Disk)
			answer.Disk.noteAnswer()
			outcomes = append(outcomes, answer)
			if hurry && answer.err == nil {
				timer.startShortTimeoutOnce()
			}
		case <-poll.C:
			for disk, call := range pending {
				if timer.hasExpired(disk, call) {
					delete(pending, disk)
					outcomes = append(outcomes, outcome[T]{Disk: disk, err: errNoAnswer})
					disk.giveUp() // the disk counts as unresponsive until f returns
				}
			}
		case <-ctx.Done():
			for disk := range pending {
				outcomes = append(outcomes, outcome[T]{Disk: disk, err: ctx.Err()})
			}
			return outcomes
		}
	}
	return outcomes
}

// pendingCall describes a call to a disk that has not returned yet.
type pendingCall struct {
	mayNeedSpinUp bool // the disk had been idle for a long time when the call began
}

// stallTimer decides when to stop waiting for the disks in one call of each.
type stallTimer struct {
	timeouts   diskTimeouts
	longStart  time.Time // when the long timeout began to run
	shortStart time.Time // when the short timeout began to run; zero if it does not apply
}

// startShortTimeoutOnce starts the short timeout, unless it is running already.
func (t *stallTimer) startShortTimeoutOnce() {
	if t.shortStart.IsZero() {
		t.shortStart = time.Now()
	}
}

// hasExpired reports whether to stop waiting for a disk that makes no progress on a call sent to several disks.
//
// The long timeout always applies. A caller that can do without some disks also starts the short timeout, as soon as
// the first disk has succeeded. A sleeping disk is exempt from the short timeout, because it needs time to spin up.
func (t *stallTimer) hasExpired(disk *Disk, call pendingCall) bool {
	if disk.pollStalled(t.longStart, t.timeouts.long) {
		return true
	}
	if t.shortStart.IsZero() || call.mayNeedSpinUp {
		return false
	}
	return disk.pollStalled(t.shortStart, t.timeouts.short)
}

func (d *Disk) noteAnswer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastAnswer = time.Now()
}

// pollStalled reports whether a call that began at waitStart has seen no progress of the disk for at least timeout. If
// there was progress during the wait, pollStalled also publishes its time in d.slowProgress.
func (d *Disk) pollStalled(waitStart time.Time, timeout time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	lastProgress := d.lastProgress()
	if lastProgress.After(waitStart) {
		d.slowProgress = lastProgress // tells clients that the disk is merely slow, so that they keep waiting
	}
	// Silence is normally the shorter of the two durations. Beyond diskprogress.LongestWait it is the whole wait, so
	// that a disk that crawls along cannot hold up a call forever.
	stalledFor := diskprogress.Silence(time.Since(waitStart), time.Since(lastProgress))
	return stalledFor >= timeout
}

// lastProgress returns when the disk last answered one of the store's calls, or completed any other I/O. The caller
// holds d.mu.
func (d *Disk) lastProgress() time.Time {
	lastDeviceActivity := d.Watch.Last(d.stat.device)
	return later(d.lastAnswer, lastDeviceActivity)
}

// SlowProgress returns when a disk last made progress while the store was waiting noticeably for that disk.
func (s *Set) SlowProgress() (last time.Time) {
	for _, d := range s.all() {
		d.mu.Lock()
		last = later(last, d.slowProgress)
		d.mu.Unlock()
	}
	return last
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
