// Package simnet is a network in memory for servers that run on the simulated clock of testing/synctest. Tests can cut
// its links, slow them down and reset their connections.
//
// It behaves as TCP does: the bytes of a connection arrive in order and exactly once, and a cut link holds them back
// until it is healed. A write waits only if Narrow has limited the bandwidth.
package simnet

import (
	"context"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// latency is the time that bytes need on a link without faults.
const latency = 200 * time.Microsecond

// Network connects machines, which are known by their names. All methods are safe for concurrent use.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*listener // by address
	pipes     map[*pipe]bool
	cut       map[link]bool
	delay     map[link]time.Duration
	rejected  map[link]bool
	unplugged map[string]bool
	uplinks   map[string]*uplink    // by machine, see Narrow
	processes map[string][]*Process // by machine
	lastPort  int
}

// link is one direction between two machines.
type link struct{ from, to string }

// New returns a network without faults.
func New() *Network {
	return &Network{listeners: map[string]*listener{}, pipes: map[*pipe]bool{}, cut: map[link]bool{},
		delay: map[link]time.Duration{}, rejected: map[link]bool{}, processes: map[string][]*Process{},
		unplugged: map[string]bool{}, uplinks: map[string]*uplink{}, lastPort: 30000}
}

// change calls f with the lock held, and wakes all readers.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for p := range n.pipes {
		p.changed.Broadcast()
	}
}

// Cut holds back all bytes from one machine to another. The other direction still works.
func (n *Network) Cut(from, to string) { n.change(func() { n.cut[link{from, to}] = true }) }

// Partition cuts all links between two groups of machines, in both directions.
func (n *Network) Partition(one, other []string) {
	for _, a := range one {
		for _, b := range other {
			n.Cut(a, b)
			n.Cut(b, a)
		}
	}
}

// Unplug cuts all links of a machine.
func (n *Network) Unplug(machine string) { n.change(func() { n.unplugged[machine] = true }) }

// Delay slows down the bytes that one machine sends to another from now on.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.change(func() { n.delay[link{from, to}] = d })
}

// Reset breaks the connections between two machines, as a firewall that forgets them does. Bytes under way are lost.
func (n *Network) Reset(a, b string) {
	n.change(func() {
		for p := range n.pipes {
			switch p.link() {
			case link{a, b}, link{b, a}:
				p.reset = true
			}
		}
	})
}

// Reject breaks the connections between two machines and refuses new ones, so both notice the fault at once.
func (n *Network) Reject(a, b string) {
	n.change(func() {
		n.rejected[link{a, b}] = true
		n.rejected[link{b, a}] = true
	})
	n.Reset(a, b)
}

// Heal ends all faults.
func (n *Network) Heal() {
	n.change(func() {
		clear(n.cut)
		clear(n.delay)
		clear(n.rejected)
		clear(n.unplugged)
		clear(n.uplinks)
	})
}

// blocked reports whether bytes cannot pass the link. The caller holds mu.
func (n *Network) blocked(l link) bool {
	if l.from == l.to { // a machine always reaches itself
		return false
	}
	unplugged := n.unplugged[l.from] || n.unplugged[l.to]
	return n.cut[l] || unplugged
}

// Process is the network as one process sees it. It implements rpc.Network.
type Process struct {
	network *Network
	machine string
	killed  bool
}

// Process returns the network for a new process on the machine.
func (n *Network) Process(machine string) *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := &Process{network: n, machine: machine}
	n.processes[machine] = append(n.processes[machine], p)
	return p
}

// KillAll kills the present processes of a machine.
func (n *Network) KillAll(machine string) {
	n.mu.Lock()
	processes := n.processes[machine]
	delete(n.processes, machine)
	n.mu.Unlock()
	for _, p := range processes {
		p.Kill()
	}
}

// Kill resets the connections of the process and frees its ports. Whatever the process does afterwards reaches nobody.
func (p *Process) Kill() {
	p.network.change(func() {
		p.killed = true
		for pipe := range p.network.pipes {
			if pipe.from == p || pipe.to == p {
				pipe.reset = true
			}
		}
	})
}

// Listen listens on a port of the machine. It ignores the host in the address. Port 0 picks a free port.
func (p *Process) Listen(address string) (net.Listener, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == "0" {
		n.lastPort++
		port = strconv.Itoa(n.lastPort)
	}
	l := &listener{owner: p, address: net.JoinHostPort(p.machine, port),
		queue: make(chan net.Conn, 1024), closed: make(chan struct{})}
	if p.killed { // its goroutines still run, and get a listener that nobody can reach
		return l, nil
	}
	if other := n.listeners[l.address]; other != nil && !other.owner.killed {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.Addr(), Err: syscall.EADDRINUSE}
	}
	n.listeners[l.address] = l
	return l, nil
}

// Dial connects to machine:port. While a link is cut, it tries again every second until ctx ends.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	// The first pause is the round trip of TCP's handshake.
	for pause := 2 * latency; ; pause = time.Second {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: addr(address), Err: ctx.Err()}
		}
		if c, err := p.connect(address); c != nil || err != nil {
			return c, err
		}
	}
}

// connect returns neither a connection nor an error if the other machine cannot be reached.
func (p *Process) connect(address string) (net.Conn, error) {
	machine, port, _ := net.SplitHostPort(address)
	if net.ParseIP(machine).IsLoopback() {
		machine = p.machine
		address = net.JoinHostPort(p.machine, port)
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	unreachable := n.blocked(link{p.machine, machine}) || n.blocked(link{machine, p.machine})
	listening := l != nil && !l.owner.killed
	accepting := listening && len(l.queue) < cap(l.queue)
	switch {
	case unreachable && !p.killed:
		return nil, nil
	case p.killed, !accepting, n.rejected[link{p.machine, machine}]:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: addr(address), Err: syscall.ECONNREFUSED}
	}
	out := n.newPipe(p, l.owner)
	in := n.newPipe(l.owner, p)
	l.queue <- &conn{network: n, in: out, out: in}
	return &conn{network: n, in: in, out: out}, nil
}

type addr string

func (addr) Network() string  { return "tcp" }
func (a addr) String() string { return string(a) }

type listener struct {
	owner   *Process
	address string
	queue   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (l *listener) Addr() net.Addr { return addr(l.address) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also closes the connections that were not accepted.
func (l *listener) Close() error {
	n := l.owner.network
	n.change(func() {
		if n.listeners[l.address] == l {
			delete(n.listeners, l.address)
		}
	})
	l.closing.Do(func() { close(l.closed) })
	for {
		select {
		case c := <-l.queue:
			_ = c.Close() // always nil
		default:
			return nil
		}
	}
}
