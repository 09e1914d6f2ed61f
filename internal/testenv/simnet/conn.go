package simnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// pipe is one direction of a connection. The lock of the network guards it.
type pipe struct {
	from, to *Process
	changed  *sync.Cond
	queue    []segment
	deadline time.Time // of the reader

	writerClosed, readerClosed, reset bool
}

// segment is the bytes of one write, and the time at which they arrive.
type segment struct {
	data []byte
	due  time.Time
}

func (n *Network) newPipe(from, to *Process) *pipe {
	p := &pipe{from: from, to: to, changed: sync.NewCond(&n.mu)}
	n.pipes[p] = true
	return p
}

func (p *pipe) link() link { return link{p.from.machine, p.to.machine} }

// wait waits for a change, or until the given time if it is not zero.
func (p *pipe) wait(until time.Time) {
	if !until.IsZero() {
		// A sync.Cond has no timeout.
		alarm := time.AfterFunc(time.Until(until), func() {
			p.changed.L.Lock()
			defer p.changed.L.Unlock()
			p.changed.Broadcast()
		})
		defer alarm.Stop()
	}
	p.changed.Wait()
}

// take moves the bytes that have arrived into b, and returns their number.
func (p *pipe) take(b []byte, now time.Time) (n int) {
	for n < len(b) && len(p.queue) > 0 {
		first := &p.queue[0]
		if now.Before(first.due) {
			break
		}
		copied := copy(b[n:], first.data)
		n += copied
		first.data = first.data[copied:]
		if len(first.data) == 0 {
			first.data = nil // the array of the queue would keep the bytes alive
			p.queue = p.queue[1:]
		}
	}
	return n
}

// conn is one end of a connection.
type conn struct {
	network *Network
	in, out *pipe
}

func (c *conn) Read(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	p := c.in
	for {
		now := time.Now()
		wake := p.deadline
		switch {
		case p.readerClosed:
			return 0, net.ErrClosed
		case !wake.IsZero() && !now.Before(wake):
			return 0, os.ErrDeadlineExceeded
		case c.network.blocked(p.link()) && !p.to.killed: // wait: not even a reset gets through
		case p.reset:
			return 0, syscall.ECONNRESET
		case len(p.queue) == 0 && p.writerClosed:
			return 0, io.EOF
		case len(p.queue) == 0: // wait for the writer
		case !now.Before(p.queue[0].due):
			return p.take(b, now), nil
		case wake.IsZero() || p.queue[0].due.Before(wake): // the next bytes arrive before the deadline
			wake = p.queue[0].due
		}
		p.wait(wake)
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	for {
		size, wait := c.network.nextPacket(c.out.from.machine, len(b)-written)
		time.Sleep(wait)
		size, err = c.send(b[written : written+size])
		written += size
		if err != nil || written == len(b) {
			return written, err
		}
	}
}

// send queues b for the other end, where it arrives after the latency of the link. If that end is closed, b is lost.
func (c *conn) send(b []byte) (int, error) {
	n := c.network
	p := c.out
	n.mu.Lock()
	defer n.mu.Unlock()
	resetHasArrived := p.reset && !n.blocked(c.in.link())
	switch {
	case p.writerClosed:
		return 0, net.ErrClosed
	case p.from.killed || resetHasArrived:
		return 0, syscall.EPIPE
	case len(b) > 0 && !p.readerClosed:
		p.queue = append(p.queue, segment{bytes.Clone(b), time.Now().Add(latency + n.delay[p.link()])})
		p.changed.Broadcast()
	}
	return len(b), nil
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.in.readerClosed = true
	c.in.queue = nil
	c.out.writerClosed = true
	delete(c.network.pipes, c.in)
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
	return nil
}

// CloseWrite ends the sending half of the connection.
func (c *conn) CloseWrite() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.out.writerClosed = true
	c.out.changed.Broadcast()
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.in.deadline = t
	c.in.changed.Broadcast()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return addr(c.in.to.machine + ":1") }
func (c *conn) RemoteAddr() net.Addr             { return addr(c.in.from.machine + ":1") }
