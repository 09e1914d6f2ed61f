package mc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// command returns a command that accepts as many arguments as its usage shows. Like MinIO's client, it has short
// forms of list and remove.
func command(use, short string, run func(ctx context.Context, args []string) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: asInUsage(use),
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), args) },
	}
	cmd.Aliases = map[string][]string{"list": {"ls"}, "remove": {"rm"}}[cmd.Name()]
	return cmd
}

// asInUsage derives a check of the number of arguments from a usage line. For example, "list ALIAS [USER] --flag"
// accepts one or two arguments. Brackets make an argument optional, and "..." lets it repeat.
func asInUsage(use string) cobra.PositionalArgs {
	arguments, _, _ := strings.Cut(use, " --")
	words := strings.Fields(arguments)[1:] // without the name of the command
	required := 0
	openBrackets := 0 // one pair can span words, as in [ACCESSKEY SECRETKEY]
	for _, word := range words {
		if openBrackets == 0 && word[0] != '[' {
			required++
		}
		openBrackets += strings.Count(word, "[") - strings.Count(word, "]")
	}
	switch {
	case strings.Contains(arguments, "..."):
		return cobra.MinimumNArgs(required)
	case required == len(words):
		return cobra.ExactArgs(required)
	}
	return cobra.RangeArgs(required, len(words))
}

// bucketCommand returns a command that calls f for each of its arguments, which must name buckets.
func (s *session) bucketCommand(use, short string, f func(context.Context, target) error) *cobra.Command {
	f = keyAsInUsage(use, f)
	return command(use, short, func(ctx context.Context, args []string) error { return s.eachBucket(ctx, args, f) })
}

// settingCommand returns a command whose first argument names a bucket. f gets the other arguments.
func (s *session) settingCommand(use, short string, f func(context.Context, target, []string) error) *cobra.Command {
	return command(use, short, func(ctx context.Context, args []string) error {
		withArgs := func(ctx context.Context, t target) error { return f(ctx, t, args[1:]) }
		return s.eachBucket(ctx, args[:1], keyAsInUsage(use, withArgs))
	})
}

// keyAsInUsage makes f refuse a key if the usage shows a plain ALIAS/BUCKET.
func keyAsInUsage(use string, f func(context.Context, target) error) func(context.Context, target) error {
	if slices.Contains(strings.Fields(use), "ALIAS/BUCKET") {
		return withoutKey(f)
	}
	return f
}

// withoutKey makes f, which acts on a whole bucket, refuse a path that names only a part of one.
func withoutKey(f func(context.Context, target) error) func(context.Context, target) error {
	return func(ctx context.Context, t target) error {
		if t.key != "" {
			return fmt.Errorf("this command applies to the whole bucket; expected %s/%s", t.alias, t.bucket)
		}
		return f(ctx, t)
	}
}

// adminCommand returns a command whose first argument is an alias. f gets the other arguments.
func (s *session) adminCommand(use, short string, f func(context.Context, *adminAPI, []string) error) *cobra.Command {
	return command(use, short, func(ctx context.Context, args []string) error {
		a, err := s.adminAPI(args[0])
		if err != nil {
			return err
		}
		return f(ctx, a, args[1:])
	})
}

// group returns a command that only has subcommands.
func group(name, short string, commands ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: name, Short: short, Args: cobra.ArbitraryArgs}
	g.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return fmt.Errorf("%s: unknown command; %s", cmd.CommandPath()+" "+args[0], adviceIfUnknown(cmd))
	}
	g.AddCommand(commands...)
	return g
}

// capital returns a word with a capital letter.
func capital(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
