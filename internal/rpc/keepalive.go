package rpc

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// watch closes the link when the peer is silent for every + timeout. With ping set, it
// sends a ping after every.
func (l *link) watch(every, timeout time.Duration, ping bool) {
	tick := max(min(every, timeout)/2, time.Millisecond)
	t := time.NewTicker(tick)
	defer t.Stop()
	var seen uint64
	var silent time.Duration
	asked := false
	for {
		select {
		case <-l.broken:
			return
		case <-t.C:
		}
		if n := l.reads.Load(); n != seen {
			seen, silent, asked = n, 0, false
			continue
		}
		silent += tick
		switch {
		case silent >= every+timeout:
			l.fail(ozerr.New(ozerr.Unavailable, "no data received for %v", silent))
			return
		case ping && silent >= every && !asked:
			asked = true
			l.signal(kindPing, 0)
		}
	}
}

// pongEvery is how often a server shows that it is alive while it receives a payload.
const pongEvery = time.Second

// payloadReader reads the payloads of requests. It sends pongs unasked, because on a slow link the client's ping
// waits behind the payloads.
type payloadReader serverConn

func (r *payloadReader) Read(p []byte) (int, error) {
	if time.Since(r.lastPong) >= pongEvery {
		r.lastPong = time.Now()
		r.signal(kindPong, 0)
	}
	return r.in.Read(p)
}
