package usertext_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

func save(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSecretsAreTheSameHoweverTheyAreSaved(t *testing.T) {
	for _, secret := range []string{"$ECRET123", "$UPER_secret1", `"a"b"`, "\U0001F469\u200d\U0001F4BB pass", `two words "é" 日本 😀 $x ${y} %25 #\`} {
		for name, content := range testenv.AsSaved(t, secret) {
			if got, err := usertext.ReadSecretFile(save(t, content)); got != secret {
				t.Errorf("a file in %s: got %q and the error %v, want %q", name, got, err, secret)
			}
			if got, err := usertext.ReadNewSecret(bytes.NewReader(content), io.Discard, "secret"); got != secret {
				t.Errorf("a pipe in %s: got %q and the error %v, want %q", name, got, err, secret)
			}
		}
		want := []string{"alice", secret}
		for name, content := range testenv.AsSaved(t, "alice\n"+secret) {
			got, err := usertext.ReadSecrets(bytes.NewReader(content), io.Discard, "user", "secret")
			if !slices.Equal(got, want) {
				t.Errorf("two lines in %s: got %q and the error %v, want %q", name, got, err, want)
			}
		}
		// "$(cat FILE)" removes only the line feed.
		if got, err := usertext.Secret("\uFEFF " + secret + "\u00a0\u200b\r"); got != secret {
			t.Errorf("a variable: got %q and the error %v, want %q", got, err, secret)
		}
	}
}

func TestSecretsThatWouldNotWorkElsewhereAreRefused(t *testing.T) {
	for content, cause := range map[string]string{
		"h\x00o\x00r\x00s\x00e\x00":      "not UTF-8",
		"horse\xe9":                      "not UTF-8",
		"horse\tbattery":                 "control character",
		"horse\x1b[D":                    "control character",
		"horse\rbattery":                 "more than one line",
		"$MY_PASSWORD":                   "${...}",
		"$(cat horse)":                   "${...}",
		`"horse"`:                        "in quotes",
		"horse\u200bbattery":             "control character",
		"${horse}":                       "${...}",
		"a${env.horse}b":                 "${...}",
		strings.Repeat("horse", 100_000): "limit of 64 KiB",
	} {
		_, ofFile := usertext.ReadSecretFile(save(t, []byte(content)))
		_, ofPipe := usertext.ReadNewSecret(strings.NewReader(content), io.Discard, "secret")
		for _, err := range []error{ofFile, ofPipe} {
			if text := fmt.Sprint(err); !strings.Contains(text, cause) || strings.Contains(text, "horse") {
				t.Errorf("%.20q: got the error %v, want one with %q and without the secret", content, err, cause)
			}
		}
	}
	if got, err := usertext.ReadNewSecret(strings.NewReader("# a comment\nhorse\n"), io.Discard, "secret"); err == nil {
		t.Errorf("two lines: got %q, want an error", got)
	}
	_, err := usertext.ReadSecrets(strings.NewReader("alice\n"), io.Discard, "user", "secret")
	if want := "the secret in line 2"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("one line of two: got the error %v, want one with %q", err, want)
	}
}

func TestXMLObeysItsDeclaration(t *testing.T) {
	declare := func(encoding string) string { return `<?xml version="1.0" encoding='` + encoding + `'?>` + "\n" }
	files := map[string][]byte{
		"Latin-1":              []byte(declare("ISO-8859-1") + "<a>caf\xe9</a>"),
		"Windows":              []byte(declare("windows-1252") + "<a>caf\xe9</a>"),
		"a string of .NET":     []byte(declare("utf-16") + "<a>café</a>"),
		"a comment in Latin-1": []byte("<!-- M\xfcller --><a>café</a>"),
		"an editor's ASCII":    []byte(declare("US-ASCII") + "<a>café</a>"),
		"UTF-8 and no dash":    []byte(declare("utf8") + "<a>café</a>"),
	}
	for _, declaration := range []string{"", declare("UTF-8"), declare("UTF-16")} {
		for name, content := range testenv.AsSaved(t, declaration+"<a>café</a>") {
			files[declaration+name] = content
		}
	}
	files["Latin-1 that Notepad has saved as UTF-8"] = []byte("\uFEFF" + declare("ISO-8859-1") + "<a>café</a>")
	for name, content := range files {
		var got string
		text, err := usertext.ReadXML(save(t, content), 1000)
		if err == nil {
			err = xml.Unmarshal(text, &got)
		}
		if got != "café" {
			t.Errorf("%s: got %q and the error %v, want café", name, got, err)
		}
	}
	_, err := usertext.ReadXML(save(t, []byte(declare("klingon")+"<a/>")), 1000)
	if !strings.Contains(fmt.Sprint(err), `"klingon"`) {
		t.Errorf("got the error %v, want one that names the encoding", err)
	}
}

func TestLimitCountsTheTextAndALargeFileIsNotLoaded(t *testing.T) {
	for name, content := range testenv.AsSaved(t, strings.Repeat("x", 1000)) {
		if _, err := usertext.ReadFile(save(t, content), 1024); err != nil {
			t.Errorf("%s: got the error %v, want none", name, err)
		}
	}
	huge := save(t, nil)
	if err := os.Truncate(huge, 400<<20); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, hugeErr := usertext.ReadBytes(huge, 16<<20)
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; taken > 1<<20 {
		t.Errorf("the refusal has taken %d bytes, want less than 1 MiB", taken)
	}
	_, endlessErr := usertext.ReadFile("/dev/zero", 1024)
	_, oneMoreErr := usertext.ReadFile(save(t, bytes.Repeat([]byte("x"), 1025)), 1024)
	for _, err := range []error{hugeErr, endlessErr, oneMoreErr} {
		if !strings.Contains(fmt.Sprint(err), "larger than the limit of 1") {
			t.Errorf("got the error %v, want one that names the limit", err)
		}
	}
}

func TestOtherEncodingsAreRefusedExceptInComments(t *testing.T) {
	for _, content := range []string{"B\xfcro/*", "{\x00}\x00"} {
		path := save(t, []byte(content))
		_, textErr := usertext.ReadFile(path, 100)
		_, xmlErr := usertext.ReadXML(path, 100)
		if !errors.Is(textErr, usertext.ErrEncoding) || !errors.Is(xmlErr, usertext.ErrEncoding) {
			t.Errorf("%q: got the errors %v and %v, want %v", content, textErr, xmlErr, usertext.ErrEncoding)
		}
		if got, err := usertext.ReadCommented(path, 100); string(got) != content {
			t.Errorf("%q: got %q and the error %v, want it unchanged", content, got, err)
		}
	}
}

func TestBooleans(t *testing.T) {
	for want, words := range map[bool]string{true: "true on yes 1 enabled t", false: "false off no 0 disabled f"} {
		for word := range strings.FieldsSeq(words) {
			for _, text := range []string{word, strings.ToUpper(word), `"` + word + `"`, "'" + word + "'\r", " " + word} {
				if got, err := usertext.ParseBool(text); got != want || err != nil {
					t.Errorf("%q: got %v and the error %v, want %v", text, got, err, want)
				}
			}
		}
	}
	for _, text := range []string{"", "of", "nope", "2", "-1", "off # for now", "on,off", "null"} {
		if got, err := usertext.ParseBool(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}

// An accepted secret is the same after it was saved in a file, or piped to another command.
func FuzzSecret(f *testing.F) {
	for _, text := range []string{"horse", " a b\r\n", "\uFEFF\uFEFFa", "\xff\xfea\x00", "${a}b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		secret, err := usertext.Secret(text)
		if err != nil || secret == "" || len(secret) > 1000 {
			return
		}
		if again, err := usertext.ReadNewSecret(strings.NewReader(secret+"\n"), io.Discard, "secret"); again != secret {
			t.Errorf("%q became %q, with the error %v", secret, again, err)
		}
	})
}
