package ticks

import "time"

// Backoff gives the pauses between retries: First, and then twice the previous pause, up to Longest.
// It is not safe for concurrent use.
type Backoff struct {
	First, Longest time.Duration
	last           time.Duration
}

// Next returns the pause after one more failure.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.First), b.Longest)
	return b.last
}

// After returns the pause after a number of failures in a row, for callers who count them anyway.
func (b Backoff) After(failures int) (pause time.Duration) {
	for b.Reset(); failures > 0 && pause < b.Longest; failures-- {
		pause = b.Next() // of a copy
	}
	return pause
}

// Reset makes the next pause First again.
func (b *Backoff) Reset() { b.last = 0 }
