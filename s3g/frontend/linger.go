package frontend

import (
	"errors"
	"io"
	"time"
)

// A client that is still sending when its connection is closed gets a reset, and loses a response
// that it has not read yet. Many clients and proxies read only after they have sent the whole body.
// Therefore the server continues to read after it has refused a request, within these limits.
const (
	lingerTime  = 30 * time.Second // in total
	lingerIdle  = 5 * time.Second  // without a byte
	lingerBytes = 1 << 30
)

// maxKeepAliveRest is the size of the largest refused body that the server reads to keep the
// connection open.
const maxKeepAliveRest = 256 << 10

var errNotDrained = errors.New("the client may still be sending")

// linger reads and discards what refused clients still send, on at most cap(slots) connections
// at a time. Further connections are closed at once.
type linger struct {
	slots chan struct{}
	idle  time.Duration
}

// newLinger limits lingering to an eighth of all connections.
func newLinger(cfg Config) *linger {
	n := cfg.connections() / 8
	return &linger{slots: make(chan struct{}, max(1, n)), idle: min(lingerIdle, cfg.StallTimeout)}
}

// closeWriteAndDrain ends the sending half of a connection and reads until the client closes its half.
func (l *linger) closeWriteAndDrain(c socket) {
	_ = c.CloseWrite()                // fails only if the client has gone
	_ = l.drain(c, c.SetReadDeadline) // the connection is closed in any case
}

// drain discards what the client of a refused request still sends, because closing the connection now could make the
// client lose the response. It returns nil if it has reached the end of r. It gives up after lingerTime, after
// lingerBytes, or when the client is silent for l.idle. setDeadline sets the read deadline of r.
func (l *linger) drain(r io.Reader, setDeadline func(time.Time) error) error {
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	default: // too many connections linger already
		return errNotDrained
	}
	end := time.Now().Add(lingerTime)
	buf := make([]byte, 16<<10)
	for left := lingerBytes; left > 0; {
		now := time.Now()
		if now.After(end) || setDeadline(now.Add(l.idle)) != nil {
			return errNotDrained
		}
		n, err := r.Read(buf)
		left -= n
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return errNotDrained
}
