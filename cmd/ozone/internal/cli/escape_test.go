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
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Errorf("Unmarshal: got error %v, want none", err)
	} else if got != name {
		t.Errorf("decoded name: got %q, want %q", got, name)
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
	out, err := exec.Command("bash", "-c", "printf %s "+quoted).Output()
	if string(out) != name {
		t.Errorf("bash reads %q as %q, want %q (error: %v)", quoted, out, name, err)
	}
	if got := OneLine(quoted); got != quoted {
		t.Errorf("OneLine: got %q, want %q", got, quoted)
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
