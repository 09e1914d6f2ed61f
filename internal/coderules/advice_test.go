package coderules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/problems"
)

// TestEveryAdviceIsFollowed requires that each kind of the catalogue is named in the advice.Quotes of a test.
func TestEveryAdviceIsFollowed(t *testing.T) {
	followed := followedKinds(t, token.NewFileSet())
	for _, entry := range problems.Catalogue() {
		if !followed[string(entry.Kind)] {
			t.Errorf("no test follows the advice for %q, see internal/testenv/advice", entry.Kind)
		}
		delete(followed, string(entry.Kind))
	}
	for kind := range followed {
		t.Errorf("a test follows the advice for %q, which is not in the catalogue", kind)
	}
}

func TestOnlyTheCatalogueMakesProblems(t *testing.T) {
	files := token.NewFileSet()
	source := []string{"*.go", ":!*_test.go", ":!*.pb.go", ":!internal/problems"}
	for _, nodes := range nodesOfFilesWith(t, files, "Problem", source...) {
		for _, n := range nodes {
			if field, ok := n.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Severity" {
				t.Errorf("%s: declare the problem in internal/problems", files.Position(n.Pos()))
			}
		}
	}
}

// nodesOfFilesWith parses the matching files that contain a word, and returns their syntax nodes by folder.
func nodesOfFilesWith(t *testing.T, files *token.FileSet, word string, paths ...string) map[string][]ast.Node {
	grep := exec.CommandContext(t.Context(), "git", append([]string{"grep", "-lwF", word, "--"}, paths...)...)
	grep.Dir = "../.."
	out, err := grep.Output()
	if err != nil {
		t.Fatalf("%s: %v", grep, err)
	}
	nodes := map[string][]ast.Node{}
	for name := range strings.FieldsSeq(string(out)) {
		file, err := parser.ParseFile(files, filepath.Join(grep.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		folder := filepath.Dir(name)
		nodes[folder] = slices.AppendSeq(nodes[folder], ast.Preorder(file))
	}
	return nodes
}

func followedKinds(t *testing.T, files *token.FileSet) map[string]bool {
	followed := map[string]bool{}
	for _, nodes := range nodesOfFilesWith(t, files, "advice.Quotes", "*_test.go") {
		for _, n := range nodes {
			if quotes, ok := n.(*ast.CompositeLit); ok && types.ExprString(quotes.Type) == "advice.Quotes" {
				for _, quote := range quotes.Elts {
					if kind, ok := stringLiteral(quote.(*ast.KeyValueExpr).Key); ok {
						followed[kind] = true
					}
				}
			}
		}
	}
	return followed
}

func stringLiteral(e ast.Expr) (text string, ok bool) {
	literal, ok := e.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	return strings.Trim(literal.Value, "\"`"), true
}
