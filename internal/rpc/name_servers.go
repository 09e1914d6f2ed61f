// This file keeps a silent name server from using up the time for a connection. The system's resolver waits five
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
)

var (
	errOvertaken = errors.New("another name server has answered first")
	errSkipped   = errors.New("the name server has been asked already")
)

// dialByName connects to an address. While the look-up of its name has no result, further attempts begin, each with
// resolver(n) for the n attempts before it. Only the attempt that first finds the name makes a connection. That the
// name does not exist is believed only of the first attempt.
func dialByName(ctx context.Context, network, addr string, resolver func(skip int) *net.Resolver) (net.Conn, error) {
	var attempts sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var winner atomic.Pointer[net.Dialer]
	var conn net.Conn
	var failure error
	attempt := func(skip int) {
		d := &net.Dialer{Resolver: resolver(skip)}
		wins := func() bool { return winner.CompareAndSwap(nil, d) || winner.Load() == d }
		d.Control = func(string, string, syscall.RawConn) error { // runs between the look-up and the connection
			if !wins() {
				return errOvertaken
			}
			return nil
		}
		c, err := d.DialContext(ctx, network, addr)
		if winner.Load() == d || (skip == 0 && wins()) {
			conn, failure = c, err
			cancel()
		}
	}
	for skip := 1; skip < maxNameServers; skip++ {
		attempts.Go(func() {
			if ticks.Sleep(ctx, time.Duration(skip)*nextServerAfter) && winner.Load() == nil {
				attempt(skip)
			}
		})
	}
	attempt(0)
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
