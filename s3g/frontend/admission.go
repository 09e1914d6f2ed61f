package frontend

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// smallBody is the largest body that needs no stream memory. The client package reads bodies
// up to this size into small buffers.
const smallBody = 64 << 10

// streamBytes returns the memory that one large body needs: for the chunks that are read ahead, and
// for one chunk at each end.
func streamBytes() int64 {
	c := client.DefaultConfig()
	return int64(c.Window+2) * int64(c.ChunkSize)
}

// largeBytes returns how much more memory a body needs if the client transfers it in large chunks. Such
// a transfer holds one more chunk, because it reads two pieces at once or keeps the rest of a stripe.
func largeBytes() int64 {
	c := client.DefaultConfig()
	return int64(c.Window+3)*int64(c.LargeChunk) - streamBytes()
}

// LargeTransfers returns how many objects the client may transfer with large chunks at the same
// time. They use up to an eighth of the memory for bodies.
func (c *Config) LargeTransfers() int { return int(c.StreamMemory / 8 / largeBytes()) }

// Admission limits the requests in progress. There are two limits: slots, one for each
// request, and memory for large bodies. A request waits a short time for either, without
// holding the other, so that a flood of large bodies leaves slots to small requests. A request
// gets SlowDown if it has waited too long, or if too many wait already.
type Admission struct {
	slots   chan struct{}
	streams *semaphore.Weighted
	wait    time.Duration
	limit   int64        // the largest value of waiting
	waiting atomic.Int64 // requests that wait for a slot or for memory
	starved atomic.Int64 // requests that wait for memory

	linger *linger
	stall  time.Duration
}

// NewAdmission returns the limits that cfg sets.
func NewAdmission(cfg Config) *Admission {
	return &Admission{
		slots:   make(chan struct{}, cfg.MaxInFlight),
		streams: semaphore.NewWeighted(max(cfg.StreamMemory-int64(cfg.LargeTransfers())*largeBytes(), streamBytes())),
		wait:    cfg.QueueTimeout,
		limit:   int64(cfg.MaxInFlight),
		linger:  newLinger(cfg),
		stall:   cfg.StallTimeout,
	}
}

// Ticket is what a request in progress holds: a slot, and memory if its body is large.
type Ticket struct {
	a      *Admission
	slot   bool
	memory int64
	paused int64 // memory that resume acquires again
}

// Enter admits r, or returns SlowDown.
func (a *Admission) Enter(r *http.Request) (*Ticket, error) {
	t := &Ticket{a: a}
	if err := t.acquireMemory(r.Context(), bodySize(r)); err != nil {
		return nil, err
	}
	if err := t.acquireSlot(r.Context()); err != nil {
		t.Release()
		return nil, err
	}
	return t, nil
}

// Grow adds memory for a response of n bytes. It gives up the slot while it waits.
func (t *Ticket) Grow(ctx context.Context, n int64) error {
	if t.memory > 0 || t.tryMemory(n) {
		return nil
	}
	t.releaseSlot()
	if err := t.acquireMemory(ctx, n); err != nil {
		return err
	}
	return t.acquireSlot(ctx)
}

// respond gives up the slot when a response of n bytes begins, because clients may be slow to
// receive it. If n is large and there is no memory for it, the request keeps its slot instead,
// which limits how many such responses there are.
func (t *Ticket) respond(n int64) {
	if t.memory > 0 || t.tryMemory(n) {
		t.releaseSlot()
	}
}

// pause gives up the slot while the request waits for its client, and also the memory unless
// the request buffers what it reads. resume acquires them again.
func (t *Ticket) pause(buffers bool) {
	if buffers {
		t.releaseSlot()
		return
	}
	t.paused = t.memory
	t.Release()
}

func (t *Ticket) resume(ctx context.Context) error {
	if t.paused > 0 && t.memory == 0 {
		if err := t.acquireMemory(ctx, -1); err != nil {
			return err
		}
	}
	return t.acquireSlot(ctx)
}

// Release gives up everything that t holds. Further calls do nothing.
func (t *Ticket) Release() {
	t.releaseSlot()
	if t.memory > 0 {
		t.a.streams.Release(t.memory)
		t.memory = 0
	}
}

func (t *Ticket) releaseSlot() {
	if t.slot {
		<-t.a.slots
		t.slot = false
	}
}

// tryMemory acquires the memory for a body of n bytes if there is enough now. A negative n
// means that the size is unknown.
func (t *Ticket) tryMemory(n int64) bool {
	if n >= 0 && n <= smallBody {
		return true
	}
	if !t.a.streams.TryAcquire(streamBytes()) {
		return false
	}
	t.hasMemory()
	return true
}

func (t *Ticket) hasMemory() {
	t.memory = streamBytes()
}

func (t *Ticket) acquireMemory(ctx context.Context, n int64) error {
	if t.tryMemory(n) {
		return nil
	}
	t.a.starved.Add(1)
	defer t.a.starved.Add(-1)
	return t.a.queue(ctx, func(ctx context.Context) error {
		if err := t.a.streams.Acquire(ctx, streamBytes()); err != nil {
			return err
		}
		t.hasMemory()
		return nil
	})
}

func (t *Ticket) acquireSlot(ctx context.Context) error {
	select {
	case t.a.slots <- struct{}{}:
		t.slot = true
		return nil
	default:
	}
	return t.a.queue(ctx, func(ctx context.Context) error {
		select {
		case t.a.slots <- struct{}{}:
			t.slot = true
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// queue calls acquire, which may wait, unless too many requests wait already.
func (a *Admission) queue(ctx context.Context, acquire func(context.Context) error) error {
	if a.waiting.Add(1) > a.limit {
		a.waiting.Add(-1)
		return s3err.SlowDown
	}
	defer a.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, a.wait)
	defer cancel()
	if err := acquire(ctx); err != nil {
		return s3err.SlowDown.Wrap(err)
	}
	return nil
}

// underPressure reports whether requests wait for memory. Slow senders of large bodies are
// then disconnected sooner.
func (a *Admission) underPressure() bool { return a.starved.Load() > 0 }

// bodySize returns how many bytes of r's body will be read; -1 if unknown.
func bodySize(r *http.Request) int64 {
	if r.Body == nil || r.Body == http.NoBody || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return 0
	}
	return r.ContentLength
}
