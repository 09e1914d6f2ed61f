package status

import (
	"slices"
	"strings"
	"testing"
)

func TestAdviceForDatanodesThatComposeHasRemoved(t *testing.T) {
	for _, c := range []struct {
		datanodes, copies         int
		wantsScale, wantsVariable bool
	}{
		{datanodes: 1, copies: 1},
		{datanodes: 2, copies: 1, wantsScale: true},
		{datanodes: 3, copies: 1, wantsVariable: true},
		{datanodes: 5, copies: 1, wantsScale: true, wantsVariable: true},
		{datanodes: 5, copies: 3, wantsScale: true},
	} {
		f := &Facts{IsComposeService: true, Replicas: c.copies}
		f.Datanodes = slices.Grow(f.Datanodes, c.datanodes)[:c.datanodes]
		advice := f.dockerComposeAdvice().Text
		for part, want := range map[string]bool{"--scale": c.wantsScale, "FACTOR=3": c.wantsVariable} {
			if got := strings.Contains(advice, part); got != want {
				t.Errorf("%d datanodes, %d copies: %q has %q: got %v, want %v",
					c.datanodes, c.copies, advice, part, got, want)
			}
		}
	}
}

func TestAdviceCarriesItsCommands(t *testing.T) {
	for held, want := range map[string][]string{
		"/s3v/a":             {"ozone undo BUCKET", "ozone sh bucket purge-history /s3v/a"},
		"/s3v/a --deleted":   {"ozone undo BUCKET", "ozone sh bucket purge-history /s3v/a --deleted"},
		"/s3v/a;b --deleted": {"ozone undo BUCKET"},
		"/s3v/a --all":       {"ozone undo BUCKET"},
	} {
		if got := heldHistory(&Facts{UndoHeld: []string{held}}).GetCommands(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", held, got, want)
		}
	}
}
