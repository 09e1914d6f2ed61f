package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// PrintHelp prints the part of a help page below the description: usage, subcommands and
// flags.
func PrintHelp(cmd *cobra.Command) error {
	w := cmd.OutOrStderr()
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "Usage: %s <command>\n", cmd.CommandPath())
		printCommands(w, cmd)
	} else {
		fmt.Fprintf(w, "Usage: %s\n", cmd.UseLine())
		if len(cmd.Aliases) > 0 {
			fmt.Fprintf(w, "Also called: %s\n", strings.Join(cmd.Aliases, ", "))
		}
	}
	if cmd.HasParent() && cmd.LocalNonPersistentFlags().HasAvailableFlags() {
		fmt.Fprintf(w, "\nFlags:\n%s", cmd.LocalNonPersistentFlags().FlagUsages())
	}
	fmt.Fprintf(w, "\nFlags of every command:\n%s", cmd.Root().PersistentFlags().FlagUsages())
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\n\"%s <command> --help\" shows the help of a command.\n", cmd.CommandPath())
	}
	return nil
}

// printCommands lists the subcommands, under the titles of their groups if there are any.
func printCommands(w io.Writer, cmd *cobra.Command) {
	groups := cmd.Groups()
	if len(groups) == 0 {
		groups = []*cobra.Group{{Title: "Commands:"}}
	}
	for _, g := range groups {
		fmt.Fprintf(w, "\n%s\n", g.Title)
		for _, c := range cmd.Commands() {
			if c.GroupID == g.ID && c.IsAvailableCommand() {
				fmt.Fprintf(w, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
			}
		}
	}
}
