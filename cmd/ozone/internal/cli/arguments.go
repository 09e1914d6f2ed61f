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
	// Walk through the placeholders of the usage: <required>, [optional], <repeatable...> or --flag <value>.
	for _, placeholder := range argument.FindAllStringSubmatch(cmd.Use, -1) {
		flag := placeholder[1]
		isRequired := placeholder[2] == "<"
		name := placeholder[3]
		isRepeatable := placeholder[4] != ""
		switch {
		case flag != "":
			// A usage names a flag only if it is mandatory. cobra has already removed the flag and its value from args.
			value := cmd.Flags().Lookup(strings.Trim(flag, "- ")).Value.String()
			if value == "" {
				return Usagef("missing option %s", strings.TrimSpace(flag))
			}
		case len(args) > 0 && isRepeatable:
			return nil // the placeholder takes all remaining arguments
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
