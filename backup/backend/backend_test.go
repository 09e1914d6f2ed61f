package backend

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryChangeIsNoticed(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	p, err := Open(t.Context(), Options{Address: dir, Password: "long enough"}, true)
	must(t, err)
	for _, size := range []int{0, 1, Segment - 1, Segment, Segment + 1, 3*Segment + 7} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		for _, name := range []string{"a/file", "a/other"} {
			must(t, p.Write(t.Context(), name, append(Buffer(size), data...), time.Time{}))
		}
		sizes, err := p.List(t.Context(), "a/")
		must(t, err)
		got, err := p.ReadAll(t.Context(), "a/file", sizes["a/file"][0])
		if err != nil {
			t.Fatalf("file of %v bytes: got error %v, want none", size, err)
		}
		if !bytes.Equal(got, data) {
			t.Fatalf("file of %v bytes: got %d bytes that differ from the %d wanted", size, len(got), len(data))
		}
		last := int64(max(size-1, 0) / Segment)
		if got, err = p.Read(t.Context(), "a/file", int64(size), last); err != nil {
			t.Errorf("the last segment of %v bytes: got error %v, want none", size, err)
		} else if !bytes.Equal(got, data[last*Segment:]) {
			t.Errorf("the last segment of %v bytes: got %d bytes that differ from the %d wanted",
				size, len(got), len(data[last*Segment:]))
		}
		path := filepath.Join(dir, "a", "file")
		stored, _ := os.ReadFile(path)
		other, _ := os.ReadFile(filepath.Join(dir, "a", "other"))
		flipped := slices.Clone(stored)
		flipped[len(flipped)/2] ^= 1
		changes := map[string][]byte{"flipped": flipped, "replaced": other, "emptied": nil, "cut": stored[:len(stored)-1]}
		if n := sealedSegment; len(stored) > 2*n {
			changes["cut at a segment"] = stored[:2*n]
			changes["reordered"] = slices.Concat(stored[n:2*n], stored[:n], stored[2*n:])
		}
		for how, content := range changes {
			must(t, os.WriteFile(path, content, 0o600))
			sizes, _ := p.List(t.Context(), "a/")
			if _, err := p.ReadAll(t.Context(), "a/file", sizes["a/file"][0]); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d bytes, %s: %v", size, how, err)
			}
		}
		if size > 100 && bytes.Contains(stored, data[:32]) {
			t.Errorf("%d bytes are stored as they are", size)
		}
	}
}

// A disk that is not mounted leaves an empty folder. It gets no files, and nothing in it counts as damaged.
func TestUnmountedFolder(t *testing.T) {
	testenv.Medium(t)
	dir := filepath.Join(t.TempDir(), "usb")
	o := Options{Address: dir, Password: "long enough"}
	p, err := Open(t.Context(), o, true)
	must(t, err)
	must(t, p.Write(t.Context(), "a/file", []byte("x"), time.Time{}))
	must(t, errors.Join(os.Rename(dir, dir+".away"), os.Mkdir(dir, 0o700)))
	_, opened := Open(t.Context(), o, false)
	_, read := p.ReadAll(t.Context(), "a/file", 1)
	_, listed := p.List(t.Context(), "a/")
	for _, err := range []error{opened, read, listed, p.Write(t.Context(), "a/new", []byte("x"), time.Time{})} {
		if err == nil {
			t.Fatal("an operation on an unmounted disk succeeded, want an error")
		}
		if errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want an error other than ErrDamaged", err)
		}
		if want := "is its disk mounted?"; !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v were written", left)
	}
	must(t, errors.Join(os.Remove(dir+".away/key"), os.Remove(dir+".away/key.copy")))
	if _, err := Open(t.Context(), Options{Address: dir + ".away", Password: o.Password}, true); err == nil {
		t.Error("a backup that has lost its key got a new one")
	}
}

func TestKeyFiles(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	o := Options{Address: dir + "/usb", Password: "long enough"}
	p, err := Open(t.Context(), o, true)
	must(t, err)
	must(t, p.Write(t.Context(), "a/file", []byte("x"), time.Time{}))
	must(t, p.CheckEarlierWrites(t.Context()))
	for _, damaged := range [][]string{nil, {"key"}, {"key.copy"}, {"key", "key.copy"}} {
		for _, name := range damaged {
			must(t, os.WriteFile(dir+"/usb/"+name, []byte("rot"), 0o600))
		}
		if _, err := Open(t.Context(), o, true); (err == nil) != (len(damaged) < 2) {
			t.Errorf("without %v: %v", damaged, err)
		}
		if mended, err := p.CheckIdentityAndMendKey(t.Context(), "a/file"); err != nil {
			t.Errorf("without %v: got error %v, want none", damaged, err)
		} else if !slices.Equal(mended, damaged) {
			t.Errorf("without %v: mended files: got %v, want %v", damaged, mended, damaged)
		}
	}
	must(t, os.Rename(dir+"/usb/a", dir+"/a")) // as on an older copy of the disk
	if _, err := p.CheckIdentityAndMendKey(t.Context(), "a/file"); !errors.Is(err, ErrSwapped) {
		t.Errorf("on a copy of the disk: %v", err)
	}
	must(t, os.Rename(dir+"/usb", dir+"/first"))
	_, err = Open(t.Context(), o, true) // another disk takes its place
	must(t, err)
	_, mend := p.CheckIdentityAndMendKey(t.Context(), "a/file")
	_, list := p.List(t.Context(), "a/")
	for _, err := range []error{mend, list, p.Write(t.Context(), "a/new", []byte("x"), time.Time{})} {
		if !errors.Is(err, ErrSwapped) {
			t.Errorf("on another disk: %v", err)
		}
	}
}

func TestAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"https://id:se/cr@et+@s3.example.com/bucket/a/b/": "https://s3.example.com/bucket/a/b",
		"http://localhost:9000/bucket":                    "http://localhost:9000/bucket",
		"https://id:secret@s3.example.com":                "",
		"id:secret@s3.example.com/bucket":                 "",
		"s3://id:secret@bucket/prefix":                    "",
	} {
		b, err := openStorage(Options{Address: address})
		switch {
		case (want == "") != (err != nil):
			t.Errorf("%s: got the error %v, want an error: %t", address, err, want == "")
		case err == nil && b.String() != want:
			t.Errorf("%s is shown as %s, want %s", address, b, want)
		case err != nil && strings.Contains(err.Error(), "secret"):
			t.Errorf("%s: got %q, want an error without the secret", address, err)
		}
	}
}

// A named pipe without a writer hangs like a disk.
func TestHangingFolder(t *testing.T) {
	dir := t.TempDir()
	must(t, syscall.Mkfifo(dir+"/key", 0o600))
	ctx, interrupt := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer interrupt()
	if _, err := Open(ctx, Options{Address: dir, Password: "long enough"}, false); !errors.Is(err, ctx.Err()) {
		t.Errorf("got %v", err)
	}
	pipe, err := os.OpenFile(dir+"/key", os.O_RDWR, 0) // ends the call that was left behind
	must(t, err)
	must(t, pipe.Close())
}

// A store that is told to back up to a backup in format 1 must not begin its own there.
func TestOlderBackupIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	const key = "\x08\x01\x12\x04salt\x1a\x06sealed" // format 1
	must(t, os.WriteFile(filepath.Join(dir, keyFile), []byte(key), 0o600))
	_, err := Open(t.Context(), Options{Address: dir, Password: "long enough"}, true)
	files, _ := os.ReadDir(dir)
	if !errors.Is(err, dataformat.ErrOlder) {
		t.Errorf("got %v, want %v", err, dataformat.ErrOlder)
	}
	if len(files) != 1 {
		t.Errorf("the folder has %v, want only the key file", files)
	}
	if content, _ := os.ReadFile(filepath.Join(dir, keyFile)); string(content) != key {
		t.Errorf("the key file has %q, want %q", content, key)
	}
}
