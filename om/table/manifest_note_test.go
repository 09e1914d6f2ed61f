package table

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// TestCutManifest: badger opens a database whose MANIFEST has lost its end, but without the rows of
// the tables in the lost part. Found by chaos.TestDamageIsRepaired: an om started with half of its
// rows and could vote. A MANIFEST that is longer than in the note is correct, and so is one that
// badger has rewritten.
func TestCutManifest(t *testing.T) {
	b := []byte("Bdgr\x00\x00\x00\x08" + "\x00\x00\x00\x02crc1ab" + "\x00\x00\x00\x03crc2abc")
	torn := append(append([]byte{}, b...), "\x00\x00\x00\x09crc3a"...)
	anew := []byte("Bdgr\x00\x00\x00\x08" + "\x00\x00\x00\x04crc9abcd")
	dir := t.TempDir()
	check := func(manifest []byte) error {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, manifestName), manifest, 0o600); err != nil {
			t.Fatal(err)
		}
		return checkManifest(dir)
	}
	if err := check(b); err != nil {
		t.Errorf("without a note: %v", err)
	}
	db := &DB{dir: dir, sync: atomicfile.Sync}
	if err := errors.Join(check(torn), db.syncFiles()); err != nil {
		t.Fatal(err)
	}
	for name, m := range map[string][]byte{"whole": b, "torn behind": torn, "written anew": anew} {
		if err := check(m); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for n := range len(b) {
		if err := check(b[:n]); !errors.Is(err, ErrCorrupt) {
			t.Errorf("cut at %d: %v", n, err)
		}
	}
	note, err := os.ReadFile(filepath.Join(dir, manifestChecksumFile))
	if err != nil {
		t.Fatal(err)
	}
	for i := range note {
		note[i] ^= 4
		if err := os.WriteFile(filepath.Join(dir, manifestChecksumFile), note, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := check(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("note with a flip at %d: %v", i, err)
		}
		note[i] ^= 4
	}
}

// TestTableWithCutManifest does the same with badger. The lost rows are only in tables, and the log
// has the applied row.
func TestTableWithCutManifest(t *testing.T) {
	dir, crashed := filepath.Join(t.TempDir(), "table"), filepath.Join(t.TempDir(), "crashed")
	for i := range uint64(3) { // closing flushes the rows to a table
		db, err := Open(dir, Options{MemTableSize: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		tx := db.Update()
		tx.SetMeta(string(rune('a'+i)), U64(i))
		if err := tx.Commit(i+1, 1); err != nil {
			t.Fatal(err)
		}
		if _, _, err := db.Barrier(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(crashed); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.CopyFS(crashed, os.DirFS(dir)), db.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(filepath.Join(crashed, manifestName), 20); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(crashed, Options{MemTableSize: 1 << 20}); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("opened without the rows of its tables: %v", err)
	}
}

// A checkpoint must not vouch for a MANIFEST that was damaged while the database was open.
func TestManifestIsDamagedBeforeACheckpoint(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	for name, harm := range map[string]func(path string) error{
		"cut between changes": func(path string) error { return os.Truncate(path, manifestHeaderSize+changeHeaderSize) },
		"cut in a change":     func(path string) error { return os.Truncate(path, 18) },
		"flipped bit":         func(path string) error { flipBit(t, path, 18); return nil },
		"deleted":             os.Remove,
		"replaced by a copy": func(path string) error {
			return atomicfile.ReplaceFile(path, file(t, filepath.Dir(path), manifestName), atomicfile.Sync)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, crashed := t.TempDir(), t.TempDir()
			db := open(t, dir)
			set(t, db, 1, "old", "in a table")
			closed(t, db)
			db = open(t, dir)
			for index := uint64(2); index <= 3; index++ { // the second repair gives the same bytes as the first
				set(t, db, index, "new", "in a log")
				harmErr := harm(filepath.Join(dir, manifestName))
				_, _, err := db.Barrier()
				if err := errors.Join(harmErr, err, db.VerifyStart()); err != nil {
					t.Error(err)
				}
			}
			if err := errors.Join(os.CopyFS(crashed, os.DirFS(dir)), db.Close()); err != nil {
				t.Fatal(err)
			}
			for _, dir := range []string{crashed, dir} {
				db = open(t, dir)
				if got := value(db, "old"); got != "in a table" {
					t.Errorf("old row: got %q, want %q", got, "in a table")
				} else if got := value(db, "new"); got != "in a log" {
					t.Errorf("new row: got %q, want %q", got, "in a log")
				}
				closed(t, db)
			}
		})
	}
}

// The other directory may belong to another store, whose disk was mounted late.
func TestNoCheckpointInAnotherDirectory(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := filepath.Join(t.TempDir(), "table")
	db := open(t, dir)
	defer db.Close()
	set(t, db, 1, "key", "value")
	if err := errors.Join(os.Rename(dir, dir+".moved"), os.CopyFS(dir, os.DirFS(dir+".moved"))); err != nil {
		t.Fatal(err)
	}
	if _, _, err := db.Barrier(); err == nil {
		t.Error("the barrier has succeeded")
	}
}

// A checkpoint is made while badger flushes a log, and then the manifest loses the record of that flush. The newer log
// still has the applied row.
func TestLostFlushBelowACheckpoint(t *testing.T) {
	dir, crashed := t.TempDir(), t.TempDir()
	var earlier []byte
	for i, key := range []string{"kept", "lost"} {
		db := open(t, dir)
		earlier = file(t, dir, manifestName)
		set(t, db, uint64(i+1), key, "in a table")
		closed(t, db)
	}
	db := open(t, dir)
	defer closed(t, db)
	set(t, db, 3, "new", "in a log")
	flushing := filepath.Join(dir, "00000.mem")
	written := os.WriteFile(flushing, nil, 0o600)
	_, _, err := db.Barrier()
	if err := errors.Join(written, err, os.Remove(flushing), os.CopyFS(crashed, os.DirFS(dir)),
		os.WriteFile(filepath.Join(crashed, manifestName), earlier, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(crashed, manifestChecksumFile)); err == nil {
		t.Error("a note vouches for a checkpoint during a flush")
	}
	if _, err := Open(crashed, Options{VerifyLaterAbove: 1}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("opened without a row: %v", err)
	}
}
