// This file decides who is served next. The callers of its functions hold Queue.mu.

package fairqueue

import (
	"slices"
	"time"
)

// counted returns how much of the capacity a request for n units takes.
func (q *Queue) counted(n int64) int64 { return max(min(n, q.capacity/3), 1) }

// withinShare reports whether a class would leave enough for other classes if it got n more units.
func (q *Queue) withinShare(cq *classQueue, n int64) bool {
	n = q.counted(n)
	leftFree := q.capacity - q.used - n
	return cq.held == 0 || cq.held+n <= 3*leftFree // three quarters for the class, one quarter stays free
}

// fits reports whether n units are free for a class.
func (q *Queue) fits(cq *classQueue, n int64) bool {
	free := max(q.capacity, 1) - q.used
	if !cq.Small {
		free -= q.capacity / 16 // kept for small requests, so that large transfers cannot block them
	}
	return q.counted(n) <= free
}

// serve hands out the free capacity to waiting requests, until no more of them can be served. The caller holds q.mu.
func (q *Queue) serve() {
	for {
		class := q.next(allClasses)
		if class != nil && !q.fits(class, class.waiters[0].n) {
			// The request whose turn it is does not fit yet. Only small requests may overtake it, or it could starve.
			class = q.next(smallClasses)
		}
		if class == nil || !q.fits(class, class.waiters[0].n) {
			return
		}
		q.serveFirstWaiter(class)
	}
}

// serveFirstWaiter grants the first waiting request of a class its units, and takes the request out of the queue.
func (q *Queue) serveFirstWaiter(class *classQueue) {
	first := class.waiters[0]
	first.granted <- q.grant(class, first.n)

	// Admit times out when no new request has been let in for a long time. A paused request is not new: it was let in
	// earlier and merely resumes, so it must not reset that timeout.
	if !first.paused {
		class.lastAdmitted = time.Now()
	}

	// The class goes to the back, so that equal classes take turns.
	q.removeFromTurns(class)
	q.waitingClasses = append(q.waitingClasses, class)
	q.remove(class, 0)
}

// Values of the parameter onlySmall of next.
const (
	smallClasses = true
	allClasses   = false
)

// next picks the class to serve next: the waiting class that holds the fewest units, or the earliest one in a tie.
// It skips a class if serving its first waiter would exceed the class's share. The result is nil if no class is left.
func (q *Queue) next(onlySmall bool) (best *classQueue) {
	for _, cq := range q.waitingClasses {
		if onlySmall && !cq.Small {
			continue
		}
		holdsLeast := best == nil || cq.held < best.held
		if holdsLeast && q.withinShare(cq, cq.waiters[0].n) {
			best = cq
		}
	}
	return best
}

func (q *Queue) grant(cq *classQueue, n int64) *Grant {
	n = q.counted(n)
	q.used += n
	cq.held += n
	return &Grant{queue: q, class: cq, n: n}
}

// insert puts a waiter into a queue at position i.
func (q *Queue) insert(cq *classQueue, i int, w *waiter) {
	cq.waiters = slices.Insert(cq.waiters, i, w)
	if len(cq.waiters) == 1 { // with its first waiter, the class begins to take turns
		q.waitingClasses = append(q.waitingClasses, cq)
	}
	q.waiting++
	if q.waiting == 1 {
		q.since = time.Now() // for Stats: a period with waiters begins
	}
}

// remove takes the waiter at position i out of a queue.
func (q *Queue) remove(cq *classQueue, i int) {
	cq.waiters = slices.Delete(cq.waiters, i, i+1)
	if len(cq.waiters) == 0 {
		q.removeFromTurns(cq)
	}
	q.waiting--
	if q.waiting == 0 {
		q.saturated += time.Since(q.since) // for Stats: a period with waiters ends
	}
}

func (q *Queue) removeFromTurns(cq *classQueue) {
	q.waitingClasses = slices.DeleteFunc(q.waitingClasses, func(other *classQueue) bool { return other == cq })
}

// release frees n units, and serves the waiters that fit now. cq is the class that has held the units, or nil if they
// count for no class.
func (q *Queue) release(cq *classQueue, n int64) {
	q.used -= n
	if cq != nil {
		cq.held -= n
		if cq.held == 0 && len(cq.waiters) == 0 {
			delete(q.classes, cq.Class)
		}
	}
	q.serve()
}
