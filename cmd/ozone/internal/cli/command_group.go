package cli

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// NewGroup returns a command that only has subcommands.
func NewGroup(use, short, long string, subs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Long: long,
		Args: NoSuchCommand,
		RunE: func(*cobra.Command, []string) error { return Usagef("Missing required subcommand") },
	}
	cmd.AddCommand(subs...)
	return cmd
}

// NoSuchCommand implements cobra.PositionalArgs for groups: any argument is an unknown
// command.
func NoSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	message := fmt.Sprintf("unknown command %q for %q", args[0], cmd.CommandPath())
	cmd.SuggestionsMinimumDistance = 2 // suggests names with up to two wrong letters
	var near []string
	for _, name := range cmd.SuggestionsFor(args[0]) {
		near = append(near, strconv.Quote(cmd.CommandPath()+" "+name))
	}
	if len(near) == 0 { // no typo, but another group may have a command with this name
		near = findCommandsNamed(cmd.Root(), args[0])
	}
	if len(near) > 0 {
		message += fmt.Sprintf("; did you mean %s?", english.OxfordWordSeries(near, "or"))
	}
	return usageError{message}
}

// findCommandsNamed returns the quoted paths of all commands below cmd with that name.
func findCommandsNamed(cmd *cobra.Command, name string) []string {
	var found []string
	for _, c := range cmd.Commands() {
		hasName := c.Name() == name || c.HasAlias(name)
		if hasName && c.IsAvailableCommand() {
			found = append(found, strconv.Quote(c.CommandPath()))
		}
		found = append(found, findCommandsNamed(c, name)...)
	}
	return found
}

// FlagError implements cobra's FlagErrorFunc. Most errors become usage errors.
func FlagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		// In "ozone sh key lst -a", the mistake to report is the unknown command, not the unknown flag.
		return cmd.Args(cmd, args)
	}
	if coded, ok := errors.AsType[*ozerr.Error](err); ok {
		return coded // the flag has chosen its own error code
	}
	return Usagef("%v", err)
}
