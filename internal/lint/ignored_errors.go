package main

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"

	"github.com/kisielk/errcheck/errcheck"
	"github.com/timakin/bodyclose/passes/bodyclose"
	"golang.org/x/tools/go/analysis"
)

// productAnalyzers returns errcheck and bodyclose. They leave out the tests, whose helpers return closed responses and
// whose assertions notice a failed step. To ignore an error on purpose, assign the error to _ and say why.
func productAnalyzers() []*analysis.Analyzer {
	// A message to a terminal cannot report its own failure, and a bufio.Writer keeps its first error for Flush.
	errcheck.DefaultExcludedSymbols = append(errcheck.DefaultExcludedSymbols,
		"fmt.Fprint", "fmt.Fprintf", "fmt.Fprintln", "(*bufio.Writer).Write", "(*bufio.Writer).WriteByte")
	all := []*analysis.Analyzer{errcheck.Analyzer, bodyclose.Analyzer}
	for _, a := range all {
		run := a.Run
		a.Run = func(p *analysis.Pass) (any, error) {
			filtered := *p
			filtered.Report = func(d analysis.Diagnostic) {
				if !isTestCode(p, d.Pos) && !isDeferredClose(p, d.Pos) {
					p.Report(d)
				}
			}
			return run(&filtered)
		}
	}
	return all
}

func isTestCode(p *analysis.Pass, pos token.Pos) bool {
	folders := strings.Split(p.Pkg.Path(), "/")
	servesTests := slices.Contains(folders, "integration") || slices.Contains(folders, "testenv")
	return servesTests || strings.HasSuffix(p.Fset.Position(pos).Filename, "_test.go")
}

// isDeferredClose reports whether pos is the call in "defer x.Close()". Such a call only frees a resource: what must be
// durable is synced before, and that error is checked.
func isDeferredClose(p *analysis.Pass, pos token.Pos) bool {
	for _, file := range p.Files {
		for node := range ast.Preorder(file) {
			if deferred, ok := node.(*ast.DeferStmt); ok && deferred.Call.Lparen == pos {
				method, ok := deferred.Call.Fun.(*ast.SelectorExpr)
				return ok && method.Sel.Name == "Close"
			}
		}
	}
	return false
}
