// Command lint combines go vet, staticcheck, errcheck and bodyclose in one program: `make lint` reads all
// packages and their dependencies only once. Its flags are those of staticcheck. It is a
// module of its own, so that nothing else depends on these tools.
package main

import (
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/suite/vet"
	"honnef.co/go/tools/lintcmd"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

func main() {
	cmd := lintcmd.NewCommand("lint")
	cmd.ParseFlags(os.Args[1:])
	cmd.AddAnalyzers(simple.Analyzers...)
	cmd.AddAnalyzers(staticcheck.Analyzers...)
	cmd.AddAnalyzers(stylecheck.Analyzers...)
	cmd.AddAnalyzers(unused.Analyzer)
	for _, a := range vet.Suite {
		if a.Name == "buildtag" || a.Name == "directive" {
			a.Run = withIgnoredFiles(a.Run)
		}
		cmd.AddBareAnalyzers(a)
	}
	cmd.AddBareAnalyzers(productAnalyzers()...)
	cmd.Run()
}

// withIgnoredFiles lets a check of comments see the files for other systems too, as go vet does.
func withIgnoredFiles(run func(*analysis.Pass) (any, error)) func(*analysis.Pass) (any, error) {
	return func(p *analysis.Pass) (any, error) {
		pass := *p
		pass.ReadFile = os.ReadFile
		var names []string
		for _, f := range p.Files {
			names = append(names, p.Fset.File(f.FileStart).Name())
		}
		if len(names) > 0 {
			all, err := filepath.Glob(filepath.Join(filepath.Dir(names[0]), "*.go"))
			if err != nil {
				return nil, err
			}
			pass.IgnoredFiles = slices.DeleteFunc(all, func(name string) bool { return slices.Contains(names, name) })
		}
		return run(&pass)
	}
}
