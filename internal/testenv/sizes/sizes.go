// Package sizes lists the tests of the repository with the size that each one declares in its source code, see
// testenv.Medium and testenv.Long.
package sizes

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// Size says which commands run a test.
type Size string

// Each command also runs the smaller tests.
const (
	Short  Size = "short"  // make test
	Medium Size = "medium" // make gate
	Long   Size = "long"   // make test-all
)

// Test is a top-level test, or a fuzzer, whose seeds run as a test.
type Test struct {
	Folder string // relative to the root of the repository, as in ./om/state
	Name   string
	Size   Size
}

var testName = regexp.MustCompile(`^(Test|Fuzz)([^a-z]|$)`)

// List returns the tests that are built on this system, in the git clone at root. Files that are not yet committed
// count too. A size that is declared anywhere but directly in a test function is an error, because neither a reader
// nor a command would see the size there.
func List(ctx context.Context, root string) ([]Test, error) {
	files, err := exec.CommandContext(ctx, "git", "-C", root, "ls-files", "--cached", "--others", "--exclude-standard",
		"--deduplicate", "*_test.go", ":!*/testdata/*").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	var all []Test
	for file := range strings.FieldsSeq(string(files)) {
		folder := path.Dir(file)
		built, err := build.Default.MatchFile(filepath.Join(root, folder), path.Base(file))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // git still lists a file that was just deleted
			return nil, err
		}
		if !built {
			continue
		}
		tests, err := listFile(filepath.Join(root, file), "./"+folder)
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

func listFile(name, folder string) ([]Test, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var tests []Test
	visible := map[ast.Node]bool{}
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || f.Recv != nil || !testName.MatchString(f.Name.Name) || f.Name.Name == "TestMain" {
			continue
		}
		test := Test{Folder: folder, Name: f.Name.Name, Size: Short}
		for _, statement := range f.Body.List {
			if size := declaredBy(statement); size != "" {
				test.Size = size
				visible[statement] = true
				break
			}
		}
		tests = append(tests, test)
	}
	for node := range ast.Preorder(file) {
		if declaredBy(node) != "" && !visible[node] {
			return nil, fmt.Errorf("%s: declare the size once, directly in the test function; "+
				"for a smaller form of a test, use testenv.Quick", positions.Position(node.Pos()))
		}
	}
	return tests, nil
}

// declaredBy returns the size that a node of the syntax tree declares, or "".
func declaredBy(node ast.Node) Size {
	statement, ok := node.(*ast.ExprStmt)
	if !ok {
		return ""
	}
	call, ok := statement.X.(*ast.CallExpr)
	if !ok {
		return ""
	}
	switch types.ExprString(call.Fun) {
	case "testenv.Medium":
		return Medium
	case "testenv.Long":
		return Long
	}
	return ""
}
