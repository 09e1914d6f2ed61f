package coderules

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	link       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)
	linkTarget = regexp.MustCompile(`\]\([^)]*\)`)
	namedTest  = regexp.MustCompile(`\b(Test|Fuzz|Benchmark)[A-Z]\w+…?`)
	notInSlug  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// TestLinks checks that the links between documents lead to files and headings that exist.
func TestLinks(t *testing.T) {
	root := filepath.Join("..", "..")
	checked := 0
	for _, name := range documents(t, root) {
		page := filepath.Join(root, name)
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			if strings.Contains(m[1], ":") { // another site
				continue
			}
			checked++
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link to %s leads nowhere", name, m[1])
			} else if anchor != "" && !slices.Contains(anchors(prose(t, target)), anchor) {
				t.Errorf("%s: %s has no such heading", name, m[1])
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d links were checked", checked)
	}
}

// TestEveryPageIsListed checks that readers find every page in the list of all pages.
func TestEveryPageIsListed(t *testing.T) {
	root := filepath.Join("..", "..")
	list := prose(t, filepath.Join(root, "docs", "README.md"))
	checked := 0
	for _, page := range documents(t, root) {
		name, inDocs := strings.CutPrefix(page, "docs/")
		if !inDocs || name == "README.md" || strings.HasPrefix(name, "decisions/") {
			continue
		}
		checked++
		if !strings.Contains(list, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
	if checked < 20 {
		t.Errorf("only %d pages were found", checked)
	}
}

// TestNamedPages checks that the pages exist which messages, comments and scripts name.
func TestNamedPages(t *testing.T) {
	root := filepath.Join("..", "..")
	documents(t, root) // skips the test outside a git clone
	found, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-InoE", `docs/[A-Za-z0-9/_-]+\.md`).Output()
	mentions := strings.Split(strings.TrimSpace(string(found)), "\n")
	if err != nil {
		t.Fatalf("git grep: got %v, want no error", err)
	}
	if len(mentions) < 100 {
		t.Fatalf("got %d mentions of documents, want at least 100", len(mentions))
	}
	for _, mention := range mentions {
		place, page, _ := strings.Cut(mention, ":docs/")
		if _, err := os.Stat(filepath.Join(root, "docs", page)); err != nil {
			t.Errorf("%s: there is no page docs/%s", place, page)
		}
	}
}

// TestNamedTests checks that the tests that documents name exist.
func TestNamedTests(t *testing.T) {
	root := filepath.Join("..", "..")
	defined, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-hE", "^func (Test|Fuzz|Benchmark)", "--", "*_test.go").Output()
	if err != nil {
		t.Skipf("not a git clone: %v", err)
	}
	checked := 0
	for _, name := range documents(t, root) {
		for _, test := range namedTest.FindAllString(prose(t, filepath.Join(root, name)), -1) {
			checked++
			declaration, several := strings.CutSuffix("func "+test, "…")
			if !several {
				declaration += "("
			}
			if !strings.Contains(string(defined), declaration) {
				t.Errorf("%s: there is no %s", name, test)
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d tests were found", checked)
	}
}

// documents returns the names of all documents of the project.
func documents(t *testing.T, root string) []string {
	t.Helper()
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--", "*.md", ":!*/testdata/*").Output()
	if err != nil {
		t.Skipf("not a git clone: %v", err)
	}
	return strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
}

// prose returns a document without its blocks of code.
func prose(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// anchors returns the names by which links refer to the headings of a document, as on GitHub.
func anchors(text string) []string {
	var names []string
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		name := notInSlug.ReplaceAllString(linkTarget.ReplaceAllString(m[1], ""), "")
		names = append(names, strings.ReplaceAll(strings.ToLower(name), " ", "-"))
	}
	return names
}
