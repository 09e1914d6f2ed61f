package s3import

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/editors"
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
	random := testenv.Rand(t)
	want := []string{"é/日本", " spaces are part of a key "}
	for range 50 {
		content := editors.Save(random, strings.Join(want, "\n"))
		if got, err := read(content); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q: got %q and the error %v, want %q", content, got, err, want)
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
