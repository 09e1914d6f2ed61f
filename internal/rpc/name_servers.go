// This file keeps silent or slow name servers from using up the time for a connection. The system's resolver waits five
// seconds before it asks the next name server, which is longer than servers wait for each other.

package rpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	maxNameServers  = 3 // that resolv.conf can name
	nextServerAfter = 200 * time.Millisecond
	longestLookUp   = 30 * time.Second // with the connection that follows
)

var (
	errOvertaken = errors.New("another name server has answered first")
	errSkipped   = errors.New("the name server has been asked already")
)

// resolvers returns a resolver that leaves out so many name servers.
type resolvers func(skip int) *net.Resolver

// lateAnswers waits for slow name servers on behalf of callers that cannot. Callers give a peer only seconds, so that
// a dead one holds nobody up, and then try again. The look-up outlasts them, and a later try uses its answer.
// While no name server answers at all, the last answer stays in use.
type lateAnswers struct {
	running sync.Map // the addresses that are being looked up
	reached sync.Map // from a host to the IP address that its last look-up has led to
}

// dial is dialByName, but uses the last known IP address of the host if the name servers are slow or fail. If they are
// slow, it also starts a look-up in the background, for later dials.
func (l *lateAnswers) dial(ctx context.Context, network, addr string, resolver resolvers) (net.Conn, error) {
	isLate := false
	c, err := dialByName(ctx, network, addr, resolver, func() (string, bool) {
		isLate = true
		if _, running := l.running.LoadOrStore(addr, true); !running {
			go l.lookUp(network, addr, resolver) // like the resolver's own goroutines, it ends by its timeout
		}
		return l.lastAnswer(addr)
	})
	if !isLate { // otherwise c may come from the old answer, and lookUp records the new one
		l.remember(addr, c, err)
	}
	lookUpFailed := errors.As(err, new(*net.DNSError)) && ctx.Err() == nil
	if known, ok := l.lastAnswer(addr); ok && lookUpFailed {
		return new(net.Dialer).DialContext(ctx, network, known) // the name servers have failed at once
	}
	return c, err
}

// lookUp resolves the host of addr with a long timeout, and remembers its IP address for later dials, or forgets it if
// the name no longer exists. It connects, because only that tells which of several IP addresses works.
func (l *lateAnswers) lookUp(network, addr string, resolver resolvers) {
	defer l.running.Delete(addr)
	ctx, cancel := context.WithTimeout(context.Background(), longestLookUp)
	defer cancel()
	c, err := dialByName(ctx, network, addr, resolver, nil)
	l.remember(addr, c, err)
	if err == nil {
		_ = c.Close() // nothing was sent
	}
}

// remember records the result of a dial whose name was looked up.
func (l *lateAnswers) remember(addr string, c net.Conn, err error) {
	if err == nil {
		l.reached.Store(HostOf(addr), HostOf(c.RemoteAddr().String()))
	} else if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		l.reached.Delete(HostOf(addr))
	}
}

// lastAnswer returns addr with the last known IP address in place of the host.
func (l *lateAnswers) lastAnswer(addr string) (_ string, ok bool) {
	host, port, _ := net.SplitHostPort(addr)
	known, _ := l.reached.Load(host)
	ip, ok := known.(string)
	return net.JoinHostPort(ip, port), ok
}

// IsLateName reports whether a dial has run out of time while its name was looked up. A later dial may succeed.
func IsLateName(err error) bool {
	e, ok := errors.AsType[*net.DNSError](err)
	return ok && e.Timeout()
}

// dialByName connects to addr without waiting long for a silent name server. Every nextServerAfter it starts another
// attempt, whose resolver skips one more name server. When none is left, it dials the address that fallback returns;
// fallback may be nil. The first attempt to resolve the name wins, and only that one connects.
func dialByName(ctx context.Context, network, addr string, resolver resolvers,
	fallback func() (string, bool)) (net.Conn, error) {
	var attempts sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var winner atomic.Pointer[net.Dialer] // of the only attempt that may set conn and failure
	var conn net.Conn
	var failure error
	attempt := func(skip int, addr string) {
		d := &net.Dialer{Resolver: resolver(skip)}
		d.Control = func(string, string, syscall.RawConn) error { // runs between the look-up and the connection
			winner.CompareAndSwap(nil, d)
			if winner.Load() != d {
				return errOvertaken
			}
			return nil
		}
		c, err := d.DialContext(ctx, network, addr)
		// Only the first attempt may ask all name servers, so only its failed look-up is final.
		if skip == 0 {
			winner.CompareAndSwap(nil, d)
		}
		if winner.Load() == d {
			conn = c
			failure = err
			cancel()
		}
	}
	for skip := 1; skip <= maxNameServers; skip++ {
		attempts.Go(func() {
			if !ticks.Sleep(ctx, time.Duration(skip)*nextServerAfter) || winner.Load() != nil {
				return
			}
			switch {
			case skip < maxNameServers:
				attempt(skip, addr)
			case fallback != nil:
				if known, ok := fallback(); ok {
					attempt(skip, known)
				}
			}
		})
	}
	attempt(0, addr)
	attempts.Wait()
	return conn, failure
}

// systemResolver returns a resolver that uses the name servers of the system, except the first skip of them.
func systemResolver(skip int) *net.Resolver {
	if skip == 0 {
		return net.DefaultResolver
	}
	var mu sync.Mutex
	var skipped []string
	// Go's resolver does not reveal its name servers, but dials them in order. So the first ones seen are refused.
	isSkipped := func(server string) bool {
		mu.Lock()
		defer mu.Unlock()
		if len(skipped) < skip && !slices.Contains(skipped, server) {
			skipped = append(skipped, server)
		}
		return slices.Contains(skipped, server)
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, server string) (net.Conn, error) {
		if isSkipped(server) {
			return nil, errSkipped
		}
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
}
