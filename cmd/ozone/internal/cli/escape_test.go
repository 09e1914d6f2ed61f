package cli

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
)

const evilName = "a\x1b[2Jb\u009b5mc\x7fd\u202ee\xff.txt"

func TestControlCharactersAreEscaped(t *testing.T) {
	if got, want := escapeControls(evilName), `a\x1b[2Jb\u009b5mc\x7fd\u202ee\xff.txt`; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// JSON escapes control characters without changing the value.
func TestJSONHasNoControlCharacters(t *testing.T) {
	name := strings.TrimSuffix(evilName, "\xff.txt")
	var out bytes.Buffer
	if err := PrintJSON(&out, name); err != nil {
		t.Fatal(err)
	}
	if text := strings.TrimSpace(out.String()); text != escapeControls(text) {
		t.Errorf("%q", text)
	}
	var got string
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got != name {
		t.Errorf("%q, %v", got, err)
	}
}

func TestNamesStayOnTheirLine(t *testing.T) {
	const name = "it's\\n\nanother line\r"
	if got, want := OneLine(name), `it's\n\nanother line\x0d`; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not in the PATH")
	}
	quoted := ShellQuote(name)
	if out, err := exec.Command("bash", "-c", "printf %s "+quoted).Output(); string(out) != name || OneLine(quoted) != quoted {
		t.Errorf("bash reads %q as %q, %v", quoted, out, err)
	}
}

func TestQuotedNamesDoNotDependOnTheLocale(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not in the PATH")
	}
	const name = "f\u00fcr\u202e/"
	shell := exec.Command("bash", "-c", "printf %s "+ShellQuote(name))
	shell.Env = []string{"LC_ALL=C"}
	if got, err := shell.Output(); string(got) != name {
		t.Errorf("bash reads %q, %v; want %q", got, err, name)
	}
}
