// Package latestart makes goroutines start late, as they do on a busy machine. That reveals code which assumes that a
// new goroutine runs at once. No source file imports this package: integration/search adds the calls while it builds.
package latestart

import (
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxDelay = 5 * time.Millisecond
	// After this many starts, a site is rarely delayed, so that a goroutine for each request does not slow tests down.
	frequent = 1000
)

// Site counts the goroutines that one statement in the source code has started.
type Site struct{ starts atomic.Int64 }

// Wrap returns the function f, or at random a function that waits before it calls f.
func Wrap[F any](site *Site, f F) F {
	oneIn := 2
	if site.starts.Add(1) > frequent {
		oneIn = frequent
	}
	if rand.IntN(oneIn) != 0 {
		return f
	}
	original := reflect.ValueOf(f)
	return reflect.MakeFunc(original.Type(), func(args []reflect.Value) []reflect.Value {
		wait(rand.N(maxDelay))
		if original.Type().IsVariadic() {
			return original.CallSlice(args)
		}
		return original.Call(args)
	}).Interface().(F)
}

// wait passes real time in a system call. With time.Sleep, testing/synctest would take the goroutine for an idle one.
func wait(delay time.Duration) {
	timeout := unix.NsecToTimeval(int64(delay))
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // a signal only shortens the delay
}
