package datakeys

import "testing"

func TestOtherKeysAreCountedAtOnce(t *testing.T) {
	var c Counter
	c.beginIfDue(true, []string{"[new old]"})
	if c.beginIfDue(false, []string{"[new old]"}) {
		t.Error("a count is due although the gateway has the same keys")
	} else if c.beginIfDue(false, nil) {
		t.Error("a count is due although no gateway reports keys")
	}
	if !c.beginIfDue(false, []string{"[new]"}) {
		t.Error("no count is due after a key was removed")
	}
}
