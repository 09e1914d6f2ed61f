package root

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"mvdan.cc/sh/v3/syntax"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// TestDocumentedCommands checks that every command of ozone in the documents exists, with its flags.
// It runs just before midnight on a simulated clock, because flags refuse a time of day that has not come yet.
func TestDocumentedCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2100, 1, 1, 23, 59, 59, 0, time.Local)))
		checkDocumentedCommands(t)
	})
}

func checkDocumentedCommands(t *testing.T) {
	top := filepath.Join("..", "..", "..", "..")
	var pages []string
	// The names of decisions begin with a date. They are left out, because they also name former commands.
	for _, pattern := range []string{"README.md", "compose/README.md", "docs/*.md", "docs/*/[a-z]*.md"} {
		found, err := filepath.Glob(filepath.Join(top, pattern))
		if err != nil {
			t.Fatalf("%v: got error %v, want none", pattern, err)
		}
		if len(found) == 0 {
			t.Fatalf("%v: pages: got 0, want at least 1", pattern)
		}
		pages = append(pages, found...)
	}
	checked := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range shellCode(string(text)) {
			for _, command := range ozoneCommands(code) {
				checked++
				if err := exists(command); err != nil {
					t.Errorf("%s: ozone %s: %v", page, strings.Join(command, " "), err)
				}
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d commands were found", checked)
	}
}

// shellCode returns the lines of shell code on a page, and the pieces of code in its text.
func shellCode(page string) []string {
	var code []string
	block := regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		if m[1] == "" || m[1] == "sh" {
			for line := range strings.Lines(strings.ReplaceAll(m[2], "\\\n", " ")) {
				code = append(code, strings.TrimPrefix(strings.TrimSpace(line), "$ "))
			}
		}
	}
	for _, m := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(block.ReplaceAllString(page, ""), -1) {
		code = append(code, m[1])
	}
	return code
}

// ozoneCommands returns the arguments of each call of ozone in a line of shell code.
func ozoneCommands(code string) [][]string {
	file, err := syntax.NewParser().Parse(strings.NewReader(code), "")
	if err != nil {
		return nil // not shell code
	}
	var found [][]string
	syntax.Walk(file, func(n syntax.Node) bool {
		call, ok := n.(*syntax.CallExpr)
		if !ok {
			return true
		}
		var words []string
		for _, w := range call.Args {
			words = append(words, literal(w))
		}
		at := slices.IndexFunc(words, func(w string) bool { return w == "ozone" || strings.HasSuffix(w, "bin/ozone") })
		if (at == 0 || at > 0 && slices.Contains(words[:at], "exec")) && at+1 < len(words) {
			found = append(found, words[at+1:])
		}
		return true
	})
	return found
}

// literal returns a word without its quotes. Anything that the shell computes becomes an X.
func literal(w *syntax.Word) string {
	var text strings.Builder
	syntax.Walk(w, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Lit:
			text.WriteString(n.Value)
		case *syntax.SglQuoted:
			text.WriteString(n.Value)
		case *syntax.ParamExp, *syntax.CmdSubst:
			text.WriteString("X")
			return false
		}
		return true
	})
	return text.String()
}

// exists finds a command and parses its flags.
func exists(args []string) error {
	cmd, rest, err := newRootCommand(&cli.Session{}).Find(withDoubleDashFlags(args))
	switch {
	case err != nil || cmd.DisableFlagParsing && !cmd.Hidden:
		return err
	case cmd.Hidden:
		return cmd.RunE(cmd, nil)
	}
	if i := slices.Index(rest, "…"); i >= 0 { // "and so on"
		rest = rest[:i]
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	if len(cmd.Flags().Args()) == 0 && !cmd.HasSubCommands() {
		return nil // a sentence about the command
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}
