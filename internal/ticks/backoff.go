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

// Reset makes the next pause First again.
func (b *Backoff) Reset() { b.last = 0 }
