package rpc

import (
	"context"
	"net"
)

// Network opens connections between servers. Tests replace TCP with a network in memory.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the network of the operating system.
type TCP struct{}

// Listen implements Network.
func (TCP) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// Dial implements Network. Go sets TCP_NODELAY on the connection.
func (TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// sameHost reports whether two addresses differ at most in their ports.
func sameHost(a, b net.Addr) bool {
	hostA, _, errA := net.SplitHostPort(a.String())
	hostB, _, errB := net.SplitHostPort(b.String())
	return errA == nil && errB == nil && hostA == hostB
}
