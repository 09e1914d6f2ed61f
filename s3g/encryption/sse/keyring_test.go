package sse

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func line(id string, b byte) string {
	return id + ":" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat(string(rune(b)), KeySize))) + "\n"
}

// After a rotation, old objects can still be read.
func TestKeyIsTheSameHoweverItIsSaved(t *testing.T) {
	line := "my-key:" + strings.Repeat("k", 43) + "="
	files := testenv.AsSaved(t, line)
	files["a copied variable"] = []byte("MINIO_KMS_SECRET_KEY=" + line)
	files["a pasted line"] = []byte("\u200b" + line)
	for name, content := range files {
		if ring, err := ParseKeyring(content); err != nil || ring.String() != "[my-key]" {
			t.Errorf("%s: got the keys %v and the error %v, want my-key", name, ring, err)
		}
	}
}

func TestRotation(t *testing.T) {
	old, err := ParseKeyring([]byte("# keys\n\n" + line("k1", 'a')))
	if err != nil {
		t.Fatal(err)
	}
	key := NewDataKey()
	wrapped, id := old.Wrap(key)
	if id != "k1" {
		t.Errorf("wrapped under %q", id)
	}
	rotated, err := ParseKeyring([]byte(line("k2", 'b') + line("k1", 'a')))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := rotated.Unwrap(id, wrapped); err != nil {
		t.Errorf("after rotation: %v", err)
	} else if got != key {
		t.Errorf("after rotation: key = %v, want %v", got, key)
	}
	if _, id := rotated.Wrap(key); id != "k2" {
		t.Errorf("wrapped under %q", id)
	}
	gone, err := ParseKeyring([]byte(line("k2", 'b')))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := gone.Unwrap(id, wrapped); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("without the key: %v", err)
	}
	other, err := ParseKeyring([]byte(line("k1", 'c')))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Unwrap(id, wrapped); !errors.Is(err, ErrWrongKey) {
		t.Errorf("another key of that id: %v", err)
	}
}

func TestParseKeyring(t *testing.T) {
	for name, text := range map[string]string{
		"empty": "", "comments": "# x\n\n", "no id": ":AAAA\n", "no key": "k1\n", "short": "k1:AAAA\n",
		"no base64": "k1:" + strings.Repeat("!", 44),
		"spaces":    line("a b", 'x'), "long id": line(strings.Repeat("i", maxKeyID+1), 'x'),
	} {
		if k, err := ParseKeyring([]byte(text)); err == nil {
			t.Errorf("%s: %v", name, k)
		} else if strings.Contains(err.Error(), "!!!") {
			t.Errorf("%s: the error contains the key", name)
		}
	}
	if k, err := ParseKeyring([]byte("\r\n" + strings.TrimSpace(line(" k ", 'x')) + "\r\n")); err != nil {
		t.Error(err)
	} else if k.String() != "[k]" {
		t.Errorf("keyring = %q, want %q", k.String(), "[k]")
	}
}

// No flipped bit turns a line with a checksum into another key.
func TestDamagedKey(t *testing.T) {
	const byHand = "k1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:080b8b06\n" // see docs/guides/encryption.md
	for _, text := range [][]byte{NewKeyFile(), []byte(byHand)} {
		good, err := ParseKeyring(text)
		if err != nil {
			t.Fatal(err)
		}
		wrapped, id := good.Wrap(DataKey{7})
		for bit := range 8 * len(text) {
			damaged := slices.Clone(text)
			damaged[bit/8] ^= 1 << (bit % 8)
			if k, err := ParseKeyring(damaged); err == nil {
				if _, err := k.Unwrap(id, wrapped); err != nil {
					t.Errorf("%q is accepted: %v", damaged, err)
				}
			}
		}
	}
}

func TestKeyFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sse.key")
	if _, err := ReadKeyring(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
	if err := CreateKeyFile(path); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Error(err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("mode = %o, want 600", info.Mode().Perm())
	}
	first, err := ReadKeyring(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := CreateKeyFile(path); err != nil {
		t.Fatal(err)
	}
	wrapped, id := first.Wrap(DataKey{7})
	again, err := ReadKeyring(path)
	if err != nil {
		t.Fatal(err)
	}
	if key, err := again.Unwrap(id, wrapped); err != nil {
		t.Errorf("the file was made anew: %v", err)
	} else if key != (DataKey{7}) {
		t.Errorf("the file was made anew: key = %v, want %v", key, DataKey{7})
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadKeyring(path); err == nil {
		t.Error("ReadKeyring accepts a file that everybody may read")
	}
}

// TestCreateKeyFileTogether: if several gateways start at the same time, one creates the file.
// The others never see an incomplete file, and no temporary file remains.
func TestCreateKeyFileTogether(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keys")
	seen := make([]string, 8)
	var wg sync.WaitGroup
	for i := range seen {
		wg.Go(func() {
			if err := CreateKeyFile(path); err != nil {
				t.Error(err)
				return
			}
			k, err := ReadKeyring(path)
			if err != nil {
				t.Error(err)
				return
			}
			seen[i] = k.String()
		})
	}
	wg.Wait()
	if len(slices.Compact(seen)) != 1 {
		t.Errorf("keys %v", seen)
	}
	if entries, err := os.ReadDir(filepath.Dir(path)); err != nil {
		t.Error(err)
	} else if len(entries) != 1 {
		t.Errorf("got the files %v, want 1", entries)
	}
}

func FuzzParseKeyring(f *testing.F) {
	f.Add([]byte(line("k1", 'a')))
	f.Add([]byte("#\n:\nk:\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		k, err := ParseKeyring(text)
		if err != nil {
			return
		}
		wrapped, id := k.Wrap(DataKey{1})
		if key, err := k.Unwrap(id, wrapped); err != nil {
			t.Fatal(err)
		} else if key != (DataKey{1}) {
			t.Fatalf("key = %v, want %v", key, DataKey{1})
		}
	})
}

func TestKeysWithTheSameIDAllUnwrap(t *testing.T) {
	line := func(letter string) string { return "k:" + strings.Repeat(letter, 43) + "=\n" }
	parse := func(text string) *Keyring {
		ring, err := ParseKeyring([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return ring
	}
	first, second, both := parse(line("A")), parse(line("E")), parse(line("A")+line("E")+line("A"))
	if !both.Includes(second) {
		t.Errorf("the keyring %v does not include %v", both.Fingerprints(), second.Fingerprints())
	}
	if first.Includes(both) {
		t.Errorf("the keyring %v claims to include %v", first.Fingerprints(), both.Fingerprints())
	}
	if got := both.Fingerprints(); len(got) != 2 {
		t.Errorf("got the fingerprints %v, want two", got)
	}
	for writer, reader := range map[*Keyring]*Keyring{first: both, second: both, both: first} {
		key := NewDataKey()
		wrapped, id := writer.Wrap(key)
		if got, err := reader.Unwrap(id, wrapped); err != nil {
			t.Errorf("%v cannot read what %v has written: %v", reader.Fingerprints(), writer.Fingerprints(), err)
		} else if got != key {
			t.Errorf("%v cannot read what %v has written: key = %v, want %v", reader.Fingerprints(), writer.Fingerprints(), got, key)
		}
	}
}
