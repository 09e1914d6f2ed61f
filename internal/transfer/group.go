// Package transfer moves many files side by side, within a fixed memory. It has what all such commands share: the
// group of running transfers, their progress, the walk through a local folder, and a compact record of names.
// The caller brings the code that moves one file.
package transfer

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// AtOnce is how many small files are on their way at a time. They spend most of their time waiting for responses.
const AtOnce = 32

// Each transfer takes a share of the memory. Large files take more, whether they need it or not: a few of them fill
// a link, and more would only make disks seek.
const (
	memory     = 48 << 20
	smallShare = memory / AtOnce
	largeShare = memory / 8
)

// UnknownSize is the size of a stream, or of a file that has not been looked up.
const UnknownSize = -1

// These govern how many transfers run at a time, while a store or a link cannot take AtOnce of them.
const (
	narrowEvery = 200 * time.Millisecond // at most, because one overload shows in many requests
	widenAfter  = 32                     // successful transfers
	tooSlow     = 10 * time.Second       // for a small file
)

// Overload is the error of a transfer that may have failed only because others ran beside it.
type Overload struct{ Err error }

func (o Overload) Error() string { return o.Err.Error() }
func (o Overload) Unwrap() error { return o.Err }

// Group runs transfers side by side. One goroutine starts them.
type Group struct {
	Progress *Progress

	room    *semaphore.Weighted
	running sync.WaitGroup
	open    context.Context // ends when no further transfer may start
	shut    context.CancelFunc

	mu        sync.Mutex
	failure   error // the first one
	started   int
	width     int64 // how many may run at a time
	successes int   // since the width has changed
	narrowed  time.Time
}

// Run calls plan, which starts transfers, and waits for all of them. It returns nil only if plan and every transfer
// have succeeded, and ctx has not ended. After a failure, the running transfers finish, and no others start.
func Run(ctx context.Context, progress *Progress, plan func(*Group) error) error {
	g := &Group{Progress: progress, room: semaphore.NewWeighted(memory), width: AtOnce}
	g.open, g.shut = context.WithCancel(ctx)
	defer g.shut()
	err := plan(g)
	g.running.Wait()
	return cmp.Or(g.failure, err, ctx.Err())
}

// Go waits for room, and starts the transfer of a file of size bytes. buffer is how many of them it holds in memory
// at a time, if that is more than a megabyte. A transfer that needs all the memory, or more, runs alone.
//
// After an Overload, move is called once more, with nothing beside it. So whatever works one file after the other
// works here too.
//
// Go returns an error if it has not started the transfer, because another has failed or the context has ended.
func (g *Group) Go(size, buffer int64, move func(*Meter) error) error {
	return g.Try(size, buffer, move, func(err error) error { return err })
}

// Try is Go for a transfer whose failure need not stop the others. They go on if onFailure returns nil.
func (g *Group) Try(size, buffer int64, move func(*Meter) error, onFailure func(error) error) error {
	isSmall := size != UnknownSize && size <= smallShare
	share := min(max(size, smallShare), largeShare)
	if size == UnknownSize {
		share = largeShare
	}
	g.mu.Lock()
	share = min(max(share, buffer, memory/g.width), memory)
	g.started++
	g.mu.Unlock()
	if err := g.room.Acquire(g.open, share); err != nil {
		return err
	}
	g.running.Go(func() {
		defer func() { g.room.Release(share) }()
		meter := &Meter{progress: g.Progress, size: size}
		defer meter.finish()
		began := time.Now()
		err := move(meter)
		isOverload := errors.As(err, new(Overload))
		if isOverload || (isSmall && time.Since(began) > tooSlow) {
			g.Narrow()
		}
		if isOverload && share < memory && g.hasSeveral() {
			g.room.Release(share)
			share = 0
			if g.room.Acquire(g.open, memory) == nil {
				share = memory
				err = move(meter)
			}
		}
		if err != nil {
			err = onFailure(err)
		}
		g.record(err)
	})
	return nil
}

// Narrow halves how many transfers run at a time, because the store has asked for fewer requests. Successes widen the
// group again.
func (g *Group) Narrow() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.narrowed) >= narrowEvery {
		g.narrowed = time.Now()
		g.width = max(g.width/2, 1)
	}
	g.successes = 0
}

func (g *Group) hasSeveral() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.started > 1
}

// record notes the result of a transfer.
func (g *Group) record(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil {
		g.failure = cmp.Or(g.failure, err)
		g.shut()
	} else if g.successes++; g.successes == widenAfter {
		g.successes = 0
		g.width = min(g.width+1, AtOnce)
	}
}
