package testenv

import (
	"flag"
	"os"
	"testing"
)

// SizeVariable is the environment variable that names the largest size of tests to run: short, medium or long.
// Without the variable, "go test" runs the short tests, and any test that -run names without -short.
const SizeVariable = "MINI_OZONE_TESTS"

// Medium marks a test that "make gate" runs, but "make test" does not, because the test takes half a second or more
// of processor time. A test without a mark is short. The mark stands in the test function itself, not in a helper.
func Medium(t testing.TB) {
	t.Helper()
	if largestSize() == "short" {
		t.Skip("a medium test: name it with -run, or set " + SizeVariable + "=medium")
	}
}

// Long marks a test that only "make test-all" and the search run. The mark stands where that of Medium would.
func Long(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("a long test: name it with -run, or set " + SizeVariable + "=long")
	}
}

// Quick reports whether a test should take its smaller form, as in "make test" and "make gate". Quick must not be
// called before the flags are parsed.
func Quick() bool {
	return largestSize() != "long"
}

func largestSize() string {
	switch size := os.Getenv(SizeVariable); size {
	case "short", "medium", "long":
		return size
	case "":
		if flag.Lookup("test.run").Value.String() != "" && !testing.Short() {
			return "long"
		}
		return "short"
	default:
		panic(SizeVariable + " must be short, medium or long, not " + size)
	}
}
