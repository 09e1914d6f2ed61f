package coderules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Versions change in one way: a handler describes edits, and the function change in om/state makes them. Only the
// expiry of the history, the release of its locks, the rewrap of data keys, the hand-over of the first secure start,
// and the parts of uploads, which are no versions, have writers of their own.
var (
	changeFiles = []string{"om/state/change.go", "om/state/change_rows.go", "om/state/history_keep.go",
		"om/state/change_data_keys.go", "om/state/hand_over.go"}
	pastFiles  = append([]string{"om/state/history_drop.go"}, changeFiles...)
	blockFiles = []string{"om/state/block_references.go"}
)

// tableWriters has the only files that may write each table.
var tableWriters = map[string][]string{
	"Keys": changeFiles, "Versions": changeFiles, "VersionIDs": changeFiles, "Markers": changeFiles,
	"Past": pastFiles, "Removals": pastFiles,
	"Blocks": blockFiles, "References": blockFiles,
}

var writingMethods = []string{"Put", "Delete", "Move", "Change", "Extend", "Detach"}

// referenceFunctions count the references to blocks.
var referenceFunctions = []string{"addReference", "removeReference", "moveReferences"}

// entryPoints are the only methods in changeFiles that other files may call.
var entryPoints = []string{"change", "prepareEdit", "reindex", "resendRemoval"}

func TestOnlyOneFunctionChangesVersions(t *testing.T) {
	list := exec.CommandContext(t.Context(), "git", "grep", "-lE", `^package state$|"`+module+`om/table"`,
		"--", "*.go", ":!*_test.go")
	list.Dir = "../.."
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%s: %v", list, err)
	}
	callers := allowedCallers(t)
	for file := range strings.FieldsSeq(string(out)) {
		for _, name := range forbiddenCalls(file, parse(t, filepath.Join("../..", file), nil), callers) {
			t.Errorf("%s must not call %s: describe an edit, and pass it to change in om/state", file, name)
		}
	}
}

func TestOtherWritersAreFound(t *testing.T) {
	for _, statement := range []string{
		"table.Keys.Delete(c.tx, row)", "table.References.Put(tx, row, nil)", "rows.Change(c.tx, row, v)",
		"table.Uploads.Move(c.tx, row, table.Keys, row)", "c.storeVersion(b, v, true)", "u.c.commitEdit(b, why, e)",
		"c.removeReference(r, nil, nil)",
	} {
		file := parse(t, "tags.go", "package state\nfunc f() {"+statement+"}")
		if len(forbiddenCalls("om/state/tags.go", file, allowedCallers(t))) == 0 {
			t.Errorf("the rule allows %s", statement)
		}
	}
}

func parse(t *testing.T, name string, source any) *ast.File {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// allowedCallers returns the files that may call each of the methods that write versions or references.
func allowedCallers(t *testing.T) map[string][]string {
	callers := map[string][]string{}
	for _, name := range referenceFunctions {
		callers[name] = slices.Concat(pastFiles, blockFiles, []string{"om/state/upload.go"})
	}
	for _, file := range changeFiles {
		for _, declaration := range parse(t, filepath.Join("../..", file), nil).Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && isMethodOfCall(f) && !slices.Contains(entryPoints, f.Name.Name) {
				callers[f.Name.Name] = changeFiles
			}
		}
	}
	return callers
}

func isMethodOfCall(f *ast.FuncDecl) bool {
	if f.Recv == nil {
		return false
	}
	pointer, ok := f.Recv.List[0].Type.(*ast.StarExpr)
	return ok && lastName(pointer.X) == "call"
}

// forbiddenCalls returns the calls in a file that write what the file may not write.
func forbiddenCalls(name string, file *ast.File, callers map[string][]string) (found []string) {
	check := func(what string, allowed []string) {
		if allowed != nil && !slices.Contains(allowed, name) {
			found = append(found, what)
		}
	}
	for node := range ast.Preorder(file) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		check(method.Sel.Name, callers[method.Sel.Name])
		if !slices.Contains(writingMethods, method.Sel.Name) || len(call.Args) < 2 || lastName(call.Args[0]) != "tx" {
			continue
		}
		if tableName(method.X) == "" { // a variable can hold any table
			check(lastName(method.X)+"."+method.Sel.Name, changeFiles)
		}
		for _, operand := range append([]ast.Expr{method.X}, call.Args...) {
			check(method.Sel.Name+" for table."+tableName(operand), tableWriters[tableName(operand)])
		}
	}
	return found
}

// tableName returns "Keys" for the expression table.Keys, and "" if the expression names no table.
func tableName(e ast.Expr) string {
	if s, ok := e.(*ast.SelectorExpr); ok && lastName(s.X) == "table" {
		return s.Sel.Name
	}
	return ""
}

// lastName returns "tx" for the expressions tx and c.tx, and "" for other kinds of expressions.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
