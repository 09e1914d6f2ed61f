package testenv

import (
	"cmp"
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed for the random choices of a test: the value of MINI_OZONE_SEED, or 1. The gate therefore
// always makes the same choices, and the search sets the variable to try others.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("MINI_OZONE_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("MINI_OZONE_SEED must be a number: %v", err)
	}
	return seed
}

// Seeds yields n consecutive seeds, one for each case of a test. They begin with 0 unless the search varies Seed.
func Seeds(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	first := (Seed(t) - 1) * uint64(n)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Rand returns a new generator that begins with Seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}
