package datakeys

import "testing"

func TestOtherKeysAreCountedAtOnce(t *testing.T) {
	var c Counter
	c.begin(true, []string{"[new old]"})
	if c.begin(false, []string{"[new old]"}) || c.begin(false, nil) {
		t.Error("a count is due although no gateway has other keys")
	}
	if !c.begin(false, []string{"[new]"}) {
		t.Error("no count is due after a key was removed")
	}
}
