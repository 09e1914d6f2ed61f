package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Commands accept the arguments that their usage has.
func TestArgumentsAsInUsage(t *testing.T) {
	for _, test := range []struct{ use, args, want string }{
		{"version", "", ""},
		{"version", "a", `unexpected argument "a"`},
		{"put <key-uri> <file>", "a", "missing argument <file>"},
		{"put <key-uri> <file>", "a b", ""},
		{"get <key-uri> [file]", "a", ""},
		{"get <key-uri> [file]", "a b c", `unexpected argument "c"`},
		{"list <bucket-uri>[/prefix]", "a b", `unexpected argument "b"`},
		{"link <bucket-uri> /s3v/<name>", "a", "missing argument <name>"},
		{"info <id...>", "", "missing argument <id>"},
		{"info <id...>", "1 2 3", ""},
		{"import [bucket...]", "", ""},
		{"import [bucket...]", "a b", ""},
		{"restore <file or directory> --to <new directory>", "a --to b", ""},
		{"restore <file or directory> --to <new directory>", "--to=b", "missing argument <file or directory>"},
		{"restore <file or directory> --to <new directory>", "a --to b c", `unexpected argument "c"`},
		{"restore <file or directory> --to <new directory>", "a", "missing option --to"},
	} {
		cmd, got := &cobra.Command{Use: test.use}, ""
		cmd.Flags().String("to", "", "")
		if err := cmd.ParseFlags(strings.Fields(test.args)); err != nil {
			t.Fatal(err)
		}
		if err := asInUsage(cmd, cmd.Flags().Args()); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s with %q: %q, want %q", test.use, test.args, got, test.want)
		}
	}
}
