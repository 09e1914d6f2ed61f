package coderules

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// listed is a package as `go list -json` describes it.
type listed struct {
	Dir, ImportPath, ForTest string
	GoFiles                  []string
	ImportMap                map[string]string
}

// TestDarwin type-checks all programs and tests for macOS from their source. `go vet` for
// macOS finds the same errors, but compiles the standard library and every dependency first,
// which takes minutes.
func TestDarwin(t *testing.T) {
	testenv.Medium(t)
	cmd := exec.CommandContext(t.Context(), "go", "list", "-test", "-deps",
		"-json=Dir,ImportPath,ForTest,GoFiles,ImportMap", module+"...")
	cmd.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	checked := checker{t: t, files: token.NewFileSet(), packages: map[string]*types.Package{"unsafe": types.Unsafe}}
	for list := json.NewDecoder(out); ; { // dependencies come first
		var p listed
		err := list.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if p.ImportPath != "unsafe" && !strings.HasSuffix(p.ImportPath, ".test") { // its main package is generated
			checked.add(p)
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if len(checked.packages) < 100 {
		t.Errorf("only %d packages were checked", len(checked.packages))
	}
}

// checker has the packages that were type-checked, by import path.
type checker struct {
	t        *testing.T
	files    *token.FileSet
	packages map[string]*types.Package
}

// add checks a package. Of packages outside of this module, it checks only the declarations.
func (c *checker) add(p listed) {
	ours := strings.HasPrefix(p.ImportPath, module)
	var files []*ast.File
	for _, name := range p.GoFiles {
		if !filepath.IsAbs(name) {
			name = filepath.Join(p.Dir, name)
		}
		file, err := parser.ParseFile(c.files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			c.t.Error(err)
			return
		}
		files = append(files, file)
	}
	conf := types.Config{
		IgnoreFuncBodies: !ours,
		Sizes:            types.SizesFor("gc", "arm64"),
		Importer: importer(func(path string) *types.Package {
			if mapped, ok := p.ImportMap[path]; ok {
				path = mapped
			}
			return c.packages[path]
		}),
		Error: func(err error) {
			if ours {
				c.t.Errorf("for macOS: %v", err)
			}
		},
	}
	c.packages[p.ImportPath], _ = conf.Check(p.ImportPath, c.files, files, nil) // errors were reported
}

type importer func(path string) *types.Package

func (f importer) Import(path string) (*types.Package, error) {
	if p := f(path); p != nil {
		return p, nil
	}
	return nil, errors.New("no package " + path)
}
