package frontend

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

func TestARequestThatWaitsInVainGetsSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, first, second := NewAdmission(Config{Memory: 1}), new(Writer), new(Writer)
		if err := a.Admit(t.Context(), first, Demand{}); err != nil {
			t.Fatal(err)
		}
		if err := a.Admit(t.Context(), second, Demand{}); !errors.Is(err, s3err.SlowDown) {
			t.Errorf("got %v, want SlowDown", err)
		}
		first.ReleaseMemory()
		if err := a.Admit(t.Context(), second, Demand{}); err != nil {
			t.Errorf("after the memory came back: %v", err)
		}
	})
}

func TestUserLeavesConnectionsForOthers(t *testing.T) {
	a := NewAdmission(Config{Memory: 1 << 30, MaxConnections: 8})
	var leave func()
	for range 6 {
		var err error
		if leave, err = a.Enter("alice"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.Enter("alice"); !errors.Is(err, s3err.SlowDown) {
		t.Errorf("got %v, want SlowDown", err)
	}
	if _, err := a.Enter("bob"); err != nil {
		t.Errorf("another user: %v", err)
	}
	leave()
	if _, err := a.Enter("alice"); err != nil {
		t.Errorf("after a request has ended: %v", err)
	}
}
