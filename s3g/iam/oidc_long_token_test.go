package iam

import (
	"strings"
	"testing"
)

func TestALongTokenIsCalledTooLong(t *testing.T) {
	_, _, err := issuerAndAudience(strings.Repeat("a", 22_000))
	if want := "22000 bytes, but at most 20000"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want it to contain %q", err, want)
	}
}
