package ombackup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// writeChain writes a base of the first index, and changes up to each further one. A stream is the index in text. The
// entries are an hour apart.
func writeChain(t *testing.T, dir string, indexes ...uint64) (files []string) {
	t.Helper()
	h := Header{Cluster: "c", Term: 1}
	for _, index := range indexes {
		h.After, h.Index, h.Time = h.Index, index, time.Unix(int64(index)*3600, 0)
		part, err := ChangesPart(h, fmt.Append(nil, index, " "))
		path := filepath.Join(dir, fileName(h))
		if err := errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(path, part.Data, 0o600)); err != nil {
			t.Fatal(err)
		}
		files = append(files, path)
		dir = files[0] + changesSuffix
	}
	return files
}

// wantRestored checks the stream that a restore from path would read, and how many files it would warn about.
func wantRestored(t *testing.T, path, want string, warnings int) {
	t.Helper()
	found, _, skipped, err := Find(path)
	if err != nil {
		t.Fatal(err)
	}
	_, stream, err := Open(found)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(stream)
	if err := errors.Join(err, stream.Close()); err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("restored %q, want %q", got, want)
	}
	if len(skipped) != warnings {
		t.Errorf("skipped %v, want %d warnings", skipped, warnings)
	}
}

// TestRestoreReachesAsFarAsPossible: of a directory, the chain that is intact for longest counts. A file stands for
// the state at its end.
func TestRestoreReachesAsFarAsPossible(t *testing.T) {
	dir := t.TempDir()
	older := writeChain(t, dir, 5, 9, 10, 30)
	writeChain(t, dir, 20)
	wantRestored(t, dir, "5 9 10 30 ", 0)
	newer := writeChain(t, dir, 20, 25, 40, 100)
	wantRestored(t, dir, "20 25 40 100 ", 0)
	wantRestored(t, older[0], "5 ", 1)
	wantRestored(t, older[2], "5 9 10 ", 0)

	if err := os.Truncate(newer[2], 100); err != nil {
		t.Fatal(err)
	}
	wantRestored(t, dir, "5 9 10 30 ", 1)
	if err := os.Remove(older[1]); err != nil {
		t.Fatal(err)
	}
	wantRestored(t, dir, "20 25 ", 2)
	for _, path := range []string{older[2], newer[3], filepath.Dir(newer[3])} {
		if _, _, _, err := Find(path); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestDamageInAChainIsFound(t *testing.T) {
	for damaged := range 2 {
		dir := t.TempDir()
		files := writeChain(t, dir, 1, 2, 3)
		c, err := Newest(dir)
		if err := errors.Join(err, c.Verify(), os.Truncate(files[damaged], 100)); err != nil {
			t.Fatal(err)
		}
		if err := c.Verify(); !errors.Is(err, ErrDamaged) {
			t.Errorf("file %d is damaged: %v", damaged, err)
		}
	}
}

// TestNewBaseIsDue: when there is none that can be continued, and when the changes are large or old.
func TestNewBaseIsDue(t *testing.T) {
	dir := t.TempDir()
	if _, err := Newest(dir); !errors.Is(err, ErrNeedsBase) {
		t.Errorf("without a base: %v", err)
	}
	long := func(baseBytes int64, atLeast time.Duration, indexes ...uint64) bool {
		err := os.Truncate(writeChain(t, dir, indexes...)[0], baseBytes)
		c, newest := Newest(dir)
		if err := errors.Join(err, newest); err != nil {
			t.Fatal(err)
		}
		if want := indexes[len(indexes)-1]; c.Last.Index != want {
			t.Fatalf("the chain ends at entry %d, want %d", c.Last.Index, want)
		}
		return c.NewBaseDue(atLeast)
	}
	if long(1<<20, 0, 1, 2, 3) {
		t.Error("a base is due after a few changes to a large base")
	}
	if long(1000, 3*time.Hour, 1, 2, 3) {
		t.Error("a base is due before the chain has its minimum age")
	}
	if !long(1000, 0, 1, 2, 3) {
		t.Error("no base is due after changes to a small base")
	}
	if !long(1<<20, 0, 4, 200) {
		t.Error("no base is due for the chain from entry 4 to entry 200")
	}
	if err := os.Truncate(writeChain(t, dir, 300, 301)[1], 3); err != nil {
		t.Fatal(err)
	}
	if _, err := Newest(dir); !errors.Is(err, ErrNeedsBase) {
		t.Errorf("with damaged changes: %v", err)
	}
	if err := Prune(dir, 1); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil {
		t.Errorf("ReadDir: got %v, want no error", err)
	} else if len(left) != 2 {
		t.Errorf("left are %v, want two files", left)
	}
}

func TestBaseIsNotTakenForChanges(t *testing.T) {
	if _, _, err := Fetch(t.Context(), newFakeOM(t), &ompb.GetBackup{Have: 3, Term: 1}, t.TempDir(), nil); !errors.Is(err, ErrNeedsBase) {
		t.Error(err)
	}
}

// No flipped bit makes an old base the newest, or keeps a damaged base in the place of an intact one.
func TestAFlippedBitDisplacesNoBackup(t *testing.T) {
	dir := t.TempDir()
	oldest, middle, newest := writeChain(t, dir, 10)[0], writeChain(t, dir, 20)[0], writeChain(t, dir, 25)[0]
	whole, err := os.ReadFile(middle)
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(whole) {
		flipped := slices.Clone(whole)
		flipped[bit/8] ^= 1 << (bit % 8)
		if err := os.WriteFile(middle, flipped, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := Newest(dir); err == nil && c.Base.Path != newest {
			t.Fatalf("bit %d: the newest base is %s", bit, c.Base.Path)
		}
		err := Prune(dir, 2)
		left, _ := filepath.Glob(dir + "/*")
		if err != nil {
			t.Fatalf("bit %d: Prune: got %v, want no error", bit, err)
		}
		if !slices.Equal(left, []string{oldest, newest}) {
			t.Fatalf("bit %d: %v are left, want %s and %s", bit, left, oldest, newest)
		}
	}
}
