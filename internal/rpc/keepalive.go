package rpc

import (
	"io"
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

// readRequestPayload fills dst. On a slow link it sends pongs unasked, because the client's ping waits behind the
// payload.
func (l *link) readRequestPayload(dst []byte) error {
	for last := time.Now(); len(dst) > 0; {
		n, err := io.ReadAtLeast(l.in, dst, 1)
		if err != nil {
			return err
		}
		if dst = dst[n:]; time.Since(last) >= pongEvery {
			last = time.Now()
			l.signal(kindPong, 0)
		}
	}
	return nil
}
