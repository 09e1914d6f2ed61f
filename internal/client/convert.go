package client

import (
	"math"
	"time"
)

func mapSlice[A, B any](in []A, f func(A) B) []B {
	if len(in) == 0 {
		return nil
	}
	out := make([]B, len(in))
	for i, v := range in {
		out[i] = f(v)
	}
	return out
}

// limit32 converts n to the type in requests. A negative n becomes 0, the default.
func limit32(n int) uint32 {
	return uint32(min(max(n, 0), math.MaxUint32))
}

func fromNS(ns int64) time.Time {
	if ns == 0 {
		return time.Time{}
	}
	return time.Unix(0, ns).UTC()
}

// LatestTime returns the latest time that the metadata can hold, which is on 11 April 2262.
func LatestTime() time.Time { return fromNS(math.MaxInt64) }

// toNS converts t to Unix nanoseconds for a request, clamped to the range of int64. In requests, 0 means "not set", so
// the zero Time becomes 0, and the Unix epoch itself becomes 1.
func toNS(t time.Time) int64 {
	switch {
	case t.IsZero():
		return 0
	case t.After(LatestTime()):
		return math.MaxInt64
	case t.Before(time.Unix(0, math.MinInt64)):
		return math.MinInt64
	case t.Equal(time.Unix(0, 0)):
		return 1
	}
	return t.UnixNano()
}
