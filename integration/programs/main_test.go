// Package programs tests the start of the programs, their settings, memory and metrics, and the data of old releases.
package programs

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
