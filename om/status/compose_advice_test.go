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
		advice := f.dockerComposeAdvice()
		for part, want := range map[string]bool{"--scale": c.wantsScale, "FACTOR=3": c.wantsVariable} {
			if got := strings.Contains(advice, part); got != want {
				t.Errorf("%d datanodes, %d copies: %q has %q: got %v, want %v",
					c.datanodes, c.copies, advice, part, got, want)
			}
		}
	}
}
