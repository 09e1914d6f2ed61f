package fairqueue

import (
	"context"
	"slices"
)

// turnsPerPause is about how many turns a yielding request sits out, however long the queue is. The waiters that
// get no turn in that time move up when work ends.
const turnsPerPause = 4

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

// pause hands the capacity of a running request over to waiting requests, except for the amount keep. It queues a
// waiter that will get the capacity back, and returns that waiter. It returns nil if the request should just continue.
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

	// A class that holds too much is not served. If the kept capacity counted for the class, its paused requests could
	// block their own return. So account for that capacity separately.
	class.held -= keep
	q.keptByPaused += keep

	grant.n = 0 // until resume refills the grant
	q.release(class, freed)
	return paused
}

// shouldPause reports whether it is useful and safe for a running request to lend its capacity to waiting requests.
// The request holds grant.n of the queue's capacity, and would lend all but keep. The caller holds q.mu.
func (q *Queue) shouldPause(grant *Grant, keep int64) bool {
	if q.waiting == 0 || keep >= grant.n { // nobody to lend to, or nothing to lend
		return false
	}
	slowClientWaits := slices.ContainsFunc(q.turns, func(class *classQueue) bool { return class.Slow })
	if slowClientWaits { // that client could hold on to the capacity for as long as it likes
		return false
	}

	// If paused requests kept too much, none of them could ever resume. Half of the capacity is safe, because the queue
	// never charges a request more than a third.
	return q.keptByPaused+keep <= q.capacity/2
}

// resume refills a paused grant with the units that it kept during the pause and the units that it has just regained.
func (q *Queue) resume(grant *Grant, kept, regained int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	grant.n = kept + regained

	// Charge the kept units to the class again. The regained units were charged when they were granted.
	q.keptByPaused -= kept
	grant.class.held += kept
}

// releaseKept frees the units that a paused grant has kept, when the grant will not resume.
func (q *Queue) releaseKept(kept int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.keptByPaused -= kept
	q.release(nil, kept) // nil, because kept units are not charged to any class
}

// positionAfterYield returns the index in cq.waiters at which a running request rejoins the queue when it pauses for
// others. At the back of a long queue, the request would stall for too long. So the position is chosen to make it sit
// out about turnsPerPause turns. grantSize is how much capacity the request holds.
func (cq *classQueue) positionAfterYield(grantSize int64) int {
	// Estimate how many requests run at the same time, assuming that all have the same size.
	requestsPerTurn := int(cq.held / grantSize)
	waitersAhead := min(turnsPerPause*requestsPerTurn, len(cq.waiters))

	// Never overtake a request that has paused earlier.
	for i, other := range slices.Backward(cq.waiters) {
		if other.paused {
			return max(waitersAhead, i+1)
		}
	}
	return waitersAhead
}
