package coderules

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestOneServerNeedsFewWords counts the pages that the index gives to the owner of one server, with their commands.
func TestOneServerNeedsFewWords(t *testing.T) {
	_, section, _ := strings.Cut(prose(t, "../../docs/README.md"), "## One server\n")
	section, _, _ = strings.Cut(section, "\n## ")
	total := 0
	for _, m := range link.FindAllStringSubmatch(section, -1) {
		page, err := os.ReadFile("../../docs/" + m[1])
		if err != nil {
			t.Fatal(err)
		}
		total += len(strings.Fields(string(page)))
	}
	if total == 0 || total > 4000 {
		t.Errorf("the pages have %d words, and may have 4000; special cases belong in docs/limits.md", total)
	}
}

func TestPromisesAreShort(t *testing.T) {
	page := prose(t, "../../docs/reference/promises.md")
	promises := regexp.MustCompile(`(?m)^(\d+)\. (.*(\n .*)*)`).FindAllStringSubmatch(page, -1)
	if len(promises) == 0 {
		t.Fatal("no promises were found")
	}
	for _, m := range promises {
		if words := len(strings.Fields(m[2])); words > 50 {
			t.Errorf("promise %s has %d words, and may have 50", m[1], words)
		}
	}
}
