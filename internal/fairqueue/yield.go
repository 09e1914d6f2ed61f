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
	if w == nil {
		return nil
	}
	rest, err := q.await(ctx, g.class, w)
	q.mu.Lock()
	defer q.mu.Unlock()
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
	case slices.ContainsFunc(q.turns, func(cq *classQueue) bool { return cq.Slow }): // it would not give the units back
		return nil
	case q.kept+keep > q.capacity/2: // paused grants could block each other
		return nil
	}
	cq := g.class
	w := &waiter{n: g.n - keep, paused: true, granted: make(chan *Grant, 1)}
	q.insert(cq, cq.positionAfterTurn(g.n), w)
	g.n = 0
	q.kept += keep
	cq.held -= keep
	q.release(cq, w.n)
	return w
}

// positionAfterTurn returns the position at which a grant of n units waits. It never passes another paused grant.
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
