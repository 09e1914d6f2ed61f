package keyfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestLoadOrCreate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dir", "x.key")
	if _, err := Load(path); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var keys [][]byte
	made := 0
	for range 8 { // like several programs that start at the same time
		wg.Go(func() {
			key, created, err := LoadOrCreate(path)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				t.Errorf("LoadOrCreate: got %v, want no error", err)
			} else if len(key) != Size {
				t.Errorf("the key's length: got %v, want %v", len(key), Size)
			}
			if created {
				made++
			}
			keys = append(keys, key)
		})
	}
	wg.Wait()
	for _, key := range keys {
		if !bytes.Equal(key, keys[0]) {
			t.Errorf("concurrent callers got the keys %x and %x, want the same", key, keys[0])
		}
	}
	if made != 1 {
		t.Errorf("the key was made %d times, want once", made)
	}
	if bytes.Equal(keys[0], make([]byte, Size)) {
		t.Errorf("the key is %x, want random bytes", keys[0])
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Errorf("Stat: got %v, want no error", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("got the mode %#o, want 0600", info.Mode().Perm())
	}
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil {
		t.Errorf("ReadDir: got %v, want no error", err)
	} else if len(left) != 1 {
		t.Errorf("got the files %v, want one", left)
	}
}

// A key that every user of the machine can read is refused. The group may read it, as in Kubernetes.
func TestKeyForEveryUser(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.key")
	if _, _, err := LoadOrCreate(path); err != nil {
		t.Fatal(err)
	}
	for mode, ok := range map[fs.FileMode]bool{0o400: true, 0o440: true, 0o660: true, 0o644: false, 0o602: false} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); (err == nil) != ok {
			t.Errorf("mode %04o: %v", mode, err)
		}
	}
}

// If a file does not contain a key, the error does not quote its content, and the file is not replaced.
func TestParse(t *testing.T) {
	good := strings.Repeat("0f", Size)
	for text, ok := range map[string]bool{good: true, good + "\n": true, strings.ToUpper(good): true, "": false, good[2:]: false, "secret": false, good + "00": false} {
		if _, err := Parse(text); (err == nil) != ok {
			t.Errorf("%q: got the error %v, want accepted = %t", text, err, ok)
		} else if err != nil && text != "" && strings.Contains(err.Error(), text) {
			t.Errorf("%q: got %v, want an error that does not quote the text", text, err)
		}
	}
	path := filepath.Join(t.TempDir(), "x.key")
	if err := os.WriteFile(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, created, err := LoadOrCreate(path)
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error that names %s", err, path)
	}
	if created {
		t.Error("LoadOrCreate has replaced an invalid key file")
	}
}
