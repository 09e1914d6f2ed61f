// Package transfer moves many files side by side, within a fixed memory. It has what all such commands share: the
// group of running transfers, their progress, the walk through a local folder, and a compact record of names.
// The caller brings the code that moves one file.
package transfer

import (
	"cmp"
	"context"
	"sync"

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

// Group runs transfers side by side. One goroutine starts them.
type Group struct {
	Progress *Progress

	room    *semaphore.Weighted
	running sync.WaitGroup
	open    context.Context // ends when no further transfer may start
	shut    context.CancelFunc

	mu      sync.Mutex
	failure error // the first one
}

// Run calls plan, which starts transfers, and waits for all of them. It returns nil only if plan and every transfer
// have succeeded, and ctx has not ended. After a failure, the running transfers finish, and no others start.
func Run(ctx context.Context, progress *Progress, plan func(*Group) error) error {
	g := &Group{Progress: progress, room: semaphore.NewWeighted(memory)}
	g.open, g.shut = context.WithCancel(ctx)
	defer g.shut()
	err := plan(g)
	g.running.Wait()
	return cmp.Or(g.failure, err, ctx.Err())
}

// Go waits for room, and starts the transfer of a file of size bytes. buffer is how many of them it holds in memory
// at a time, if that is more than a megabyte. A transfer that needs all the memory, or more, runs alone.
//
// Go returns an error if it has not started the transfer, because another has failed or the context has ended.
func (g *Group) Go(size, buffer int64, move func(*Meter) error) error {
	share := min(max(size, smallShare), largeShare)
	if size == UnknownSize {
		share = largeShare
	}
	share = min(max(share, buffer), memory)
	if err := g.room.Acquire(g.open, share); err != nil {
		return err
	}
	g.running.Go(func() {
		defer g.room.Release(share)
		meter := &Meter{progress: g.Progress, size: size}
		defer meter.finish()
		if err := move(meter); err != nil {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.failure = cmp.Or(g.failure, err)
			g.shut()
		}
	})
	return nil
}
