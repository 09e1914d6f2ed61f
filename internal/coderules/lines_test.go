package coderules

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

// maxColumns is the length of a line, in which a tab counts as four columns.
const maxColumns = 120

// TestLines rejects long lines, and && beside || without parentheses. Tests may have long tables.
func TestLines(t *testing.T) {
	root := filepath.Join("..", "..")
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z", "--", "*.go",
		":!*_test.go", ":!*.pb.go", ":!integration", ":!internal/testenv/conformance",
		":!internal/testenv/s3raw").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.SplitSeq(strings.TrimRight(string(list), "\x00"), "\x00") {
		if err := checkLines(t, filepath.Join(root, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
	}
}

func checkLines(t *testing.T, name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(file, func(n ast.Node) bool {
		or, ok := n.(*ast.BinaryExpr)
		if !ok || or.Op != token.LOR {
			return true
		}
		for _, side := range []ast.Expr{or.X, or.Y} {
			if and, ok := side.(*ast.BinaryExpr); ok && and.Op == token.LAND {
				t.Errorf("%s: put parentheses around && beside ||", files.Position(and.OpPos))
			}
		}
		return true
	})
	for i, line := range strings.Split(string(text), "\n") {
		if strings.HasPrefix(line, "//go:") {
			continue
		}
		if n := utf8.RuneCountInString(line) + 3*strings.Count(line, "\t"); n > maxColumns {
			t.Errorf("%s:%d: %d columns: break the line, or put each field of a literal on its own", name, i+1, n)
		}
	}
	return nil
}
