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

// cachingDialer dials host names, and keeps the last IP address of each host in case DNS is slow or fails.
//
// It waits for slow name servers on behalf of callers that cannot. Callers give a peer only seconds, so that
// a dead one holds nobody up, and then try again. The look-up outlasts them, and a later try uses its answer.
// While no name server answers at all, the last answer stays in use.
type cachingDialer struct {
	running  sync.Map // the addresses that are being looked up
	ipByHost sync.Map // from a host to the IP address that its last look-up has led to
}

// dial connects to addr. If DNS is slow or fails, dial uses the last known IP address of the host.
func (d *cachingDialer) dial(ctx context.Context, network, addr string, resolver resolvers) (net.Conn, error) {
	conn, err := d.dialDespiteSlowDNS(ctx, network, addr, resolver)

	_, dnsFailed := errors.AsType[*net.DNSError](err)
	if dnsFailed && ctx.Err() == nil {
		if knownAddr, ok := d.cachedAddr(addr); ok {
			return new(net.Dialer).DialContext(ctx, network, knownAddr)
		}
	}
	return conn, err
}

// dialDespiteSlowDNS looks up addr and connects to it. If no name server answers in time, it connects to the cached IP
// address of the host instead, and refreshes the cache in the background.
func (d *cachingDialer) dialDespiteSlowDNS(ctx context.Context, network, addr string,
	resolver resolvers) (net.Conn, error) {
	dnsWasSlow := false
	addrIfDNSIsSlow := func() (cachedAddr string, ok bool) {
		dnsWasSlow = true
		d.startLookUp(network, addr, resolver)
		return d.cachedAddr(addr)
	}
	conn, err := dialByName(ctx, network, addr, resolver, addrIfDNSIsSlow)
	if dnsWasSlow {
		return conn, err // conn may lead to the old address, which must not be cached as if it were a fresh answer
	}

	d.updateCache(addr, conn, err) // err may say that the name no longer exists
	return conn, err
}

// startLookUp resolves addr in the background, unless such a look-up is already running.
func (d *cachingDialer) startLookUp(network, addr string, resolver resolvers) {
	if _, isRunning := d.running.LoadOrStore(addr, true); !isRunning {
		go d.lookUp(network, addr, resolver) // nobody waits for this goroutine, which has its own timeout
	}
}

// lookUp resolves the host of addr with a long timeout, and remembers its IP address for later dials, or forgets it if
// the name no longer exists. It connects, because only that tells which of several IP addresses works.
func (d *cachingDialer) lookUp(network, addr string, resolver resolvers) {
	defer d.running.Delete(addr)
	ctx, cancel := context.WithTimeout(context.Background(), longestLookUp)
	defer cancel()
	conn, err := dialByName(ctx, network, addr, resolver, nil /* no fallback */)
	d.updateCache(addr, conn, err)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
}

// updateCache learns from a dial that has looked up addr. After a success, it caches the IP address of conn.
// If DNS says that the name does not exist, it forgets the cached address. Other errors leave the cache as it is.
func (d *cachingDialer) updateCache(addr string, conn net.Conn, dialErr error) {
	if dialErr == nil {
		d.ipByHost.Store(HostOf(addr), HostOf(conn.RemoteAddr().String()))
	} else if dnsErr, ok := errors.AsType[*net.DNSError](dialErr); ok && dnsErr.IsNotFound {
		d.ipByHost.Delete(HostOf(addr))
	}
}

// cachedAddr returns addr with the last known IP address in place of the host.
func (d *cachingDialer) cachedAddr(addr string) (_ string, ok bool) {
	host, port, _ := net.SplitHostPort(addr)
	known, _ := d.ipByHost.Load(host)
	ip, ok := known.(string)
	return net.JoinHostPort(ip, port), ok
}

// IsLateName reports whether a dial has run out of time while its name was looked up. A later dial may succeed.
func IsLateName(err error) bool {
	e, ok := errors.AsType[*net.DNSError](err)
	return ok && e.Timeout()
}

// dialByName connects to addr without waiting long for a silent name server. It races several attempts, which start
// nextServerAfter apart. The first attempt to obtain an IP address wins, and only the winner connects.
//
// fallback, if not nil, is called when no name server has answered in time. It may supply an IP address and port for a
// last attempt.
func dialByName(ctx context.Context, network, addr string, resolver resolvers,
	fallback func() (string, bool)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	race := &dialRace{network: network, resolver: resolver, cancel: cancel}

	// Schedule the delayed attempts. Each skips one more name server than the attempt before it.
	var delayed sync.WaitGroup
	for skip := 1; skip < maxNameServers; skip++ {
		delayed.Go(func() {
			if race.isUndecidedAfter(ctx, time.Duration(skip)*nextServerAfter) {
				race.attempt(ctx, addr, skip)
			}
		})
	}
	if fallback != nil {
		delayed.Go(func() {
			if !race.isUndecidedAfter(ctx, maxNameServers*nextServerAfter) {
				return
			}
			if knownAddr, ok := fallback(); ok {
				race.attempt(ctx, knownAddr, maxNameServers) // an IP address needs no name server, so skip them all
			}
		})
	}

	race.attempt(ctx, addr, 0) // the ordinary dial, which skips no name server
	delayed.Wait()
	return race.conn, race.err
}

// dialRace is the state that the concurrent attempts of one dialByName share.
type dialRace struct {
	network  string
	resolver resolvers
	cancel   context.CancelFunc // stops all attempts

	winner atomic.Pointer[net.Dialer] // identifies the only attempt that may set conn and err
	conn   net.Conn
	err    error
}

// isUndecidedAfter sleeps for delay, and reports whether the race still has no winner. It returns false if ctx ends.
func (r *dialRace) isUndecidedAfter(ctx context.Context, delay time.Duration) bool {
	return ticks.Sleep(ctx, delay) && r.winner.Load() == nil
}

// attempt is one of several concurrent attempts to dial addr. Its look-up leaves out the first skippedServers name
// servers. The attempt that first obtains an IP address wins: it connects, stores its result in r, and stops the rest.
func (r *dialRace) attempt(ctx context.Context, addr string, skippedServers int) {
	dialer := &net.Dialer{Resolver: r.resolver(skippedServers)}
	tryToWin := func() { r.winner.CompareAndSwap(nil, dialer) }
	hasWon := func() bool { return r.winner.Load() == dialer }

	// The race is about the look-up, but DialContext looks up and connects in one call. Its Control hook runs between
	// the two steps, so the winner is decided there, and the losers never connect.
	dialer.Control = func(string, string, syscall.RawConn) error {
		tryToWin()
		if !hasWon() {
			return errOvertaken
		}
		return nil
	}
	conn, err := dialer.DialContext(ctx, r.network, addr)

	// An attempt whose look-up has failed has not run the hook, and normally just drops out. The exception is the
	// attempt that could ask all name servers. Its failure is final, so it claims the win in order to report its error.
	if skippedServers == 0 {
		tryToWin()
	}
	if hasWon() {
		r.conn = conn
		r.err = err
		r.cancel()
	}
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
