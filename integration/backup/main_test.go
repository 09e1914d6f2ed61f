// Package backup tests how data come back: backups, restores, snapshots and undo.
package backup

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
