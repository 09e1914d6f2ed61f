package coderules

import (
	"go/ast"
	"go/build"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
)

const serverPackage = "cmd/ozone/internal/server"

var (
	readsEnvironment = regexp.MustCompile(`\b(Getenv|LookupEnv|Environ|Variable)\(|\bEnv: `)
	capitalWord      = regexp.MustCompile(`\b[A-Z][A-Z0-9_]{2,}\b`)
	abbreviation     = strings.NewReplacer("…_", " ", "_<", " ")
)

// notForUsers are a variable that only test programs obey, and a placeholder in a message.
var notForUsers = []string{passwordkey.CheapInTests, "CONTAINER"}

// TestEveryVariableOfTheServerIsDocumented requires that users can look up each environment variable that "ozone
// server" reads. Otherwise a variable of their own application can change the server, and they cannot find out why.
// The rule does not see what libraries read.
func TestEveryVariableOfTheServerIsDocumented(t *testing.T) {
	documented := documentedVariables(t)
	checked := 0
	for _, pkg := range append(listImports(t)[serverPackage].all, serverPackage) {
		for _, file := range filesThatReadVariables(t, pkg) {
			for _, name := range variableNames(parse(t, file, nil)) {
				checked++
				if !isDocumented(name, documented) && !slices.Contains(notForUsers, name) {
					t.Errorf("%s: describe the variable %s in docs/guides/minio.md or docs/reference/configuration.md",
						file, name)
				}
			}
		}
	}
	if checked < 100 {
		t.Errorf("only %d names were found", checked)
	}
}

func TestUndocumentedVariablesAreFound(t *testing.T) {
	documented := documentedVariables(t)
	for expression, want := range map[string]int{
		`e.get("MINIO_DEFAULT_BUCKETS")`:              0,
		`e.get("MINIO_DEFAULT_BUCKETS", "S3_BUCKET")`: 1,
		`e.get("MINIO_DEFAULT")`:                      1,
		`os.Getenv("REGION")`:                         1,
		`e.get("MINIO_NOTIFY_" + kind + "_TOPIC")`:    0,
		`e.get("MINIO_NOTIFY_" + kind + "_COLOUR")`:   1,
		`e.get("MINIO_LAMBDA_" + name)`:               1,
	} {
		names := variableNames(parse(t, "environment.go", "package server\nvar _ = "+expression))
		got := slices.DeleteFunc(names, func(name string) bool { return isDocumented(name, documented) })
		if len(got) != want {
			t.Errorf("%s: undocumented are %q, want %d names", expression, got, want)
		}
	}
}

// filesThatReadVariables returns the files of a package that use the environment. In the server's own package, where
// names pass through tables and helpers, these are all files.
func filesThatReadVariables(t *testing.T, pkg string) (files []string) {
	folder, err := build.ImportDir(filepath.Join("../..", pkg), 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range folder.GoFiles {
		file := filepath.Join(folder.Dir, name)
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if pkg == serverPackage || readsEnvironment.Match(source) {
			files = append(files, file)
		}
	}
	return files
}

// variableNames returns the strings in a file that look like the name of a variable, or like a part of one.
func variableNames(file *ast.File) (names []string) {
	for node := range ast.Preorder(file) {
		if literal, ok := node.(*ast.BasicLit); ok {
			text, _ := stringLiteral(literal)
			text = strings.TrimPrefix(text, "_")
			if text != "" && capitalWord.FindString(text) == text {
				names = append(names, text)
			}
		}
	}
	return names
}

// documentedVariables returns the words in capitals on the pages that list variables. `…_TOPIC_<name>` gives TOPIC.
func documentedVariables(t *testing.T) []string {
	page := func(name string) string { return prose(t, filepath.Join("../../docs", name)) }
	_, ofMinIO, _ := strings.Cut(page("guides/minio.md"), "\n## Environment variables\n")
	ofMinIO, _, _ = strings.Cut(ofMinIO, "\n## ")
	text := ofMinIO + page("guides/single-sign-on.md") + page("reference/configuration.md")
	return capitalWord.FindAllString(abbreviation.Replace(text), -1)
}

// isDocumented reports whether name is one of the words or, if it ends with an underscore, the start of one.
func isDocumented(name string, words []string) bool {
	if strings.HasSuffix(name, "_") {
		return slices.ContainsFunc(words, func(word string) bool { return strings.HasPrefix(word, name) })
	}
	return slices.Contains(words, name)
}
