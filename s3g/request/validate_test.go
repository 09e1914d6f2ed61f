package request

import (
	"fmt"
	"strings"
	"testing"
)

// AWS accepts control characters in keys, so the refusal must say what is wrong.
func TestRefusalOfAKeyGivesTheReason(t *testing.T) {
	for key, want := range map[string]string{"a\x01": "control characters", "a\xff": "UTF-8", "a\uFFFE": "U+FFFE"} {
		if err := CheckKey(key); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want it to name %s", key, err, want)
		}
	}
}
