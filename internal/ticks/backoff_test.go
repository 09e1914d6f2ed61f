package ticks

import (
	"slices"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: 2, Longest: 9}
	for range 2 {
		got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
		if !slices.Equal(got, []time.Duration{2, 4, 8, 9, 9}) {
			t.Error(got)
		}
		b.Reset()
	}
	for failures, want := range map[int]time.Duration{0: 0, 1: 2, 3: 8, 4: 9, 1 << 30: 9} {
		if got := b.After(failures); got != want {
			t.Errorf("after %d failures: got %v, want %v", failures, got, want)
		}
	}
}
