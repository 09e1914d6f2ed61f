package backend

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// fixedFiles is a bucket that must not be changed: every method that would do so panics.
type fixedFiles struct {
	storage
	content map[string][]byte
	fileErr error // for reads of anything but the key files
}

func (fixedFiles) String() string { return "bucket" }

func (f fixedFiles) get(_ context.Context, name, _ string, _, _ int64) ([]byte, error) {
	if f.fileErr != nil && !strings.HasPrefix(name, keyFile) {
		return nil, f.fileErr
	}
	if f.content[name] == nil {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(f.content[name]), nil
}

func (f fixedFiles) list(_ context.Context, prefix string) (all []version, _ error) {
	for _, name := range slices.Sorted(maps.Keys(f.content)) {
		if strings.HasPrefix(name, prefix) {
			all = append(all, version{name: name, id: "1", size: int64(len(f.content[name]))})
		}
	}
	return all, nil
}

func keyFileWith(t *testing.T, salt, replaced string) []byte {
	content, err := proto.Marshal(&backuppb.Key{Salt: []byte(salt), Replaces: [][]byte{[]byte(replaced)}})
	must(t, err)
	return content
}

func fixedBackup(t *testing.T) (*Backend, *fixedFiles) {
	key := make([]byte, keySize)
	own := keyFileWith(t, "own", "old")
	files := &fixedFiles{content: map[string][]byte{
		keyFile: own, keyCopy: own, "a/file": seal(fileCipher(key, "a/file"), []byte("x")),
	}}
	return &Backend{files: files, keys: [][]byte{key}, ownKeyContent: own}, files
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func TestOnlyLastingErrorsCountAgainstAFile(t *testing.T) {
	for _, c := range []struct {
		answer           error
		damaged, refused bool
	}{
		{nil, false, false},
		{fs.ErrNotExist, true, false},
		{minio.ErrorResponse{StatusCode: 400}, false, true},
		{minio.ErrorResponse{StatusCode: 403}, false, true},
		{minio.ErrorResponse{StatusCode: 400, Code: "RequestTimeout"}, false, false},
		{minio.ErrorResponse{StatusCode: 503}, false, false},
	} {
		be, files := fixedBackup(t)
		files.fileErr = c.answer
		_, err := be.ReadAll(t.Context(), "a/file", 1)
		got := [3]bool{err != nil, errors.Is(err, ErrDamaged), errors.Is(err, ErrRefused)}
		if want := [3]bool{c.answer != nil, c.damaged, c.refused}; got != want {
			t.Errorf("%#v: failed, damaged, refused: got %v, want %v", c.answer, got, want)
		}
	}
}

func TestKeyFilesOfANewPasswordAreNotOverwritten(t *testing.T) {
	for _, changed := range [][]string{{keyFile}, {keyCopy}, {keyFile, keyCopy}} {
		be, files := fixedBackup(t)
		must(t, be.VerifyKeyFiles(t.Context()))
		for _, name := range changed {
			files.content[name] = keyFileWith(t, "new", "own")
		}
		wantRefusal(t, be.VerifyKeyFiles(t.Context()), changed[0]+" is missing or damaged")
		_, err := be.CheckIdentityAndMendKey(t.Context(), "a/file")
		wantRefusal(t, err, "has been changed")
	}
}

func TestKeyFileReplacesOnlyOthersThatItNames(t *testing.T) {
	for _, c := range []struct {
		named, salt string
		want        bool
	}{{"old", "old", true}, {"old", "other", false}, {"own", "own", false}, {"", "", false}} {
		if replaces(parseKey(keyFileWith(t, "own", c.named)), parseKey(keyFileWith(t, c.salt, ""))) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestUnsafePasswordsAndOptionsAreRefused(t *testing.T) {
	be, _ := fixedBackup(t)
	_, err := be.ChangePassword(t.Context(), "1234567", time.Time{})
	wantRefusal(t, err, "at least 8")
	be.keys = append(be.keys, bytes.Repeat([]byte{1}, keySize))
	_, err = be.ChangePassword(t.Context(), "12345678", time.Time{})
	wantRefusal(t, err, "several backups")
	must(t, be.VerifyKeyFiles(t.Context()))

	dir := t.TempDir()
	for refusal, opts := range map[string]Options{
		"needs a password":    {Address: dir},
		"at least 8":          {Address: dir, Password: "1234567"},
		"no earlier versions": {Address: dir, Password: "12345678", Attacked: time.Now()},
	} {
		_, err := Open(t.Context(), opts, true)
		wantRefusal(t, err, refusal)
	}
	_, err = Open(t.Context(), Options{Address: dir, Password: "12345678"}, true) // so the folder is still empty
	must(t, err)
}

func TestProbeWantsEveryVersionThatWasWritten(t *testing.T) {
	for last, want := range map[version]error{
		{name: "a/file", id: "1"}: nil,
		{name: "a/file"}:          nil,
		{name: "a/file", id: "2"}: ErrSwapped,
		{name: "a/gone"}:          ErrSwapped,
	} {
		be, _ := fixedBackup(t)
		be.written.expected = []version{{name: keyFile}, last}
		for range 2 { // a check must not forget the files
			if err := be.CheckEarlierWrites(t.Context()); !errors.Is(err, want) {
				t.Errorf("%+v: got %v, want %v", last, err, want)
			}
		}
	}
}

// Somebody without the password can cut a file, or rearrange its segments.
func TestSegmentsCannotBeDroppedOrSwapped(t *testing.T) {
	aead := fileCipher(make([]byte, keySize), "a/file")
	sealed := slices.Collect(slices.Chunk(seal(aead, make([]byte, 3*Segment)), sealedSegment))
	for name, c := range map[string]struct {
		order []int
		valid bool
	}{
		"as written":      {[]int{0, 1, 2}, true},
		"without its end": {[]int{0, 1}, false},
		"swapped":         {[]int{1, 0, 2}, false},
		"empty":           {nil, false},
	} {
		var file []byte
		for _, i := range c.order {
			file = append(file, sealed[i]...)
		}
		if _, ok := unseal(aead, file, 0, plainSize(int64(len(file)))); ok != c.valid {
			t.Errorf("%s: decrypts: got %v, want %v", name, ok, c.valid)
		}
	}
}

func TestOnlyFilesThatTheBackupCouldHaveWrittenAreListed(t *testing.T) {
	for entry, listed := range map[version]bool{
		{name: "packs/2027/1"}:                            true,
		{name: "packs/2027/1", isMarkerOrUntrusted: true}: false,
		{name: "packs/2027"}:                              false,
		{name: "packs"}:                                   false,
		{name: "packs2/2027/1"}:                           false,
	} {
		if got := len(filesBelow("packs/", []version{entry})) == 1; got != listed {
			t.Errorf("%+v: listed: got %v, want %v", entry, got, listed)
		}
	}
	for name, hides := range map[string]bool{"packs": true, "packs/0": true, "packs/9": true, "packs/.DS_Store": false,
		"packs/": false, "packs/2027/1": false, "2027": false} {
		if got := isNamedLikeFolder(name, "packs/"); got != hides {
			t.Errorf("%s: may hide files: got %v, want %v", name, got, hides)
		}
	}
}

func TestKeyFilesOfAnotherBackupAreNotOverwritten(t *testing.T) {
	be, files := fixedBackup(t)
	other := keyFileWith(t, "other", "")
	files.content = map[string][]byte{keyFile: other, keyCopy: other}
	if _, err := be.CheckIdentityAndMendKey(t.Context(), "a/file"); !errors.Is(err, ErrSwapped) {
		t.Errorf("got %v, want %v", err, ErrSwapped)
	}
}
