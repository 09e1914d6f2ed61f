package root

import (
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/mini-ozone/mini-ozone/internal/version"
)

func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "man <directory>",
		Short: "Write the manual pages of all commands",
		Long: `Write a manual page for each command into a directory.

  ozone man /usr/local/share/man/man1
  man ozone-sh-key-put`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o777); err != nil {
				return err
			}
			v := version.Get()
			header := &doc.GenManHeader{Section: "1", Source: "Mini Ozone " + v.Version, Manual: "Mini Ozone"}
			if built, err := time.Parse(time.RFC3339, v.Built); err == nil {
				header.Date = &built
			}
			cmd.Root().DisableAutoGenTag = true // the same version produces the same pages
			toMarkdown(cmd.Root())
			return doc.GenManTree(cmd.Root(), header, args[0])
		},
	}
}

// toMarkdown changes the texts of all commands to Markdown, which cobra expects for manual pages:
// indented lines are examples, and < does not begin a tag.
func toMarkdown(cmd *cobra.Command) {
	cmd.Use = strings.ReplaceAll(cmd.Use, "<", `\<`)
	lines := strings.Split(cmd.Long, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, "  ") {
			lines[i] = "  " + line // a code block needs four spaces
		} else {
			lines[i] = strings.ReplaceAll(line, "<", `\<`)
		}
	}
	cmd.Long = strings.Join(lines, "\n")
	for _, c := range cmd.Commands() {
		toMarkdown(c)
	}
}
