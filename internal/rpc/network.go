package rpc

import (
	"context"
	"errors"
	"net"
	"syscall"
)

// Network opens connections between servers. Tests replace TCP with a network in memory.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the network of the operating system. The zero value is ready. The clients of a server should share one,
// because it remembers the late answers of name servers.
type TCP struct{ dialer cachingDialer }

// Listen implements Network.
func (*TCP) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// Dial implements Network. Go sets TCP_NODELAY on the connection.
func (t *TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return t.dialer.dial(ctx, "tcp", addr, systemResolver)
}

// IsUnreachable reports whether err means that a whole machine does not answer. The kernel of a running machine accepts
// or refuses a connection even if the server or its disk hangs.
func IsUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "dial" {
		return false
	}
	if errors.As(err, new(*net.DNSError)) { // the machine was never asked
		return false
	}
	hasNoRoute := errors.Is(op, syscall.EHOSTUNREACH) || errors.Is(op, syscall.ENETUNREACH)
	return op.Timeout() || hasNoRoute
}

// HostOf returns the host of host:port, or "" if the address has another form.
func HostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// sameHost reports whether two addresses differ at most in their ports.
func sameHost(a, b net.Addr) bool {
	hostA, _, errA := net.SplitHostPort(a.String())
	hostB, _, errB := net.SplitHostPort(b.String())
	bothValid := errA == nil && errB == nil
	return bothValid && hostA == hostB
}
