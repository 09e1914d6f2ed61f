package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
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
	if cmd.LocalNonPersistentFlags().HasAvailableFlags() {
		fmt.Fprintf(w, "\nFlags:\n%s", FlagUsages(cmd.LocalNonPersistentFlags()))
	}
	fmt.Fprintf(w, "\nFlags of every command:\n%s", FlagUsages(cmd.Root().PersistentFlags()))
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(w, "\n\"%s <command> --help\" shows the help of a command.\n", cmd.CommandPath())
	}
	return nil
}

// FlagUsages returns a line of help for each flag. It shows a switch as "--verbose". pflag would write
// "--verbose[=true|false]", which is harder to read and makes every line wider.
func FlagUsages(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(original *pflag.Flag) {
		flag := *original
		if flag.Value.Type() == "bool" {
			flag.Value = struct{ pflag.Value }{flag.Value} // hides IsBoolFlag, by which pflag recognizes a switch
		}
		shown.AddFlag(&flag)
	})
	return shown.FlagUsages()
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
