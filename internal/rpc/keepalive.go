package rpc

import (
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Values of the parameter ping of watch.
const (
	withPings    = true
	withoutPings = false
)

// watch closes the link when the peer is silent for pingAfter + timeout. With ping set, it
// sends a ping after a silence of pingAfter.
func (l *link) watch(pingAfter, timeout time.Duration, ping bool) {
	tick := max(min(pingAfter, timeout)/2, time.Millisecond)
	t := time.NewTimer(tick)
	defer t.Stop()
	var lastReads uint64
	var silent time.Duration
	pingSent := false
	for {
		select {
		case <-l.broken:
			return
		case <-t.C:
			t.Reset(ticks.About(tick))
		}
		if n := l.reads.Load(); n != lastReads {
			lastReads = n
			silent = 0
			pingSent = false
			continue
		}
		silent += tick
		isPingDue := silent >= pingAfter && !pingSent
		switch {
		case silent >= pingAfter+timeout:
			l.fail(ozerr.New(ozerr.Unavailable, "no data received for %v", silent))
			return
		case ping && isPingDue:
			pingSent = true
			l.signal(kindPing, 0)
		}
	}
}

// signalEvery is how often the receiver of payloads shows that it is alive. A payload that takes longer is slow.
const signalEvery = time.Second

// payloadReader reads one payload. It sends signals unasked, because on a slow link the other side's pings and pongs
// wait behind its payloads.
type payloadReader struct {
	*link
	begun time.Time
	send  func(slow bool)
}

func (r *payloadReader) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(r.lastSignal) >= signalEvery {
		r.lastSignal = now
		r.send(now.Sub(r.begun) >= signalEvery)
	}
	return r.in.Read(p)
}

// payload returns the reader of a request's payload. While the payload is slow, its pongs carry the id of the call.
func (sc *serverConn) payload(call uint64) io.Reader {
	return &payloadReader{sc.link, time.Now(), func(slow bool) {
		if slow {
			sc.signal(kindPong, call)
		} else {
			sc.signal(kindPong, 0)
		}
	}}
}

// payload returns the reader of a response's payload.
func (cc *clientConn) payload() io.Reader {
	return &payloadReader{cc.link, time.Now(), func(slow bool) {
		cc.signal(kindPing, 0)
		if slow {
			cc.client.noteSlowTransfer()
		}
	}}
}

func (c *Client) noteSlowTransfer() { c.slowTransfer.Store(new(time.Now())) }

// LastSlowTransfer returns when bytes last moved, in either direction, of a payload that had been in transit for more
// than a second. It returns the zero time if there has been no such payload.
func (c *Client) LastSlowTransfer() time.Time {
	if last := c.slowTransfer.Load(); last != nil {
		return *last
	}
	return time.Time{}
}
