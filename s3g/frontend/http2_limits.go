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

// http2 returns the limits of one HTTP/2 connection.
func (c *Config) http2() *http.HTTP2Config {
	// The window is how many bytes a client may send before the handlers read them.
	window := c.http2Window()
	// A stream needs about the memory of an HTTP/1 connection. There may be as many streams as such connections would
	// fit into the size of the window.
	return &http.HTTP2Config{
		WriteByteTimeout:              c.StallTimeout,
		MaxReadFrameSize:              maxHTTP2Frame,
		MaxConcurrentStreams:          max(window.Connections(), 1),
		MaxReceiveBufferPerStream:     int(window / 4),
		MaxReceiveBufferPerConnection: int(window),
	}
}

// http2Connections returns how many full connections fit into half of the budget: 32, or more above 2 GiB.
func (c *Config) http2Connections() int {
	full := max(2*c.http2Window(), 1)
	return int(c.Memory / 2 / full)
}
