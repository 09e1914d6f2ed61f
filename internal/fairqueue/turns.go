package fairqueue

import "context"

// maxWaiting is how many requests of a user can wait for a turn.
const maxWaiting = 32

// Wait waits for one unit, such as the turn to derive a key. The caller must then call done. The error is that of
// ctx, or ErrBusy if many requests of the same user are waiting already.
func (q *Queue) Wait(ctx context.Context, user string) (done func(), err error) {
	class := Class{User: user}
	q.mu.Lock()
	cq := q.classes[class]
	full := cq != nil && len(cq.waiters) >= maxWaiting
	q.mu.Unlock()
	if full {
		return nil, q.refuse()
	}
	grant, err := q.Acquire(ctx, class, 1)
	return grant.Release, err
}
