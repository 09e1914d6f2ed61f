package testenv

import (
	"flag"
	"os"
	"testing"
)

// Quick reports whether tests must save time, as in a plain "go test ./..." and with -short. Tests run in full if -run
// names them, or with MINI_OZONE_SLOW=true. Quick must not be called before the flags are parsed.
func Quick() bool {
	named := flag.Lookup("test.run").Value.String() != ""
	if testing.Short() {
		return true
	}
	return !named && os.Getenv("MINI_OZONE_SLOW") != "true"
}

// Slow marks a test that takes too long for a Quick run, which skips it. The search runs it.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("a slow test: name it with -run or set MINI_OZONE_SLOW=true, without -short")
	}
}
