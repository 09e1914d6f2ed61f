package coderules

import (
	"os/exec"
	"testing"
)

// TestNoCodeDecidesByWording rejects searches for words in errors and status texts. Whoever improves such a text cannot
// know that a program depends on it.
func TestNoCodeDecidesByWording(t *testing.T) {
	const (
		inGo         = `strings\.(Contains|HasPrefix|HasSuffix)\([^,]*(Error\(\)|[mM]essage|Trouble), ("[a-zA-Z]|ozerr\.)`
		inJavaScript = `([mM]essage|[rR]eason|Trouble|Title)\??\.(includes|startsWith|endsWith)\('[a-zA-Z]`
	)
	grep := exec.CommandContext(t.Context(), "git", "grep", "-nE", "-e", inGo, "-e", inJavaScript, "--", "*.go", "*.js",
		":!*_test.go", ":!integration", ":!release", ":!internal/testenv")
	grep.Dir = "../.."
	out, err := grep.Output()
	if foundNothing := grep.ProcessState.ExitCode() == 1; !foundNothing {
		t.Errorf("decide by a code or a field instead (git grep: %v):\n%s", err, out)
	}
}
