// Package containers tests the image and the compose files, with real clients.
package containers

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
