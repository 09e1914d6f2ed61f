package problems

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write docs/reference/problems.md")

const introduction = `# Problems

<!-- Generated from internal/problems by "go test ./internal/problems -update". -->

These are all problems that the store reports: in "ozone admin status", the console, the log and the ` +
	`[metric for alerts](../guides/monitoring.md#alerts). Each heading is a *kind*, which programs can rely on. ` +
	`The status adds the paths, host names and commands of your store.

An **error** affects objects now. A **warning** should be repaired soon.

One fault is one problem. What follows from it is listed below it, and only the cause has advice. If a consequence ` +
	`outlasts its cause, it becomes a problem of its own. In JSON, consequences stay in the list, and name the kind ` +
	"of their cause in the field `cause`.\n"

func referencePage() string {
	var page strings.Builder
	page.WriteString(introduction)
	for _, section := range Sections() {
		fmt.Fprintf(&page, "\n## %s\n", section.Title)
		for _, e := range section.Entries {
			fmt.Fprintf(&page, "\n### %s\n**%s: %s.** %s\n\n", e.Kind, e.Severity, e.GeneralTitle(), e.Meaning)
			fmt.Fprintf(&page, "What to do: %s\n", e.Advice)
			if e.AdviceForOneServer.Text != "" {
				fmt.Fprintf(&page, "\nOn one server with several disks: %s\n", e.AdviceForOneServer)
			}
			var causes []string
			for _, cause := range e.Causes {
				causes = append(causes, fmt.Sprintf("[%s](#%s)", cause, cause))
			}
			if len(causes) > 0 {
				fmt.Fprintf(&page, "\nCan follow from: %s.\n", strings.Join(causes, ", "))
			}
		}
	}
	withCommands := regexp.MustCompile(`"(ozone [^"]*)"`).ReplaceAllString(page.String(), "`$1`")
	return regexp.MustCompile(`docs/([a-z/-]+\.md)`).ReplaceAllString(withCommands, "[$1](../$1)")
}

func TestReferencePageIsTheCatalogue(t *testing.T) {
	const path = "../../docs/reference/problems.md"
	if *update {
		if err := os.WriteFile(path, []byte(referencePage()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(page) != referencePage() {
		t.Errorf(`%s is outdated: run "go test ./internal/problems -update"`, path)
	}
}
