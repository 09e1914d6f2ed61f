package fairqueue

import (
	"context"
	"slices"
)

// pausedPerRunning is how many waiters of its class a yielding grant lets pass, for each grant that the class holds.
// So a pause lasts about this many turns, however long the queue is. The other waiters move up when work ends.
const pausedPerRunning = 4

// Yield pauses long-running work so that waiting requests get a turn. It gives the grant's units back to the queue, and
// blocks until it has regained them. keep is the number of units that the work needs even while it is paused. Yield
// returns at once if a pause would be useless or unsafe; see shouldPause.
//
// If ctx ends first, Yield returns its error, and the grant holds nothing. The grant must not come from Queue.Borrow,
// and must not be used during the call.
func (g *Grant) Yield(ctx context.Context, keep int64) error {
	queue := g.queue
	paused := queue.pause(g, keep)
	if paused == nil {
		return nil
	}
	regained, err := queue.await(ctx, g.class, paused)
	if err != nil {
		queue.releaseKept(keep)
		return err
	}
	queue.resume(g, keep, regained.n)
	return nil
}

// pause frees units of a grant for other requests, and queues a waiter that will get those units back. keep is the
// number of units that are not freed. pause returns the waiter, or nil if the grant should simply continue.
func (q *Queue) pause(grant *Grant, keep int64) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.shouldPause(grant, keep) {
		return nil
	}

	class := grant.class
	freed := grant.n - keep
	paused := &waiter{n: freed, paused: true, granted: make(chan *Grant, 1)}
	q.insert(class, class.positionAfterYield(grant.n), paused)

	// Until resume, the grant is empty, and the kept units are charged to the queue as a whole instead of the class.
	grant.n = 0
	class.held -= keep
	q.kept += keep

	q.release(class, freed)
	return paused
}

// shouldPause reports whether it is useful and safe for a grant to lend its units to waiting requests. keep is the
// number of units that the grant would hold on to. The caller holds q.mu.
func (q *Queue) shouldPause(grant *Grant, keep int64) bool {
	if q.waiting == 0 || keep >= grant.n { // nobody would gain anything
		return false
	}
	slowClientWaits := slices.ContainsFunc(q.turns, func(class *classQueue) bool { return class.Slow })
	if slowClientWaits { // that client could hold the units for as long as it likes
		return false
	}
	// Together, paused grants may keep at most half of the capacity. Every request fits into the other half once the
	// running work has ended, so paused grants cannot deadlock.
	return q.kept+keep <= q.capacity/2
}

// resume refills a paused grant with the units that it kept during the pause and the units that it has just regained.
func (q *Queue) resume(grant *Grant, kept, regained int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	grant.n = kept + regained

	// Charge the kept units to the class again. The regained units were charged when they were granted.
	q.kept -= kept
	grant.class.held += kept
}

// releaseKept frees the units that a paused grant has kept, when the grant will not resume.
func (q *Queue) releaseKept(kept int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.kept -= kept
	q.release(nil, kept) // nil, because kept units are not charged to any class
}

// positionAfterYield returns the index in cq.waiters at which a running request rejoins the queue when it pauses for
// others. grantSize is the number of units that the request holds.
//
// At the back of a long queue, the request would stall for too long. So it lets only a fixed number of waiters go first
// for each running request, which makes the length of the pause independent of the length of the queue.
func (cq *classQueue) positionAfterYield(grantSize int64) int {
	running := int(cq.held / grantSize) // an estimate, which assumes that all requests have the same size
	waitersAhead := min(pausedPerRunning*running, len(cq.waiters))

	// Never overtake a request that has paused earlier.
	for i, other := range slices.Backward(cq.waiters) {
		if other.paused {
			return max(waitersAhead, i+1)
		}
	}
	return waitersAhead
}
