package fairqueue

// Grant is the right to use some units of a queue. It is safe for concurrent use. A nil Grant holds nothing.
type Grant struct {
	queue *Queue
	class *classQueue // nil if the units are borrowed
	n     int64       // guarded by queue.mu
}

// Release gives all units back. Further calls do nothing.
func (g *Grant) Release() { g.ShrinkTo(0) }

// ShrinkTo gives back all but n units.
func (g *Grant) ShrinkTo(n int64) {
	if g == nil {
		return
	}
	g.queue.mu.Lock()
	defer g.queue.mu.Unlock()
	if surplus := g.n - n; surplus > 0 {
		g.n = n
		g.queue.release(g.class, surplus)
	}
}

// Borrowed reports whether the units come from Queue.Borrow.
func (g *Grant) Borrowed() bool { return g != nil && g.class == nil }
