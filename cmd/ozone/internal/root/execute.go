package root

import (
	"context"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/sh"
	"github.com/mini-ozone/mini-ozone/internal/daemon"
)

// newShellCommand returns "ozone sh" with the flag --execute. The flag is added here and not in the package sh, because
// each line runs in a new root command, which only this package can build.
func newShellCommand(s *cli.Session) *cobra.Command {
	cmd := sh.NewCommand(s)
	lines := cmd.Flags().StringArray("execute", nil,
		"run this `command` of \"ozone sh\"; may be repeated, and the first failure ends the run")
	withoutFlag := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(*lines) == 0 {
			return withoutFlag(cmd, args)
		}
		return executeLines(cmd.Context(), s, *lines)
	}
	return cmd
}

// executeLines runs commands of "ozone sh" with the global flags of outer, until one fails.
func executeLines(ctx context.Context, outer *cli.Session, lines []string) error {
	for _, line := range lines {
		words, err := splitWords("sh " + line)
		if err != nil {
			return err
		}
		s := &cli.Session{Environment: outer.Environment}
		root := newRootCommand(s)
		// newRootCommand has bound the global flags to s, and reset them to their defaults. So their values are copied
		// from outer only afterwards.
		*s = *outer
		if code := execute(ctx, s, root, words); code != daemon.ExitOK {
			return cli.ExitCode(code)
		}
	}
	return nil
}

// splitWords splits a line at spaces outside of single or double quotes. No other character is special.
func splitWords(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	var quote rune // the open quotation mark, or 0
	inWord := false
	for _, r := range line + " " { // the space ends the last word
		isQuote := r == '"' || r == '\''
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && isQuote:
			quote = r
			inWord = true
		case quote != 0 || !unicode.IsSpace(r):
			word.WriteRune(r)
			inWord = true
		case inWord:
			words = append(words, word.String())
			inWord = false
			word.Reset()
		}
	}
	if quote != 0 {
		return nil, cli.Usagef("the closing %c is missing in: %s", quote, line)
	}
	return words, nil
}
