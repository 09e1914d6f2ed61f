package coderules

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestConditions rejects a statement in front of a condition that tests something else, because readers overlook it.
func TestConditions(t *testing.T) {
	root := filepath.Join("..", "..")
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "--", "*.go", ":!*.pb.go").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(list)) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		for _, hidden := range hiddenStatements(file) {
			t.Errorf("%s: the condition does not test this statement, so give it a line of its own",
				files.Position(hidden.Pos()))
		}
	}
}

func TestHiddenStatementsAreFound(t *testing.T) {
	for code, isHidden := range map[string]bool{
		"if u.store = c; err != nil {}":         true,
		"if u.store = c; u.err != nil {}":       true,
		"if err = f(); u.err != nil {}":         true,
		"if bar.Close(); n > 0 {}":              true,
		"if n++; err != nil {}":                 true,
		"if a, b = 1, 2; b > 0 {}":              true,
		"switch n = 1; { case err != nil: }":    true,
		"if u.store, err = f(); err != nil {}":  false,
		"if n++; n > 3 {}":                      false,
		"switch err = f(); { case err != nil:}": false,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if found := len(hiddenStatements(file)) > 0; found != isHidden {
			t.Errorf("%s: hidden is %v", code, found)
		}
	}
}

// hiddenStatements returns the initial statements of if and switch whose effect the conditions do not test.
func hiddenStatements(file *ast.File) (hidden []ast.Stmt) {
	for node := range ast.Preorder(file) {
		var initial ast.Stmt
		var conditions []ast.Expr
		switch s := node.(type) {
		case *ast.IfStmt:
			initial, conditions = s.Init, []ast.Expr{s.Cond}
		case *ast.SwitchStmt:
			initial = s.Init
			if s.Tag != nil {
				conditions = append(conditions, s.Tag)
			}
			for _, clause := range s.Body.List {
				conditions = append(conditions, clause.(*ast.CaseClause).List...)
			}
		}
		if initial != nil && !isTested(initial, conditions) {
			hidden = append(hidden, initial)
		}
	}
	return hidden
}

// isTested reports whether the conditions mention each variable that a statement changes, or one result of its call. A
// declaration changes nothing outside of its if or switch.
func isTested(statement ast.Stmt, conditions []ast.Expr) bool {
	mentioned := func(variable ast.Expr) bool {
		return slices.ContainsFunc(conditions, func(condition ast.Expr) bool { return mentions(condition, variable) })
	}
	switch s := statement.(type) {
	case *ast.IncDecStmt:
		return mentioned(s.X)
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return true
		}
		if len(s.Rhs) == 1 {
			return slices.ContainsFunc(s.Lhs, mentioned)
		}
		return !slices.ContainsFunc(s.Lhs, func(variable ast.Expr) bool { return !mentioned(variable) })
	}
	return false
}

func mentions(condition, variable ast.Expr) bool {
	fieldNames := map[ast.Node]bool{}
	for node := range ast.Preorder(condition) {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			fieldNames[selector.Sel] = true
		}
		if part, ok := node.(ast.Expr); ok && !fieldNames[node] && types.ExprString(part) == types.ExprString(variable) {
			return true
		}
	}
	return false
}
