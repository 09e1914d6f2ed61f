package testenv

import (
	"testing"
	"time"
)

// Eventually waits until done returns true, and ends the test with a failure after a minute. what describes the
// condition.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	EventuallyWithin(t, time.Minute, what, func() (any, bool) { return nil, done() })
}

// EventuallyWithin is Eventually with another time limit. A failure shows what the last call of look has seen.
// The pauses between the calls grow from 2 ms to a three-hundredth of the limit.
func EventuallyWithin(t testing.TB, limit time.Duration, what string, look func() (seen any, done bool)) {
	t.Helper()
	began := time.Now()
	for {
		seen, done := look()
		waited := time.Since(began)
		switch {
		case done:
			return
		case waited > limit && seen == nil:
			t.Fatalf("waited %v in vain: %s", limit, what)
		case waited > limit:
			t.Fatalf("waited %v in vain: %s; last seen: %+v", limit, what, seen)
		}
		time.Sleep(min(2*time.Millisecond+waited/20, limit/300))
	}
}
