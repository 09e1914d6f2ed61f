package s3

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/editors"
	"github.com/mini-ozone/mini-ozone/s3g/migrate/s3import"
)

func TestAcceptFileAsEditorsSaveIt(t *testing.T) {
	random := testenv.Rand(t)
	path := filepath.Join(t.TempDir(), "accepted.txt")
	read := func(content []byte) ([]string, error) {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return readAccepted(path)
	}
	want := []string{"extra object photos/é", "extra object logs/* ", "extra object logs/*"}
	for range 50 {
		content := editors.Save(random, "extra object photos/é\nextra object logs/* \n")
		if got, err := read(content); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q: got %q and the error %v, want %q", content, got, err, want)
		}
	}
	for _, content := range [][]byte{[]byte("extra object photos/\xe9"), editors.UTF16(binary.LittleEndian, "kept *")} {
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
