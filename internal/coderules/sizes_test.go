package coderules

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/sizes"
)

var (
	guarantee = regexp.MustCompile(`(?m)^(\d+)\. \*\*`)
	testsOf   = regexp.MustCompile(`(?m)^\| ([\d, ]+) \|(.*)$`)
	citedTest = regexp.MustCompile("`(?:([\\w/]+)\\.)?((?:Test|Fuzz)\\w+)`")
)

// TestEveryGuaranteeHasATestInTheGate checks that no commit can break a guarantee without running one of its tests.
func TestEveryGuaranteeHasATestInTheGate(t *testing.T) {
	root := filepath.Join("..", "..")
	documents(t, root) // skips the test outside a git clone
	tests, err := sizes.List(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	page := prose(t, filepath.Join(root, "docs", "reference", "promises.md"))
	inGate := map[string]bool{}
	for _, row := range testsOf.FindAllStringSubmatch(page, -1) {
		for _, cited := range citedTest.FindAllStringSubmatch(row[2], -1) {
			// Several packages may have a test of that name, and then all of them must run in the gate.
			matches := slices.DeleteFunc(slices.Clone(tests), func(test sizes.Test) bool {
				return test.Name != cited[2] || !strings.HasSuffix(test.Folder, cited[1])
			})
			isLong := func(test sizes.Test) bool { return test.Size == sizes.Long }
			if len(matches) == 0 || slices.ContainsFunc(matches, isLong) {
				continue
			}
			for number := range strings.SplitSeq(row[1], ", ") {
				inGate[number] = true
			}
		}
	}
	guarantees := guarantee.FindAllStringSubmatch(page, -1)
	if len(guarantees) < 30 {
		t.Fatalf("got %d guarantees, want at least 30", len(guarantees))
	}
	for _, g := range guarantees {
		if !inGate[g[1]] {
			t.Errorf("promises.md cites no short or medium test for guarantee %s", g[1])
		}
	}
}

// TestMakefileNamesNoTest checks that a contributor can see at a test when it runs.
func TestMakefileNamesNoTest(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join("..", "..", "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`\bTest[A-Z(]\w+`).FindAllString(string(makefile), -1) {
		t.Errorf("the Makefile names %s; give the test a size, or move its command to .ci", name)
	}
}
