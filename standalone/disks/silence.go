// This file waits for operations of disks, and decides when a disk does not answer.
//
// Invariant: a disk is given up only after a time without progress, however much faster the other disks are.

package disks

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
)

// patience says for how long a disk may make no progress.
type patience struct {
	silence time.Duration // if the disk is awake, and the store can continue without the disk
	limit   time.Duration // otherwise; a sleeping disk needs about half of this time to spin up
	awake   time.Duration // after an operation, a disk is taken to be awake for this long
}

func defaultPatience() patience {
	return patience{silence: 10 * time.Second, limit: 30 * time.Second, awake: 2 * time.Minute}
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

// each runs f on the disks at the same time, and returns one outcome for each, in any order. A disk without progress
// for p.limit gets errNoAnswer. If hurry is set, p.silence applies instead to the disks that are awake, once another
// disk has succeeded. After errNoAnswer f may still be running, so it must not use memory that the caller changes.
func each[T any](ctx context.Context, p patience, hurry bool, disks []*Disk, f func(*Disk) (T, error)) []outcome[T] {
	answers := make(chan outcome[T], len(disks))
	waiting := make(map[*Disk]bool, len(disks)) // true: the disk may have to spin up first
	for _, d := range disks {
		waiting[d] = d.asleep(p)
		d.enqueue(func() {
			value, err := f(d)
			answers <- outcome[T]{d, value, err}
		})
	}
	all := make([]outcome[T], 0, len(disks))
	began := time.Now()
	var firstSuccess time.Time // stays zero without hurry
	look := time.NewTicker(min(noticeable, p.silence, p.limit))
	defer look.Stop()
	for len(waiting) > 0 {
		select {
		case a := <-answers:
			if _, wanted := waiting[a.Disk]; !wanted { // the disk has been given up already
				continue
			}
			delete(waiting, a.Disk)
			a.noteAnswer()
			all = append(all, a)
			isFirstSuccess := a.err == nil && firstSuccess.IsZero()
			if hurry && isFirstSuccess {
				firstSuccess = time.Now()
			}
		case <-look.C:
			for d, asleep := range waiting {
				isSilent := d.silent(began, p.limit)
				mustHurry := !asleep && !firstSuccess.IsZero()
				if !isSilent && mustHurry {
					isSilent = d.silent(firstSuccess, p.silence)
				}
				if isSilent {
					delete(waiting, d)
					all = append(all, outcome[T]{Disk: d, err: errNoAnswer})
					d.giveUp()
				}
			}
		case <-ctx.Done():
			for d := range waiting {
				all = append(all, outcome[T]{Disk: d, err: ctx.Err()})
			}
			return all
		}
	}
	return all
}

func (d *Disk) noteAnswer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.used = time.Now()
}

// silent reports whether the disk has made no progress for the time limit, during a wait that began at the given time.
func (d *Disk) silent(began time.Time, limit time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	// Progress is an answer to any operation, or other work that the device has completed.
	last := later(d.used, d.Watch.Last(d.stat.device))
	if last.After(began) {
		d.slowProgress = last // tells clients that the disk is only slow, so that they keep waiting
	}
	return diskprogress.Silence(time.Since(began), time.Since(last)) >= limit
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
