package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func verifyingLater() Options {
	o := small()
	o.VerifyLaterAbove = 1
	return o
}

func openUnverifiedDB(t testing.TB, dir string) *DB {
	t.Helper()
	db, err := Open(dir, verifyingLater())
	if err != nil || !db.Unverified() {
		t.Fatalf("not opened without verification: %v", err)
	}
	return db
}

// layered returns a closed database with an imported table at the lowest level, and two above it that overwrite and
// delete some of its rows. It also returns the rows.
func layered(t *testing.T) (dir string, rows map[string]string) {
	db := open(t, testenv.FastTempDir(t))
	for i := range uint64(200) {
		set(t, db, i+1, fmt.Sprintf("key%03d", i), strings.Repeat("0", 100))
	}
	var stream bytes.Buffer
	view := db.View()
	err := view.Export(&stream)
	view.Discard()
	closed(t, db)
	dir = filepath.Join(testenv.FastTempDir(t), "db")
	if _, _, imported := Import(dir, &stream, small()); err != nil || imported != nil {
		t.Fatal(err, imported)
	}
	for layer := 2; layer <= 3; layer++ {
		db = open(t, dir)
		tx := db.Update()
		for i := 0; i < 200; i += layer {
			if key := fmt.Appendf(nil, "key%03d", i); i%5 == 0 {
				Extra.Delete(tx, key)
			} else {
				Extra.Put(tx, key, bytes.Repeat(fmt.Append(nil, layer), 200))
			}
		}
		if err := tx.Commit(uint64(200+layer), 1); err != nil {
			t.Fatal(err)
		}
		rows = all(db)
		closed(t, db)
	}
	return dir, rows
}

// rightOrFails checks that reads give the right answers until the transaction fails. It reports whether it has.
func rightOrFails(t *testing.T, db *DB, rows map[string]string, scan bool) (failed bool) {
	defer func() { failed = recover() != nil || failed }() // badger can panic on damage
	tx := db.View()
	defer tx.Discard()
	if !scan {
		for i := range 200 {
			key := fmt.Sprintf("key%03d", i)
			if got := string(tx.Meta(key)); got != rows[key] && tx.Err() == nil {
				t.Errorf("%s is %q", key, got)
			}
		}
		return tx.Err() != nil
	}
	want := slices.Sorted(maps.Keys(rows))
	for key, value := range Extra.Scan(tx, nil, nil) {
		if len(want) == 0 || string(key) != want[0] || string(value) != rows[want[0]] {
			t.Errorf("the scan has a wrong row %s", key)
			return true
		}
		want = want[1:]
	}
	if len(want) > 0 && tx.Err() == nil {
		t.Errorf("the scan ends before %s", want[0])
	}
	return tx.Err() != nil
}

// TestUnverifiedDamageIsNeverRead: wherever a table is damaged, no read finds an old, deleted or missing row. The
// damage is found, and the next Open refuses it.
func TestUnverifiedDamageIsNeverRead(t *testing.T) {
	source, rows := layered(t)
	db := openUnverifiedDB(t, source)
	if rightOrFails(t, db, rows, true) || rightOrFails(t, db, rows, false) {
		t.Fatal("reads fail without damage")
	}
	closed(t, db)
	names, _ := filepath.Glob(filepath.Join(source, "*.sst"))
	dir, byReads := filepath.Join(testenv.FastTempDir(t), "copy"), 0
	for _, name := range names {
		whole := file(t, source, filepath.Base(name))
		for at := 100; at < len(whole); at += 2039 {
			b := bytes.Clone(whole)
			b[at] ^= 1
			err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(source)),
				os.WriteFile(filepath.Join(dir, filepath.Base(name)), b, 0o600))
			if err != nil {
				t.Fatal(err)
			}
			if db, err = Open(dir, verifyingLater()); err == nil {
				if at%4 == 0 {
					db.walk = walkLimits{seek: 1, record: 1} // the scan seeks and records gaps
				}
				if rightOrFails(t, db, rows, at%2 == 0) {
					byReads++
				}
				err = db.Verify(db.Files()...)
				closed(t, db)
			}
			if _, again := Open(dir, verifyingLater()); !errors.Is(err, ErrCorrupt) || !errors.Is(again, ErrCorrupt) {
				t.Fatalf("byte %d of %s: %v, then %v", at, name, err, again)
			}
		}
	}
	if len(names) != 3 || byReads < 10 {
		t.Errorf("%d tables, and reads found %d cases of damage", len(names), byReads)
	}
}

// TestNoCompactionBeforeVerification: the old tables stay as they are, however much is written, and writes do not
// wait. Compactions begin afterwards, but not under an open view.
func TestNoCompactionBeforeVerification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, rows := layered(t)
		db := openUnverifiedDB(t, dir)
		defer closed(t, db)
		old := db.Files()
		for i := range uint64(200) {
			set(t, db, 1000+i, "fill", strings.Repeat("f", 100_000))
		}
		rows["fill"] = value(db, "fill")
		view := db.View()
		err := errors.Join(db.Verify(old...), db.StartCompactions())
		view.Discard()
		time.Sleep(time.Minute)
		many := db.Files()
		if err != nil || !db.Unverified() || len(many) < 20 || slices.ContainsFunc(old, func(id uint64) bool {
			return !slices.Contains(many, id)
		}) {
			t.Fatalf("tables %v, before %v, %v", many, old, err)
		}
		if err := db.StartCompactions(); err != nil || db.Unverified() {
			t.Fatal("compactions have not begun:", err)
		}
		time.Sleep(time.Minute)
		if slices.Contains(db.Files(), old[0]) || !maps.Equal(all(db), rows) {
			t.Errorf("tables %v, or other rows than before", db.Files())
		}
		if err := db.Verify(many...); err != nil {
			t.Errorf("deleted tables count as damage: %v", err)
		}
	})
}

// TestCompactionsBeginUnderLoad: readers and a writer notice nothing when badger is opened again.
func TestCompactionsBeginUnderLoad(t *testing.T) {
	dir, rows := layered(t)
	db := openUnverifiedDB(t, dir)
	defer closed(t, db)
	var users sync.WaitGroup
	users.Go(func() {
		for db.Unverified() && !rightOrFails(t, db, rows, false) {
			db.Size()
		}
	})
	users.Go(func() {
		for i := uint64(1000); db.Unverified(); i++ {
			set(t, db, i, "written", fmt.Sprint(i))
			if _, _, err := db.Barrier(); err != nil || value(db, "written") != fmt.Sprint(i) {
				t.Errorf("the commit at %d is lost, %v", i, err)
			}
		}
	})
	for db.Unverified() {
		if err := db.StartCompactions(); err != nil {
			t.Error(err)
		}
	}
	if users.Wait(); rightOrFails(t, db, rows, false) {
		t.Error("reads fail")
	}
}

// TestCrashBeforeVerification: the next Open verifies everything, and the one after it need not.
func TestCrashBeforeVerification(t *testing.T) {
	dir, _ := layered(t)
	db := openUnverifiedDB(t, dir)
	if err := errors.Join(abandon(db), db.unverified.close()); err != nil {
		t.Fatal(err)
	}
	db, err := Open(dir, verifyingLater())
	if err != nil || db.Unverified() {
		t.Fatal("not verified:", err)
	}
	closed(t, db)
	closed(t, openUnverifiedDB(t, dir))
}

// TestDamageIsNotExported: badger would leave out the rows of the block.
func TestDamageIsNotExported(t *testing.T) {
	dir, _ := layered(t)
	db := open(t, dir)
	defer closed(t, db)
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("rot"), 10_000)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	view := db.View()
	defer view.Discard()
	if err := view.Export(io.Discard); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// TestScratchChecksUnverifiedTables: what it reads goes into hotRows, from which all transactions read.
func TestScratchChecksUnverifiedTables(t *testing.T) {
	dir, _ := layered(t)
	db := openUnverifiedDB(t, dir)
	defer closed(t, db)
	view := db.View()
	defer view.Discard()
	scratch := view.Scratch()
	if scratch.unverified == nil {
		t.Error("it trusts the tables")
	}
	if scratch.SetMeta("new", []byte("x")); scratch.Commit(1000, 1) == nil || view.Meta("new") != nil {
		t.Error("what it writes can be seen")
	}
}
