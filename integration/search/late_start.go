package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// writeLateStartOverlay writes copies of the product's source files to dir, in which goroutines start late. It returns
// the file for the flag -overlay of the go command. The original files do not change.
func writeLateStartOverlay(dir string) (string, error) {
	names, err := exec.Command("git", "ls-files", "*.go", ":!*_test.go", ":!integration", ":!internal/testenv").Output()
	if err != nil {
		return "", fmt.Errorf("git ls-files: %w", err)
	}
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	copies := map[string]string{}
	for name := range strings.FieldsSeq(string(names)) {
		source, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		delayed, err := delayGoroutines(name, source)
		if err != nil {
			return "", err
		}
		if bytes.Equal(delayed, source) {
			continue
		}
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(path, delayed, 0o644); err != nil {
			return "", err
		}
		copies[filepath.Join(root, name)] = path
	}
	overlay := filepath.Join(dir, "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": copies}) // strings always marshal
	return overlay, os.WriteFile(overlay, text, 0o644)
}

// delayGoroutines passes the function of each new goroutine through latestart.Wrap. All lines keep their numbers.
func delayGoroutines(name string, source []byte) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	functions := goroutineFunctions(file)
	if len(functions) == 0 {
		return source, nil
	}
	sites := "lateStart_" + strings.TrimSuffix(filepath.Base(name), ".go")
	insertions := map[token.Pos]string{
		file.Name.End(): fmt.Sprintf("; import %q", module+"/internal/testenv/latestart"),
		file.FileEnd:    fmt.Sprintf("var %s [%d]latestart.Site\n", sites, len(functions)),
	}
	for i, f := range functions {
		insertions[f.Pos()] += fmt.Sprintf("latestart.Wrap(&%s[%d], ", sites, i)
		insertions[f.End()] += ")"
	}
	delayed := slices.Clone(source)
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(insertions))) {
		delayed = slices.Insert(delayed, int(at-file.FileStart), []byte(insertions[at])...)
	}
	return delayed, nil
}

// goroutineFunctions returns the functions of go statements, and the arguments of methods such as WaitGroup.Go.
func goroutineFunctions(file *ast.File) (functions []ast.Expr) {
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.GoStmt:
			functions = append(functions, n.Call.Fun)
		case *ast.CallExpr:
			if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Go" && len(n.Args) == 1 {
				functions = append(functions, n.Args[0])
			}
		}
	}
	return functions
}
