package cli

import (
	"strings"
	"testing"
)

func TestJSONHasOzonesSpacingOnlyOutsideOfStrings(t *testing.T) {
	var out strings.Builder
	if err := PrintJSON(&out, map[string]string{`a": \`: `b": c`}); err != nil {
		t.Fatal(err)
	}
	if want := `"a\": \\" : "b\": c"`; !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want %s", out.String(), want)
	}
}
