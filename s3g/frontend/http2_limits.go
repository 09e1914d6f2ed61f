// Before any handler can refuse a stranger, a connection of HTTP/2 holds a frame, the heads of all its streams, and a
// window of their bodies. So these connections have limits of their own.

package frontend

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/memory"
)

// maxHTTP2Window is how many bytes of all bodies on a connection can be on their way to a server with ample memory.
// With a round trip of 100 ms this is enough for 160 MB/s.
const maxHTTP2Window = 16 << 20

// maxHTTP2Frame is the default of the protocol, in bytes. That of net/http is 1 MiB.
const maxHTTP2Frame = 16 << 10

func (c *Config) http2Window() memory.Budget { return min(c.Memory/128, maxHTTP2Window) }

// http2 returns the limits of one HTTP/2 connection. A connection gets two equal memory budgets: one for request bodies
// that the handlers have not read yet (the flow-control window), and one for its open streams.
func (c *Config) http2() *http.HTTP2Config {
	budget := c.http2Window()

	connectionWindow := int(budget)
	streamWindow := connectionWindow / 4 // a single stream cannot fill the connection's window

	// A stream needs about as much memory as an HTTP/1 connection, so ask how many of those the budget would pay for.
	maxStreams := max(budget.Connections(), 1)

	return &http.HTTP2Config{
		WriteByteTimeout:              c.StallTimeout,
		MaxReadFrameSize:              maxHTTP2Frame,
		MaxConcurrentStreams:          maxStreams,
		MaxReceiveBufferPerStream:     streamWindow,
		MaxReceiveBufferPerConnection: connectionWindow,
	}
}

// http2Connections returns how many full connections fit into half of the budget: 32, or more above 2 GiB.
func (c *Config) http2Connections() int {
	full := max(2*c.http2Window(), 1)
	return int(c.Memory / 2 / full)
}
