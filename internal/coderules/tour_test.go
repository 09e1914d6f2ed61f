package coderules

import (
	"os"
	"regexp"
	"testing"
)

// TestTourNamesExist checks the tables with which the design follows a PUT and a GET through the code.
func TestTourNamesExist(t *testing.T) {
	page, err := os.ReadFile("../../docs/design.md")
	if err != nil {
		t.Fatal(err)
	}
	stops := regexp.MustCompile("(?m)^\\| `(\\S+\\.go)` \\|([^|]+)").FindAllStringSubmatch(string(page), -1)
	if len(stops) < 16 {
		t.Fatalf("the tour has %d stops, want at least 16", len(stops))
	}
	for _, stop := range stops {
		source, err := os.ReadFile("../../" + stop[1])
		if err != nil {
			t.Error(err)
			continue
		}
		for _, function := range regexp.MustCompile(`\w+`).FindAllString(stop[2], -1) {
			if !regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + function + `\(`).Match(source) {
				t.Errorf("%s has no function %s", stop[1], function)
			}
		}
	}
}
