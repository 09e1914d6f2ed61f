// Package harness runs the real programs for tests and benchmarks. A Process is one server, which can be started,
// stopped, killed and frozen. A Store has the processes of one store, by default `ozone server`. An Operator uses the
// command line. Network, PowerDisk and Machine are hardware that can fail.
package harness

import (
	"errors"
	"log"
	"os"
	"testing"
)

// Main runs the tests of a package that uses real clients or containers. It sets their environment, which parallel
// tests cannot do for themselves.
func Main(m *testing.M) {
	err := errors.Join(os.Unsetenv("AWS_CA_BUNDLE"), // SDKs would look for certificates on http endpoints
		os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true"), os.Setenv("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1"))
	if err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
