package fairqueue

import (
	"context"
	"slices"
)

// pausedPerRunning is how many waiters of its class a yielding grant lets pass, for each grant that the class holds.
// So a pause lasts about this many turns, however long the queue is. The other waiters move up when work ends.
const pausedPerRunning = 4

// Yield ends the turn of long work if anybody waits. It gives back all but keep units, and waits until it has them
// again. The only error is that of ctx, after which the grant holds nothing. The grant must not be borrowed, and must
// not be used during the call.
//
// Invariant: paused grants keep at most half of the capacity, which counts for no class. So they cannot block each
// other: when all running work has ended, every request fits.
func (g *Grant) Yield(ctx context.Context, keep int64) error {
	q := g.queue
	w := q.pause(g, keep)
	if w == nil { // a pause would help nobody, or is not safe
		return nil
	}
	rest, err := q.await(ctx, g.class, w)
	q.mu.Lock()
	defer q.mu.Unlock()
	// During the pause, the kept units have counted in q.kept and for no class. Now they are freed, or return to the
	// class.
	q.kept -= keep
	if err != nil {
		q.release(nil, keep)
		return err
	}
	g.n = keep + rest.n
	g.class.held += keep
	return nil
}

// pause turns a grant into a waiter for all but keep of its units. It returns nil if the grant continues instead.
func (q *Queue) pause(g *Grant, keep int64) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.waiting == 0, keep >= g.n: // nobody would gain anything
		return nil
	// A waiter of a slow class would hold the units for as long as its client likes.
	case slices.ContainsFunc(q.turns, func(cq *classQueue) bool { return cq.Slow }):
		return nil
	case q.kept+keep > q.capacity/2: // paused grants could block each other
		return nil
	}
	cq := g.class
	w := &waiter{n: g.n - keep, paused: true, granted: make(chan *Grant, 1)}
	q.insert(cq, cq.positionAfterTurn(g.n), w)
	// The kept units move from the class to q.kept, and the others become free.
	g.n = 0
	q.kept += keep
	cq.held -= keep
	q.release(cq, w.n)
	return w
}

// positionAfterTurn returns where in the queue a grant of n units waits after it has yielded. It lets pausedPerRunning
// waiters go first for each running grant, so its pause lasts a few turns however long the queue is. But it stays
// behind all grants that have paused earlier.
func (cq *classQueue) positionAfterTurn(n int64) int {
	running := int(cq.held / n) // grants of the class, if all have this size
	position := min(pausedPerRunning*running, len(cq.waiters))
	for i, w := range slices.Backward(cq.waiters) {
		if w.paused {
			return max(position, i+1)
		}
	}
	return position
}
