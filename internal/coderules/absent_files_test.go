package coderules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestUnreadableIsNotAbsent rejects a look-up of a file that treats all errors alike, unless a list says why it may.
func TestUnreadableIsNotAbsent(t *testing.T) {
	const list = "testdata/harmless_lookups.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	isUsed := map[string]bool{}
	for entry := range strings.Lines(string(text)) {
		if entry = strings.TrimSpace(entry); entry != "" && entry[0] != '#' {
			isUsed[entry] = false
		}
	}
	files := token.NewFileSet()
	product := []string{"*.go", ":!*_test.go", ":!*.pb.go", ":!integration", ":!internal/testenv", ":!internal/lint"}
	for folder, nodes := range nodesOfFilesWith(t, files, "import", product...) {
		for _, n := range nodes {
			function, ok := n.(*ast.FuncDecl)
			if !ok || !ignoresLookupError(function) {
				continue
			}
			name := folder + " " + function.Name.Name
			if _, isListed := isUsed[name]; !isListed {
				t.Errorf("%s: %q takes unreadable for absent: use internal/system/presence, or explain it in %s",
					files.Position(n.Pos()), name, list)
			}
			isUsed[name] = true
		}
	}
	for name, used := range isUsed {
		if !used {
			t.Errorf("remove %q from %s", name, list)
		}
	}
}

func TestIgnoredLookupErrorsAreFound(t *testing.T) {
	for code, want := range map[string]bool{
		"_, err := os.Stat(p); return err == nil":                        true,
		"text, _ := os.ReadFile(p)":                                      true,
		"found, _ := presence.Exists(p)":                                 true,
		"return filepath.Glob(p)":                                        true,
		"if unix.Stat(p, &s) != nil {}":                                  true,
		"if _, err := os.Stat(p); err == nil {}; err := g(); return err": true,
		"if _, err := os.Stat(p); err != nil { return err }":             false,
		"_, err := os.Stat(p); return errors.Is(err, fs.ErrNotExist)":    false,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := ignoresLookupError(file); got != want {
			t.Errorf("%s: %v", code, got)
		}
	}
}

// ignoresLookupError reports whether the error of a look-up is discarded, or only compared with nil.
func ignoresLookupError(function ast.Node) bool {
	lookups := []string{"os.Stat", "os.Lstat", "os.Open", "os.ReadFile", "os.ReadDir", "unix.Stat", "syscall.Stat",
		"sectors.ReadFile", "presence.Exists", "presence.ReadFile", "presence.Names"}
	for node := range ast.Preorder(function) {
		ignores := false
		switch n := node.(type) {
		case *ast.CallExpr:
			ignores = isCallOf(n, "filepath.Glob", "fs.Glob", "glob.In") // they skip unreadable folders
		case *ast.BinaryExpr:
			ignores = isCallOf(n.X, lookups...)
		case *ast.AssignStmt:
			ignores = isCallOf(n.Rhs[0], lookups...) && !usesError(function, n)
		}
		if ignores {
			return true
		}
	}
	return false
}

func isCallOf(e ast.Expr, functions ...string) bool {
	call, ok := e.(*ast.CallExpr)
	return ok && slices.Contains(functions, types.ExprString(call.Fun))
}

// usesError reports whether the error of an assignment is passed on or examined before its name is declared again.
func usesError(function ast.Node, lookup *ast.AssignStmt) bool {
	name := types.ExprString(lookup.Lhs[len(lookup.Lhs)-1])
	isError := func(e ast.Expr) bool { return types.ExprString(e) == name }
	isNoUse := map[ast.Expr]bool{}
	for node := range ast.Preorder(function) {
		if node.Pos() < lookup.End() || name == "_" {
			continue
		}
		switch n := node.(type) {
		case *ast.BinaryExpr:
			isNoUse[n.X] = true
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE && slices.ContainsFunc(n.Lhs, isError) {
				return false
			}
			for _, variable := range n.Lhs {
				isNoUse[variable] = true
			}
		case ast.Expr:
			if isError(n) && !isNoUse[n] {
				return true
			}
		}
	}
	return false
}
