// Package cluster tests stores on several machines: outages, lost oms, upgrades, and the cluster from one command.
package cluster

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
)

func TestMain(m *testing.M) {
	intercept.Launch()
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
