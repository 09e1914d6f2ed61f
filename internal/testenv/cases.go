package testenv

import "testing"

// Cases returns how many random cases a test tries: n, or a tenth of them in a Quick run and under the race detector,
// where computing takes ten times as long. The search runs every test both with n cases and with a tenth.
// Cases must not be called before the flags are parsed.
func Cases(n int) int {
	if Quick() || Race {
		return max(1, n/10)
	}
	return n
}

// WithoutRace skips a test under the race detector. It is for tests that only compute, or that repeat the requests of
// another test; time alone is no reason. The search runs every test both ways.
func WithoutRace(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip("runs without the race detector")
	}
}
