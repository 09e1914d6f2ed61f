// Package connlimit limits the connections to HTTP servers and their memory, so that strangers cannot lock users out.
package connlimit

import (
	"cmp"
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
)

// Connections limits the number of connections to HTTP servers. Every connection is replaceable, except while it serves
// a request that has proved who sends it (see Protect). One connection too many closes a replaceable one (see
// leastNeeded). If all others are protected, the new one is closed. The memory that replaceable connections hold is
// limited too; see weight.go.
type Connections struct {
	max         int
	beforeClose func(conn net.Conn, isNew bool)
	closers     sync.WaitGroup // see CloseWhenSent

	mu          sync.Mutex
	open        map[net.Conn]*Place
	replaceable list.List // of *Place, the longest without progress first
	weight      int       // of all places
	idle        int
	isClosed    bool
}

// phase is where a connection is in its life. The comments name the events that lead to each phase.
type phase int

const (
	awaitingHead    phase = iota // Add, or Hold when kept alive
	unproved                     // http.StateActive
	proved                       // Protect when unproved; the only phase that is not replaceable
	keptForStranger              // http.StateIdle when unproved
	keptForUser                  // http.StateIdle when proved
	closing                      // CloseWhenSent, unless it is a user's
	removed                      // http.StateClosed, the end of closing, or a replacement; final
)

func (p phase) isKeptAlive() bool { return p == keptForStranger || p == keptForUser }
func (p phase) isIdle() bool      { return p == awaitingHead || p.isKeptAlive() }
func (p phase) isOfUser() bool    { return p == proved || p == keptForUser }

// Place is what a connection occupies in a set.
type Place struct {
	set    *Connections
	conn   net.Conn
	ctx    context.Context
	cancel context.CancelFunc // ends the requests of conn
	outer  *Place             // of the same connection in another set, or nil

	// Guarded by set.mu:
	phase   phase
	entry   *list.Element // in set.replaceable, or nil
	held    int           // bytes of memory, see Hold
	release func()        // see AfterResponse; may be nil
}

type placeKey struct{}

// PlaceOf returns the place of the connection with this context, or nil. The methods accept nil.
func PlaceOf(ctx context.Context) *Place {
	p, _ := ctx.Value(placeKey{}).(*Place)
	return p
}

// NewConnections returns an empty set with the given limit. beforeClose is called before a connection is closed to keep
// the limit, with isNew set if that connection has only just arrived. It must not block, and may be nil.
func NewConnections(limit int, beforeClose func(conn net.Conn, isNew bool)) *Connections {
	if beforeClose == nil {
		beforeClose = func(net.Conn, bool) {}
	}
	return &Connections{max: limit, beforeClose: beforeClose, open: map[net.Conn]*Place{}}
}

// Add is the function for http.Server.ConnContext. It registers a new connection, and closes one if there are too many.
func (c *Connections) Add(ctx context.Context, conn net.Conn) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	added := &Place{set: c, conn: conn, ctx: ctx, cancel: cancel, outer: PlaceOf(ctx)}

	var victim *Place
	c.mu.Lock()
	c.open[conn] = added
	added.enter(awaitingHead)
	if len(c.open) > c.max {
		victim = c.leastNeeded()
		victim.evict() // it stops counting now, before net/http reports it as closed
	}
	c.mu.Unlock()

	if victim != nil {
		victim.close(victim == added)
	}
	return context.WithValue(ctx, placeKey{}, added)
}

// leastNeeded returns the connection to replace: the oldest kept-alive one, or else the one that has been stalled for
// longest. Kept-alive connections go first only while they have more than an eighth of the places, because the newest
// of them are about to be used again. The caller holds c.mu.
func (c *Connections) leastNeeded() *Place {
	var oldest *Place
	keptAlive := 0
	for e := c.replaceable.Front(); e != nil; e = e.Next() {
		if p := e.Value.(*Place); p.phase.isKeptAlive() {
			oldest = cmp.Or(oldest, p)
			keptAlive++
		}
		if keptAlive > c.max/8 {
			return oldest
		}
	}
	return c.replaceable.Front().Value.(*Place)
}

// Changed is the function for http.Server.ConnState.
func (c *Connections) Changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch p := c.open[conn]; {
	case p == nil || p.phase == closing: // it has been replaced, or will remove itself
	case state == http.StateActive:
		p.enter(unproved)
	case state == http.StateIdle && p.phase == proved:
		p.enter(keptForUser)
	case state == http.StateIdle:
		p.enter(keptForStranger)
	case state == http.StateClosed || state == http.StateHijacked:
		p.enter(removed)
	}
}

// Protect keeps the connection from being replaced until net/http has sent the response, which is after the handler has
// returned. It reports false if the connection has been replaced already.
func (p *Place) Protect() bool {
	if p == nil {
		return true
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.phase == unproved {
		p.enter(proved)
	}
	return p.phase != removed && p.outer.Protect()
}

// AfterResponse calls release when the protection ends, or when a later call takes over. release must not block.
func (p *Place) AfterResponse(release func()) {
	if p != nil {
		p.set.mu.Lock()
		defer p.set.mu.Unlock()
		if p.phase == proved {
			release, p.release = p.release, release
		}
	}
	if release != nil {
		release()
	}
}

// NoteProgress makes the connection the last one to be replaced, in all its sets.
func (p *Place) NoteProgress() {
	for ; p != nil; p = p.outer {
		p.set.mu.Lock()
		if p.entry != nil {
			p.set.replaceable.MoveToBack(p.entry)
		}
		p.set.mu.Unlock()
	}
}

// evict removes p from its set. The caller holds set.mu, and calls close after unlocking it.
func (p *Place) evict() {
	if !p.phase.isOfUser() { // a user may still be receiving the end of a response
		DiscardUnsent(socketOf(p.conn))
	}
	p.enter(removed)
}

// close ends a connection that has been removed from its set. It sends no close message of TLS, which may wait for a
// client that does not read. This would block the caller, which may be the loop that accepts connections.
func (p *Place) close(isNew bool) {
	p.set.beforeClose(p.conn, isNew)
	_ = socketOf(p.conn).Close() // it is closed even after an error
	p.cancel()                   // a request that waits in a queue would not notice, and would keep its memory
}

// DiscardUnsent makes Close drop what the peer has not received. Otherwise the kernel would keep that for minutes.
func DiscardUnsent(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok && unsentBytes(tcp) > 0 {
		_ = tcp.SetLinger(0) // fails only if the socket is closed
	}
}

// socketOf returns the connection below all wrappers, such as TLS.
func socketOf(conn net.Conn) net.Conn {
	if wrapper, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return socketOf(wrapper.NetConn())
	}
	return conn
}

// enter begins a phase, which counts as progress. The caller holds set.mu.
func (p *Place) enter(next phase) {
	c := p.set
	if p.entry != nil && p.phase.isIdle() {
		c.idle--
	}
	p.phase = next
	if next.isIdle() {
		c.idle++
	}
	if next != unproved { // only this phase continues the input of the one before
		c.weight -= p.weight()
		p.held = 0
	}
	if p.release != nil {
		p.release()
		p.release = nil
	}
	if p.entry != nil {
		c.replaceable.Remove(p.entry)
		p.entry = nil
	}
	if next == removed {
		delete(c.open, p.conn)
	} else if next != proved {
		p.entry = c.replaceable.PushBack(p)
	}
}

// Counts returns the number of open and of idle connections, for metrics.
func (c *Connections) Counts() (open, idle int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open), c.idle
}
