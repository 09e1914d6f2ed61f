package coderules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// jobKinds are the results of JobStatus.Kind, with which the kinds of the problems of jobs begin.
var jobKinds = []string{"backup", "replication"}

// TestEveryAdviceIsFollowed requires that each kind of problem in the source is named in the advice.Quotes of a test.
func TestEveryAdviceIsFollowed(t *testing.T) {
	files := token.NewFileSet()
	kinds := problemKinds(t, files)
	if len(kinds) == 0 {
		t.Fatal("no kind of problem was found")
	}
	followed := followedKinds(t, files)
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if !followed[kind] {
			t.Errorf("%s: no test follows the advice for %q, see internal/testenv/advice", kinds[kind], kind)
		}
	}
	for kind := range followed {
		if _, found := kinds[kind]; !found {
			t.Errorf("a test follows the advice for %q, but this rule does not find that kind in the source", kind)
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
	for _, name := range strings.Fields(string(out)) {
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

// problemKinds returns the kinds of problems, each with a place in the source. A kind that is computed in an unknown
// way fails the test, so that the kind cannot escape.
func problemKinds(t *testing.T, files *token.FileSet) map[string]token.Position {
	kinds := map[string]token.Position{}
	source := []string{"*.go", ":!*_test.go", ":!*.pb.go", ":!internal/testenv"}
	for _, nodes := range nodesOfFilesWith(t, files, "Problem", source...) {
		for _, value := range kindValues(nodes) {
			text, at := types.ExprString(value), files.Position(value.Pos())
			if kind, ok := stringLiteral(value); ok {
				kinds[kind] = at
			} else if _, suffix, ok := strings.Cut(text, `.Kind() + "`); ok {
				for _, job := range jobKinds {
					kinds[job+strings.TrimSuffix(suffix, `"`)] = at
				}
			} else if !holdsKind(value) {
				t.Errorf("%s: write the kind of a problem as a string literal, not as %s", at, text)
			}
		}
	}
	return kinds
}

// kindValues returns what the nodes of a package put into a field Kind, or into a variable or parameter named kind.
func kindValues(nodes []ast.Node) (values []ast.Expr) {
	parameters := kindParameters(nodes)
	for _, n := range nodes {
		switch n := n.(type) {
		case *ast.CompositeLit:
			if strings.HasSuffix(types.ExprString(n.Type), "Problem") {
				values = append(values, kindFields(n)...)
			}
		case *ast.AssignStmt:
			if i := slices.IndexFunc(n.Lhs, holdsKind); i >= 0 {
				values = append(values, n.Rhs[min(i, len(n.Rhs)-1)])
			}
		case *ast.ValueSpec:
			if i := slices.IndexFunc(n.Names, isNamedKind); i >= 0 && len(n.Values) > 0 {
				values = append(values, n.Values[min(i, len(n.Values)-1)])
			}
		case *ast.RangeStmt:
			if holdsKind(n.Key) || holdsKind(n.Value) {
				values = append(values, n.X)
			}
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			if i, ok := parameters[name[strings.LastIndex(name, ".")+1:]]; ok && i < len(n.Args) {
				values = append(values, n.Args[i])
			}
		}
	}
	return values
}

// kindFields returns the kinds in the literal of a problem, or of a list of problems.
func kindFields(literal *ast.CompositeLit) (values []ast.Expr) {
	for n := range ast.Preorder(literal) {
		if field, ok := n.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Kind" {
			values = append(values, field.Value)
		}
	}
	return values
}

// kindParameters returns the position of the parameter named kind, by the name of the function or closure.
func kindParameters(nodes []ast.Node) map[string]int {
	positions := map[string]int{}
	note := func(function string, signature *ast.FuncType) {
		var names []*ast.Ident
		for _, parameter := range signature.Params.List {
			names = append(names, parameter.Names...)
		}
		if i := slices.IndexFunc(names, isNamedKind); i >= 0 {
			positions[function] = i
		}
	}
	for _, n := range nodes {
		switch n := n.(type) {
		case *ast.FuncDecl:
			note(n.Name.Name, n.Type)
		case *ast.AssignStmt:
			if closure, ok := n.Rhs[0].(*ast.FuncLit); ok {
				note(types.ExprString(n.Lhs[0]), closure.Type)
			}
		}
	}
	return positions
}

func isNamedKind(name *ast.Ident) bool { return name.Name == "kind" }

// holdsKind reports whether an expression is a variable or a field whose values kindValues finds.
func holdsKind(e ast.Expr) bool {
	if field, ok := e.(*ast.SelectorExpr); ok {
		return field.Sel.Name == "Kind"
	}
	name, ok := e.(*ast.Ident)
	return ok && isNamedKind(name)
}

func stringLiteral(e ast.Expr) (text string, ok bool) {
	literal, ok := e.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	return strings.Trim(literal.Value, "\"`"), true
}
