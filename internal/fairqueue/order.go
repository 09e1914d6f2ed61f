// This file decides who is served next. The callers of its functions hold Queue.mu.

package fairqueue

import (
	"slices"
	"time"
)

// counted returns how much of the capacity a request for n units takes.
func (q *Queue) counted(n int64) int64 { return max(min(n, q.capacity/3), 1) }

// withinShare reports whether a class would leave enough for other classes if it got n more units.
func (q *Queue) withinShare(l *line, n int64) bool {
	n = q.counted(n)
	return l.held == 0 || l.held+n <= 3*(q.capacity-q.used-n)
}

// fits reports whether n units are free for a class.
func (q *Queue) fits(l *line, n int64) bool {
	room := max(q.capacity, 1) - q.used
	if !l.Small {
		room -= q.capacity / 16
	}
	return q.counted(n) <= room
}

// serve gives grants to as many waiters as possible.
func (q *Queue) serve() {
	for {
		l := q.next(false)
		if l != nil && !q.fits(l, l.waiters[0].n) {
			l = q.next(true) // only small requests may pass, so that the room for the request builds up
		}
		if l == nil || !q.fits(l, l.waiters[0].n) {
			return
		}
		w := l.waiters[0]
		w.granted <- q.grant(l, w.n)
		if !w.paused {
			l.served = time.Now()
		}
		q.endTurn(l)
		q.turns = append(q.turns, l)
		q.remove(l, 0)
	}
}

// next returns the line whose turn it is, or nil if all have used up their shares.
func (q *Queue) next(onlySmall bool) (best *line) {
	for _, l := range q.turns {
		if (l.Small || !onlySmall) && q.withinShare(l, l.waiters[0].n) && (best == nil || l.held < best.held) {
			best = l
		}
	}
	return best
}

func (q *Queue) grant(l *line, n int64) *Grant {
	n = q.counted(n)
	q.used += n
	l.held += n
	return &Grant{queue: q, line: l, n: n}
}

// insert puts a waiter into a line at position i.
func (q *Queue) insert(l *line, i int, w *waiter) {
	l.waiters = slices.Insert(l.waiters, i, w)
	if len(l.waiters) == 1 {
		q.turns = append(q.turns, l)
	}
	q.waiting++
	if q.waiting == 1 {
		q.since = time.Now()
	}
}

// remove takes the waiter at position i out of a line.
func (q *Queue) remove(l *line, i int) {
	if l.waiters = slices.Delete(l.waiters, i, i+1); len(l.waiters) == 0 {
		q.endTurn(l)
	}
	if q.waiting--; q.waiting == 0 {
		q.saturated += time.Since(q.since)
	}
}

func (q *Queue) endTurn(l *line) {
	q.turns = slices.DeleteFunc(q.turns, func(other *line) bool { return other == l })
}

// release takes back n units from a line, or borrowed units if l is nil.
func (q *Queue) release(l *line, n int64) {
	q.used -= n
	if l != nil {
		if l.held -= n; l.held == 0 && len(l.waiters) == 0 {
			delete(q.lines, l.Class)
		}
	}
	q.serve()
}
