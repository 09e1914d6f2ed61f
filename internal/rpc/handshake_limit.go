package rpc

import (
	"container/list"
	"net"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/system/openfiles"
)

// maxHandshakes is how many connections to a server may be in the handshake at the same
// time. It is more than a cluster opens at once, and a quarter of a server's connections.
const maxHandshakes = 512

// handshakes are the connections whose client has not been authenticated yet. If there are
// too many, the oldest is closed, because a client with the key finishes quickly.
type handshakes struct {
	mu  sync.Mutex
	all list.List // of net.Conn, the oldest first
}

// add registers a connection in its handshake until done is called. If there are too many, it closes the oldest: a
// client with the key finishes quickly, so strangers cannot lock it out.
func (h *handshakes) add(nc net.Conn) (done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.all.PushBack(nc)
	// Handshakes get a quarter of the server's share of open files. The rest is for authenticated clients.
	limit := openfiles.Connections(maxHandshakes, openfiles.RPC/4)
	if h.all.Len() > limit {
		oldest := h.all.Remove(h.all.Front()).(net.Conn)
		_ = oldest.Close() // which ends its handshake
	}
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.all.Remove(e) // no effect if it was removed
	}
}
