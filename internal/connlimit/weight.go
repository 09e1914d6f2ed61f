// What a stranger sends can take many times the memory of a connection. So a replaceable connection has a weight: the
// memory for its input, beyond that of an ordinary request. The weights of a set have a common limit.

package connlimit

import (
	"net"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	weightlessBytes = 16 << 10 // what an ordinary request holds
	weightPerPlace  = 32 << 10 // a quarter of what memory.Budget.Connections reckons
	minWeightLimit  = 4 << 20  // even a small set has room for the longest heads

	socketInterval = 250 * time.Millisecond
)

// Hold notes that input has arrived, which takes n bytes of memory until its request ends or is proved. Hold closes
// connections that have a weight, the longest stalled first, while they weigh too much together.
func (p *Place) Hold(n int) {
	if p == nil {
		return
	}
	c := p.set
	c.mu.Lock()
	if p.phase.isKeptAlive() {
		p.enter(awaitingHead)
	}
	if isReplaceable := p.entry != nil; isReplaceable {
		c.weight -= p.weight()
		p.held += n
		c.weight += p.weight()
	}

	limit := max(c.max*weightPerPlace, minWeightLimit)
	var victims []*Place
	for e := c.replaceable.Front(); c.weight > limit; {
		stalled := e.Value.(*Place)
		e = e.Next()
		if stalled.weight() > 0 {
			stalled.evict()
			victims = append(victims, stalled)
		}
	}
	c.mu.Unlock()
	for _, victim := range victims {
		victim.close(false)
	}
}

func (p *Place) weight() int { return max(p.held-weightlessBytes, 0) }

// CloseWhenSent takes over the closing of a stranger's connection whose response still waits in the kernel, and reports
// whether it has. The connection keeps its place meanwhile, because nothing would limit the memory of closed sockets.
func (p *Place) CloseWhenSent() bool {
	if p == nil {
		return false
	}
	tcp, isTCP := socketOf(p.conn).(*net.TCPConn)
	if !isTCP || unsentBytes(tcp) <= weightlessBytes {
		return false
	}
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	isOpen := p.phase != closing && p.phase != removed
	if isOpen && !p.phase.isOfUser() && !p.set.isClosed {
		p.enter(closing)
		_ = tcp.CloseRead() // both fail only if the client has gone
		_ = tcp.CloseWrite()
		p.set.closers.Go(func() { p.awaitSent(tcp) })
	}
	return p.phase == closing
}

// awaitSent closes tcp when little is unsent, however long that takes: the connection is counted and replaceable.
func (p *Place) awaitSent(tcp *net.TCPConn) {
	for unsent := unsentBytes(tcp); unsent > weightlessBytes && ticks.Sleep(p.ctx, socketInterval); {
		if left := unsentBytes(tcp); left <= unsent-weightlessBytes {
			unsent = left
			p.NoteProgress()
		}
	}
	_ = tcp.Close() // it may have been replaced
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	p.enter(removed)
}

// Close ends the work of CloseWhenSent, and leaves what is unsent to the kernel. Call it after closing the servers.
func (c *Connections) Close() {
	c.mu.Lock()
	c.isClosed = true
	for _, p := range c.open {
		p.cancel()
	}
	c.mu.Unlock()
	c.closers.Wait()
}
