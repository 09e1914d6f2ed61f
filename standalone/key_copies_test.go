package standalone

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

func TestKeysSurviveZeroedSectorsOnOneDisk(t *testing.T) {
	testenv.Medium(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, settings := t.TempDir(), map[string]string{"ozone.security.enabled": "true"}
	restart := func() { must(start(t, Options{DataDir: dir, Conf: set(t, settings)}).Close()) }
	restart()
	for _, name := range []string{"sse.key.copy", "sse.key", "admin.key", "om/secret.key"} {
		path := filepath.Join(dir, name)
		want, err := os.ReadFile(path)
		must(err)
		must(os.WriteFile(path, make([]byte, len(want)), 0o600))
		restart()
		if got, err := os.ReadFile(path); !bytes.Equal(got, want) {
			t.Errorf("%s has not got its content back: %v", name, err)
		}
	}

	settings["ozone.s3g.sse.key.file"] = filepath.Join(t.TempDir(), "sse.key")
	must(os.Rename(filepath.Join(dir, "sse.key"), settings["ozone.s3g.sse.key.file"]))
	restart()
	if _, err := os.Stat(filepath.Join(dir, "sse.key.copy")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy of a key that was moved away: %v", err)
	}
}

// The old key must stay exactly where om has not shown that no secret needs it.
func TestSpareSecretKeyIsSetAside(t *testing.T) {
	const secure, lost, key = "ozone.security.enabled", "ozone.om.s3.secret.key.lost", "ozone.om.s3.secret.key"
	other := strings.Repeat("ab", 32)
	for _, c := range []struct {
		name     string
		settings map[string]string
		newFile  string // "": the file is removed
		setAside bool
	}{
		{"declared lost", map[string]string{secure: "true", lost: "name"}, "", true},
		{"declared lost, with a configured key", map[string]string{secure: "true", lost: "name", key: other}, "", true},
		{"replaced in open mode", map[string]string{secure: "false"}, other, true},
		{"rotated", map[string]string{secure: "true"}, other, false},
		{"moved to a setting", map[string]string{secure: "true", key: other}, "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "om", "secret.key")
			err := start(t, Options{DataDir: dir, Conf: set(t, map[string]string{secure: "true"})}).Close()
			old, readErr := os.ReadFile(file)
			err = errors.Join(err, readErr, os.Remove(file))
			if c.newFile != "" {
				err = errors.Join(err, os.WriteFile(file, []byte(c.newFile), 0o600))
			}
			for range 2 {
				err = errors.Join(err, start(t, Options{DataDir: dir, Conf: set(t, c.settings)}).Close())
			}
			if err != nil {
				t.Fatal(err)
			}

			for _, path := range []string{file, filepath.Join(dir, "secret.key.copy")} {
				if got, _ := os.ReadFile(path); bytes.Equal(got, old) {
					t.Errorf("%s has the old key", path)
				}
			}
			files, _ := filepath.Glob(filepath.Join(dir, "secret.key.copy.old-*"))
			saved, _ := os.ReadFile(strings.Join(files, " "))
			if got := bytes.Equal(saved, old); got != c.setAside {
				t.Errorf("the old key is set aside in %q: %t, want %t", files, got, c.setAside)
			}
		})
	}
}

func TestOverwrittenMasterKeyIsNotLost(t *testing.T) {
	dir := t.TempDir()
	var keys []string
	for _, letter := range []string{"a", "b", "c"} {
		key := "k1:" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))) + "\n"
		keys = append(keys, key)
		err := os.WriteFile(filepath.Join(dir, "sse.key"), []byte(key), 0o600)
		if err = errors.Join(err, start(t, Options{DataDir: dir}).Close()); err != nil {
			t.Fatal(err)
		}
	}
	var saved []string
	files, _ := filepath.Glob(filepath.Join(dir, "sse.key.removed-*"))
	for _, file := range files {
		content, _ := os.ReadFile(file)
		saved = append(saved, string(content))
	}
	slices.Sort(saved)
	if !slices.Equal(saved, keys[:2]) {
		t.Errorf("the saved keys are %q, want %q", saved, keys[:2])
	}
}

func TestUnreadableCopyOfAMasterKeyIsKept(t *testing.T) {
	testenv.Medium(t)
	for name, spoil := range map[string]func(path string) error{
		"wrong mode": func(path string) error { return os.Chmod(path, 0o644) },
		"read error": func(path string) error { // the server follows no link that leaves its folder
			outside := filepath.Join(t.TempDir(), "key")
			return errors.Join(os.Rename(path, outside), os.Symlink(outside, path))
		},
	} {
		dir := t.TempDir()
		file, old := filepath.Join(dir, "sse.key"), sse.NewKeyFile()
		startWith := func(keys []byte) error {
			return errors.Join(os.WriteFile(file, keys, 0o600), start(t, Options{DataDir: dir}).Close())
		}
		if err := errors.Join(startWith(old), spoil(file+".copy"), startWith(sse.NewKeyFile())); err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(file + ".removed-*")
		if saved, err := os.ReadFile(strings.Join(files, " ")); !bytes.Equal(saved, old) {
			t.Errorf("%s: the old key is not in %v: %v", name, files, err)
		}
	}
}

func TestLastCopyOfAMasterKeyStays(t *testing.T) {
	dir := t.TempDir()
	other := set(t, map[string]string{"ozone.s3g.sse.keys": "k1:" + base64.StdEncoding.EncodeToString(make([]byte, 32))})
	err := errors.Join(start(t, Options{DataDir: dir}).Close(), os.Remove(filepath.Join(dir, "sse.key")),
		start(t, Options{DataDir: dir, Conf: other}).Close())
	if _, missing := os.Stat(filepath.Join(dir, "sse.key.copy")); err != nil {
		t.Error(err)
	} else if missing != nil {
		t.Errorf("want the copy of the key to stay: %v", missing)
	}
}

func TestMasterKeyIsOverwrittenOnAllDisks(t *testing.T) {
	testenv.Medium(t)
	m := newMachine(t, 2, nil)
	do(t, http.MethodPut, m.Endpoint()+"/bucket?encryption", []byte("<ServerSideEncryptionConfiguration><Rule>"+
		"<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"+
		"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"))
	m.put()
	install := func(keys []byte) {
		m.must(os.WriteFile(m.disk(1)+"/sse.key", keys, 0o600), os.WriteFile(m.disk(2)+"/sse.key", keys, 0o600))
	}
	keys := sse.NewKeyFile()
	install(keys)
	m.must(m.Close())
	m.Cluster = start(t, m.o)
	m.follow(advice.Quotes{"encryption-keys-missing": "sse.key.removed-*"}, func() {
		saved, _ := filepath.Glob(m.disk(2) + "/sse.key.removed-*")
		old, err := os.ReadFile(strings.Join(saved, " "))
		m.must(err)
		m.restart(func() { install(append(keys, old...)) })
	})

	moved := filepath.Join(t.TempDir(), "moved")
	m.must(os.Rename(m.disk(1)+"/sse.key", moved), os.Remove(m.disk(2)+"/sse.key"))
	m.restartWith("ozone.s3g.sse.key.file", moved)
	if exists(m.disk(1) + "/sse.key.copy") {
		t.Error("disk 1 still has the key that was moved away")
	} else if exists(m.disk(2) + "/sse.key.copy") {
		t.Error("disk 2 still has the key that was moved away")
	}
}

// A key that an operator may have changed is not replaced by its spare, but the refusal must not hide the spare.
func TestRefusalNamesTheSpareKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	options := Options{DataDir: dir, Conf: set(t, map[string]string{"ozone.security.enabled": "true"})}
	file := filepath.Join(dir, "om", "secret.key")
	spare := filepath.Join(dir, "secret.key.copy")
	if err := errors.Join(start(t, options).Close(), os.WriteFile(file, []byte("abc"), 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), options); err == nil || !strings.Contains(err.Error(), "the spare "+spare) {
		t.Errorf("with a good spare: got %v, want an error that names %s", err, spare)
	}

	if err := os.WriteFile(spare, []byte("def"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), options); err == nil || strings.Contains(err.Error(), "spare") {
		t.Errorf("with a damaged spare: got %v, want an error that names no spare", err)
	}

	// No secret needs the key yet, so removing the file is the way out, and the damaged spare must not block it.
	if err := errors.Join(os.Remove(file), start(t, options).Close()); err != nil {
		t.Error(err)
	}
}
