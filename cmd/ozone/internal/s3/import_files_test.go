package s3

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

func TestAcceptFileAsEditorsSaveIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "accepted.txt")
	read := func(content []byte) ([]string, error) {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return readAccepted(path)
	}
	want := []string{"extra object photos/é", "extra object logs/*"}
	for way, content := range testenv.AsSaved(t, strings.Join(want, "\n")) {
		if got, err := read(content); err != nil || !slices.Contains(got, want[0]) || !slices.Contains(got, want[1]) {
			t.Fatalf("%s: got %q and the error %v, want %q among them", way, got, err, want)
		}
	}
	const endsWithSpace = "extra object photos/a "
	if got, _ := read([]byte(endsWithSpace)); !slices.Contains(got, endsWithSpace) {
		t.Errorf("got %q, want %q among them", got, endsWithSpace)
	}
	for _, content := range [][]byte{[]byte("extra object photos/\xe9"), []byte("k\x00")} {
		if _, err := read(content); err == nil || !strings.Contains(err.Error(), "not UTF-8") {
			t.Errorf("%q: got the error %v, want one about the encoding", content, err)
		}
	}
}

func TestImportRefusesHugeFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "EXPORT.ZIP")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 8*s3import.MaxFile)); err != nil {
		t.Fatal(err)
	}
	_, ofExport := exportedFile(path)
	_, ofAccepted := readAccepted(path)
	for _, err := range []error{ofExport, ofAccepted} {
		if want := "limit of 64 MiB"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}
