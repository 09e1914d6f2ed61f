package root

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
)

const (
	referencePage   = "../../../../docs/reference/commands.md"
	updateReference = "go test ./cmd/ozone/internal/root -run TestCommandReference -update"
)

// TestCommandReference checks that docs/reference/commands.md has the current help of every command.
func TestCommandReference(t *testing.T) {
	var page strings.Builder
	fmt.Fprintf(&page, "# Commands\n\nDo not edit this page: `%s` generates it from the help texts. "+
		"[Everyday tasks](../guides/everyday.md) has examples.\n", updateReference)
	root, client := newRootCommand(&cli.Session{}), mc.Commands()
	entrance, _, err := root.Find([]string{"mc"}) // which passes its arguments to a separate tree of commands
	if err != nil {
		t.Fatal(err)
	}
	client.Short, client.Long = entrance.Short, entrance.Long
	root.RemoveCommand(entrance)
	root.AddCommand(client)
	writeReference(&page, root)
	if *update {
		if err := os.WriteFile(referencePage, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(referencePage); err != nil {
		t.Errorf("docs/reference/commands.md: got error %v, want none: run %v", err, updateReference)
	} else if string(stored) != page.String() {
		t.Errorf("docs/reference/commands.md is out of date (got %v bytes, want %v others): run %v",
			len(stored), page.Len(), updateReference)
	}
}

// writeReference writes a section for a command, and one for each command below it.
func writeReference(page *strings.Builder, cmd *cobra.Command) {
	heading := "##"
	if cmd.HasParent() && cmd.Parent().HasParent() {
		heading = "###"
	}
	fmt.Fprintf(page, "\n%s %s\n```text\n%s\n", heading, cmd.CommandPath(), cmp.Or(cmd.Long, cmd.Short))
	if !cmd.HasAvailableSubCommands() {
		fmt.Fprintf(page, "\nUsage: %s\n", cmd.UseLine())
	}
	if flags := cmd.LocalFlags(); flags.HasAvailableFlags() {
		fmt.Fprintf(page, "\nFlags:\n%s", cli.FlagUsages(flags))
	}
	page.WriteString("```\n")

	var sections strings.Builder
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			anchor := strings.ToLower(strings.ReplaceAll(sub.CommandPath(), " ", "-"))
			fmt.Fprintf(page, "- [%s](#%s): %s\n", sub.Name(), anchor, sub.Short)
			writeReference(&sections, sub)
		}
	}
	page.WriteString(sections.String())
}
