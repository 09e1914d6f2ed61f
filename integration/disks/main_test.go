// Package disks tests disks that are lost, full, read-only or without power, and erasure coding.
package disks

import (
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
