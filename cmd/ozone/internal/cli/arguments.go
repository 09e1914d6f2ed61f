package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// argument matches an argument in the usage of a command: <required>, [optional] or <any number...>,
// or a flag that must be given, with its value: --user <name>.
var argument = regexp.MustCompile(` (-\S+ )?[^ <[]*([<[])([^>\]]*?)(\.\.\.)?[>\]]\S*`)

// DefineArguments defines the arguments of the commands below cmd from their usage: how many they accept,
// and what the tab key offers for <volume-uri>, <bucket-uri> or <key-uri>.
func (s *Session) DefineArguments(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if c.Args == nil && !c.DisableFlagParsing {
			c.Args = asInUsage
		}
		_, first, _ := strings.Cut(c.Use, " ")
		for prefix, level := range map[string]Level{"<volume-uri>": VolumeLevel, "<bucket-uri>": BucketLevel,
			"<key-uri>": KeyLevel} {
			if c.ValidArgsFunction == nil && strings.HasPrefix(first, prefix) {
				c.ValidArgsFunction = s.CompleteURI(level)
			}
		}
		s.DefineArguments(c)
	}
}

// asInUsage implements cobra.PositionalArgs. It checks the arguments against a usage such as "get <key-uri> [file]".
func asInUsage(cmd *cobra.Command, args []string) error {
	// Each match is one placeholder of the usage, and consumes one of args. Its groups are the flag before it, its
	// opening bracket, its name, and "...".
	for _, a := range argument.FindAllStringSubmatch(cmd.Use, -1) {
		flag := a[1]
		isRequired := a[2] == "<"
		name := a[3]
		isRepeatable := a[4] != ""
		switch {
		case flag != "": // as in "--user <name>"; its value is not among args
			value := cmd.Flags().Lookup(strings.Trim(flag, "- ")).Value.String()
			if value == "" {
				return Usagef("missing option %s", strings.TrimSpace(flag))
			}
		case len(args) > 0 && isRepeatable:
			return nil
		case len(args) > 0:
			args = args[1:]
		case isRequired:
			return Usagef("missing argument <%s>", name)
		}
	}
	if len(args) > 0 {
		return Usagef("unexpected argument %q", args[0])
	}
	return nil
}
