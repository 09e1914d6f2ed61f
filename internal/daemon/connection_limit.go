package daemon

import (
	"container/list"
	"net"
	"net/http"
	"sync"
)

// Connections limits the number of connections to HTTP servers. If there are more, it closes the
// one that has been idle for longest, which clients must expect for every idle connection. A
// connection counts as idle until its first request has arrived in full, so clients that send
// nothing, or very slowly, cannot lock out others. If no connection is idle, the new one is
// closed.
type Connections struct {
	max         int
	beforeClose func(conn net.Conn, isNew bool)

	mu   sync.Mutex
	open map[net.Conn]*list.Element // element of idle; nil for active connections
	idle *list.List                 // of net.Conn, the longest idle first
}

// NewConnections returns an empty set with the given limit. beforeClose is called before a connection is closed to keep
// the limit, with isNew set if that connection has only just arrived. It must not block, and may be nil.
func NewConnections(limit int, beforeClose func(conn net.Conn, isNew bool)) *Connections {
	if beforeClose == nil {
		beforeClose = func(net.Conn, bool) {}
	}
	return &Connections{max: limit, beforeClose: beforeClose, open: map[net.Conn]*list.Element{}, idle: list.New()}
}

// Changed is the function for http.Server.ConnState. It tracks which connections are idle, and closes one when a new
// connection exceeds the limit.
func (c *Connections) Changed(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		if victim := c.add(conn); victim != nil {
			isNew := victim == conn // no other connection was idle
			c.beforeClose(victim, isNew)
			closeAbruptly(victim)
		}
	case http.StateActive:
		c.setIdle(conn, false)
	case http.StateIdle:
		c.setIdle(conn, true)
	case http.StateClosed, http.StateHijacked:
		c.setIdle(conn, false) // takes it off the idle list
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.open, conn)
	}
}

// closeAbruptly closes a connection without TLS's close message, which may wait for a client that does not
// read. This would block the caller, which is the loop that accepts connections.
func closeAbruptly(conn net.Conn) {
	if t, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = t.NetConn()
	}
	_ = conn.Close() // it is closed even after an error
}

// add registers a new connection. Above the limit, it returns the connection to close. That is the one that has been
// idle for longest. A new connection counts as idle until its first request has arrived.
func (c *Connections) add(conn net.Conn) (victim net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open[conn] = c.idle.PushBack(conn)
	if len(c.open) <= c.max {
		return nil
	}
	// The list contains at least conn, which is the victim if all others are active.
	victim = c.idle.Remove(c.idle.Front()).(net.Conn)
	delete(c.open, victim) // it stops counting now, before net/http reports it as closed
	return victim
}

// setIdle moves conn to the end of the idle list, or takes it off the list.
func (c *Connections) setIdle(conn net.Conn, idle bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	idleEntry, known := c.open[conn]
	if !known { // it is being closed, because there were too many connections
		return
	}
	if idleEntry != nil {
		c.idle.Remove(idleEntry)
		c.open[conn] = nil
	}
	if idle {
		c.open[conn] = c.idle.PushBack(conn)
	}
}

// Counts returns the number of open and of idle connections, for metrics.
func (c *Connections) Counts() (open, idle int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open), c.idle.Len()
}
