package cli

import (
	"strings"
	"testing"
)

func TestRangesAreExpandedInFullOrRefused(t *testing.T) {
	for arg, want := range map[string]string{
		"/d{09...10}/{1...2}": "/a /d09/1 /d09/2 /d10/1 /d10/2",
		"/d{4...2}":           "",
		"/d{1...200}":         "",
	} {
		dirs, err := ExpandFolders("/a", arg)
		if got := strings.Join(dirs, " "); got != want {
			t.Errorf("%s gives %q and the error %v, want %q", arg, got, err, want)
		}
	}
}
