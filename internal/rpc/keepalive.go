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
			t.Reset(ticks.AlignedInterval(tick))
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
			l.signal(kindPing, noCall)
		}
	}
}

// signalEvery is how often the receiver of payloads shows that it is alive. A payload that takes longer is slow.
const signalEvery = time.Second

// noCall is the call id of a ping or pong that is not about a particular call.
const noCall = 0

// payloadReader reads one payload. It sends signals unasked, because on a slow link the other side's pings and pongs
// wait behind its payloads.
type payloadReader struct {
	*link
	begun         time.Time
	sendKeepalive func(slow bool)
}

func (r *payloadReader) Read(p []byte) (int, error) {
	if now := time.Now(); now.Sub(r.lastSignal) >= signalEvery {
		r.lastSignal = now
		r.sendKeepalive(now.Sub(r.begun) >= signalEvery)
	}
	return r.in.Read(p)
}

// requestPayload returns a reader for the payload of an incoming request.
//
// On a slow link, the client's keepalive pings are stuck behind the payload. They would go unanswered, and the client
// would give the server up for dead. So the reader sends a pong unasked, about once a second while it is being read.
func (sc *serverConn) requestPayload(callID uint64) io.Reader {
	sendPong := func(isSlowTransfer bool) {
		if isSlowTransfer {
			// A pong with a call id also tells the client that its upload is still making progress.
			sc.signal(kindPong, callID)
		} else {
			sc.signal(kindPong, noCall)
		}
	}
	return &payloadReader{link: sc.link, begun: time.Now(), sendKeepalive: sendPong}
}

// responsePayload returns a reader for the payload of an incoming response.
//
// During a long download the client has nothing to send, but the server closes connections that stay silent. So the
// reader sends a ping about once a second while it is being read.
func (cc *clientConn) responsePayload() io.Reader {
	sendPing := func(isSlowTransfer bool) {
		cc.signal(kindPing, noCall)
		if isSlowTransfer {
			cc.client.noteSlowTransfer() // lets callers tell a slow link from a server that hangs
		}
	}
	return &payloadReader{link: cc.link, begun: time.Now(), sendKeepalive: sendPing}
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
