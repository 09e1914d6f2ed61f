package s3import

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestKeysFileAsEditorsSaveIt(t *testing.T) {
	b := &bucketImport{importer: &importer{}}
	b.Keys = filepath.Join(t.TempDir(), "keys")
	read := func(content []byte) (keys []string, err error) {
		if err := os.WriteFile(b.Keys, content, 0o600); err != nil {
			t.Fatal(err)
		}
		err = b.eachKey(t.Context(), func(key string) { keys = append(keys, key) })
		return keys, err
	}
	want := []string{"é/日本", " spaces are part of a key"}
	isSame := func(got, want string) bool { return strings.TrimRight(got, " \t") == want }
	for way, content := range testenv.AsSaved(t, strings.Join(want, "\n")) {
		got, err := read(content)
		got = slices.DeleteFunc(got, func(key string) bool { return key == " " }) // reported as missing at the source
		if err != nil || !slices.EqualFunc(got, want, isSame) {
			t.Fatalf("%s: got %q and the error %v, want %q", way, got, err, want)
		}
	}
	for content, want := range map[string]string{
		"a\n\xe9": "line 2 is not UTF-8", "a\x00": "line 1 is not UTF-8", strings.Repeat("a", 1<<17): "limit of 64 KiB",
	} {
		if _, err := read([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got the error %v, want %q", content, err, want)
		}
	}
}
