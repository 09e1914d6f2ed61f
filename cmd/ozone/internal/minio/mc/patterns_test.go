package mc

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// words runs a command whose arguments may have spaces, and fails the test unless the error contains wantErr. For "",
// the command must succeed.
func (c client) words(in, wantErr string, args ...string) (out string) {
	c.Helper()
	var o, e bytes.Buffer
	code := Main(c.Context(), args, strings.NewReader(in), &o, &e, func(name string) string { return c.vars[name] })
	if (code != 0) != (wantErr != "") || !strings.Contains(e.String(), wantErr) {
		c.Errorf("mc %q: got the exit code %d and the error %q, want the error %q", args, code, &e, wantErr)
	}
	return o.String()
}

// write creates a file with its folders, and returns its path.
func (c client) write(dir, name, content string) string {
	c.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		c.Fatal(err)
	}
	return path
}

func TestPatternsAreTakenWhole(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/empty my/full")
	patternByName := map[string]string{
		"Smith, John/tax.pdf": "Smith, John/*", `5" disk`: `5" disk`, `"quoted"`: `"quoted"`, "main.c,v": "*,v",
		"two\nlines": "two\nlines", "logs/a\nb": "logs/*", "Doe, Jane/a": "*, Jane/*",
	}
	dir := t.TempDir()
	var exclude, ignore []string
	for name, pattern := range patternByName {
		c.write(dir, name, "the only copy")
		exclude = append(exclude, "--exclude", pattern)
		ignore = append(ignore, "--ignore", pattern)
	}
	c.write(dir, "two", "wanted")
	c.words("", "", append([]string{"mirror", dir, "my/full"}, exclude...)...)
	if got := c.must("find my/full"); got != "my/full/two\n" {
		t.Errorf("uploaded: got %q, want only two", got)
	}
	c.words("", "", append([]string{"mirror", "--remove", "my/empty", dir}, exclude...)...)
	for name := range patternByName {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Errorf("%q after --remove: got %v, want the file", name, err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "two")); err == nil {
		t.Error("two after --remove: got the file, want none")
	}
	c.write(dir, "Smith, John/other", "")
	c.words("", "", "pipe", "my/full/Smith, John/tax.pdf")
	if got := c.words("", "", append([]string{"find", "my/full"}, ignore...)...); got != "my/full/two\n" {
		t.Errorf("found: got %q, want only two", got)
	}
}

func TestListOfPatternsLosesNothing(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	dir := t.TempDir()
	kept := c.write(dir, "a.log", "the only copy")
	const advice = "is literal except for"
	c.fails("mirror --remove --exclude *.tmp,*.log my/bucket "+dir, advice)
	if _, err := os.Stat(kept); err != nil {
		t.Fatalf("after --remove: got %v, want the file", err)
	}
	c.words("", advice, "mirror", "--exclude", "*.tmp, *.log", dir, "my/bucket")
	if got := c.must("find my/bucket"); got != "" {
		t.Errorf("uploaded: got %q, want nothing", got)
	}
	c.must("mirror --exclude *.tmp?*.log " + dir + " my/bucket")
	c.fails("find --ignore *.tmp,*.log my/bucket", advice)
	c.fails("find --ignore x,my/bucket/*.log my/bucket", advice)
	c.must("find --ignore *.tmp,*.log --ignore a.* my/bucket")
	c.fails("find --name *.{tmp,log} my/bucket", `write --name "*.tmp" --name "*.log"`)
	for _, flag := range []string{"--name", "--path"} {
		c.contains("find my/bucket "+flag+" *.log "+flag+" *.tmp", "a.log")
		c.contains("find my/bucket "+flag+" *.tmp "+flag+" *.log", "a.log")
	}
	c.fails("find --path ./*.log my/bucket", `write --path "*.log"`)
	c.words("", "", "pipe", "my/bucket/Bu\u0308ro")
	c.contains("find --name Büro my/bucket", "Bu\u0308ro")
}

func TestLooseReadings(t *testing.T) {
	for name, patterns := range map[string][]string{
		"a.tmp": {
			`"*.tmp"`, "'*.tmp'", "*.{log,tmp}", "*.log *.tmp", "*.log;*.tmp", "*.tmp\r", "Thumbs.db,*.tmp",
			"*.tmp, Thumbs.db", `"*.log","*.tmp"`, "*.tmp,", "*.log\n*.tmp",
		},
		"src/cache/a": {"cache/"},
		"cache/a":     {"cache/", "./cache/*", "/cache/*", `cache\*`, `.\cache\`, "tmp/* cache/*", "{tmp,cache}/*"},
	} {
		for _, pattern := range patterns {
			if err := ambiguity("--exclude", pattern)(name); err == nil {
				t.Errorf("%q at %q: got no error, want one", pattern, name)
			}
		}
	}
	for pattern, name := range map[string]string{
		"Smith, John/*": "John/b", "*Doe, J*": "January.xls", "Report *.pdf": "a.pdf", "Smith, *.pdf": "a.pdf",
		"*,v": "a", "*/": "a/b", "* ": "a", `*\*`: "a/b", "*/My Files/*": "Files/a", "*.tmp": "a.tmp", "": "a",
		"photos/* copy.jpg": "photos/a.jpg", "{1}/*": "1/a",
	} {
		if err := ambiguity("--exclude", pattern)(name); err != nil {
			t.Errorf("%q at %q: got the error %v, want none", pattern, name, err)
		}
	}
	for pattern, name := range map[string]string{"Büro/*": "Bu\u0308ro/a", "Bu\u0308ro/*": "Büro/a"} {
		if !wildcards(pattern)(name) {
			t.Errorf("%+q matches %+q: got false, want true", pattern, name)
		}
	}
}

// matchesSlowly is the definition of a pattern.
func matchesSlowly(pattern, name []rune) bool {
	switch {
	case len(pattern) == 0:
		return len(name) == 0
	case pattern[0] == '*':
		return matchesSlowly(pattern[1:], name) || (len(name) > 0 && matchesSlowly(pattern, name[1:]))
	}
	return len(name) > 0 && (pattern[0] == '?' || pattern[0] == name[0]) && matchesSlowly(pattern[1:], name[1:])
}

func FuzzWildcards(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	pieces := []string{"*", "*", "?", "a", ",", `"`, "\n", "|", `\`, ".", "é", "\xe9", "/", "$", "("}
	for range 200 {
		var pattern, name string
		for range random.IntN(5) {
			piece := pieces[random.IntN(len(pieces))]
			pattern += piece
			if piece == "*" || random.IntN(5) == 0 {
				piece = pieces[random.IntN(len(pieces))]
			}
			name += piece
		}
		f.Add(pattern, name)
	}
	f.Fuzz(func(t *testing.T, pattern, name string) {
		if len(pattern)+len(name) > 24 {
			return // matchesSlowly takes exponential time
		}
		_ = ambiguity("--exclude", pattern)(name) // must not panic
		want := matchesSlowly([]rune(norm.NFC.String(pattern)), []rune(norm.NFC.String(name)))
		if got := wildcards(pattern, pattern)(name); got != want {
			t.Errorf("%q matches %q: got %v, want %v", pattern, name, got, want)
		}
	})
}
