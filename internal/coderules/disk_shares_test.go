package coderules

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// shareOfADisk matches arithmetic on a capacity and a number, and a sentence with a percentage of the space.
var shareOfADisk = regexp.MustCompile(`(?i)capacity(\(\))?\)? ?[/*] ?[0-9]|[0-9] ?\* ?[\w.]*capacity|` +
	`[0-9] ?%%? (full|free|of (the|a|its) (space|capacity|disk))`)

// TestSharesOfADisk keeps the policy on free space in package diskspace. Shares that were stated in several places have
// contradicted each other. The excluded packages have a capacity of memory.
func TestSharesOfADisk(t *testing.T) {
	root := filepath.Join("..", "..")
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "--", "*.go", "*.js", "*.yaml",
		":!*_test.go", ":!integration", ":!internal/testenv/conformance", ":!internal/diskspace",
		":!internal/fairqueue", ":!internal/client/write_slow_sender.go").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(list)) {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			mayMatch := strings.Contains(line, "apacity") || strings.Contains(line, "%")
			if mayMatch && shareOfADisk.MatchString(line) {
				t.Errorf("%s:%d: a share of a disk belongs into package diskspace", name, i+1)
			}
		}
	}
}

func TestSharesOfADiskAreFound(t *testing.T) {
	for line, want := range map[string]bool{
		"if free <= capacity/10 {":                  true,
		"return r.Free < r.Capacity*15/100":         true,
		"return 10*n.Capacity < used":               true,
		`"the disks are 90%% full"`:                 true,
		"while less than 15 % of the space is free": true,
		"percent := 100 * used / capacity":          false,
		"40 % of the time of a disk":                false,
	} {
		if got := shareOfADisk.MatchString(line); got != want {
			t.Errorf("%s: found is %v, want %v", line, got, want)
		}
	}
}
