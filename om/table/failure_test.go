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
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"

	"github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"
)

func verifyingLater() Options {
	o := small()
	o.VerifyLaterAbove = 1
	return o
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
	_, _, imported := Import(dir, &stream, small())
	if err != nil {
		t.Fatalf("export: %v", err)
	}
	if imported != nil {
		t.Fatalf("import: %v", imported)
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
		if len(want) == 0 {
			t.Errorf("the scan has the row %s, want no more rows", key)
			return true
		}
		if string(key) != want[0] {
			t.Errorf("key in the scan: got %q, want %q", string(key), want[0])
			return true
		}
		if string(value) != rows[want[0]] {
			t.Errorf("value of %s in the scan: got %q, want %q", key, string(value), rows[want[0]])
			return true
		}
		want = want[1:]
	}
	if len(want) > 0 && tx.Err() == nil {
		t.Errorf("the scan ends before %s", want[0])
	}
	return tx.Err() != nil
}

func copyOf(t *testing.T, source, dir string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(source))); err != nil {
		t.Fatal(err)
	}
}

// flipBit changes a file in place, so that badger sees the change in its mapping.
func flipBit(t *testing.T, path string, at int) {
	t.Helper()
	b := file(t, filepath.Dir(path), filepath.Base(path))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte{b[at] ^ 1}, int64(at))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func tableFiles(dir string) []string {
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	return names
}

// TestDamageIsNeverRead: wherever a table is damaged, before Open or after it, no read finds an old, deleted or missing
// row. The damage is reported, and the next Open refuses it.
func TestDamageIsNeverRead(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	source, rows := layered(t)
	dir, byReads := filepath.Join(testenv.FastTempDir(t), "copy"), 0
	for _, name := range tableFiles(source) {
		name = filepath.Base(name)
		for n, at := 0, len(file(t, source, name))-2; at > 0; n, at = n+1, at-1531 {
			copyOf(t, source, dir)
			var reported error
			o, early := verifyingLater(), n%3 == 0
			o.Failed = func(err error) { reported = err }
			if early {
				flipBit(t, filepath.Join(dir, name), at)
			}
			db, err := Open(dir, o)
			if err != nil && early {
				continue
			} else if err != nil || !db.Unverified() {
				t.Fatal("not opened without verification:", err)
			}
			if !early {
				flipBit(t, filepath.Join(dir, name), at)
			}
			if n%4 == 0 {
				db.walk = walkLimits{seekAfter: 1, minGap: 1} // the scan seeks and records gaps
			}
			if rightOrFails(t, db, rows, n%2 == 0) {
				byReads++
			}
			_ = db.Verify(db.Files()...)
			closed(t, db)
			if _, err := Open(dir, o); !errors.Is(reported, ErrCorrupt) {
				t.Fatalf("byte %v of %v: reported error: got %v, want %v", at, name, reported, ErrCorrupt)
			} else if !errors.Is(err, ErrCorrupt) {
				t.Fatalf("byte %v of %v: next Open: got %v, want %v", at, name, err, ErrCorrupt)
			}
		}
	}
	tables := len(tableFiles(source))
	if tables != 3 {
		t.Errorf("tables: got %v, want 3", tables)
	}
	if byReads < 10 {
		t.Errorf("cases of damage that reads found: got %v, want at least 10", byReads)
	}
}

// TestDamagedIndexHidesNoRow: the index of a table, at its end, has the Bloom filter and the first key of each block.
// badger verifies the index only when it opens the table.
func TestDamagedIndexHidesNoRow(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir, rows := layered(t)
	db := open(t, dir)
	defer closed(t, db)
	for _, path := range tableFiles(dir) {
		size := len(file(t, dir, filepath.Base(path)))
		for at := size - 600; at < size; at++ {
			flipBit(t, path, at)
		}
	}
	rightOrFails(t, db, rows, false)
}

// TestUnreadableBlockIsAnError: a mapped file that is cut short gives the same fault as a read error of the disk.
func TestUnreadableBlockIsAnError(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir, rows := layered(t)
	db := open(t, dir)
	defer abandon(db)
	if err := os.Truncate(tableFiles(dir)[0], 0); err != nil {
		t.Fatal(err)
	}
	if !rightOrFails(t, db, rows, false) {
		t.Error("the reads of a truncated table succeed, want a failure")
	} else if got := db.Err(); !errors.Is(got, ErrCorrupt) {
		t.Errorf("error of the database: got %v, want %v", got, ErrCorrupt)
	}
}

// addTables makes badger write tables of level 0 that overlap all others, until the next one starts a compaction.
func addTables(t *testing.T, dir string, rows map[string]string) {
	for len(tableFiles(dir)) < 5 {
		db := open(t, dir)
		index, _ := db.Applied()
		rows["key100"] = fmt.Sprint(index)
		set(t, db, index+1, "key100", rows["key100"])
		closed(t, db)
	}
}

// failedCompaction opens a database, calls harm, and makes badger compact all tables. It checks that the database then
// fails and keeps these tables.
func failedCompaction(t *testing.T, dir string, harm func()) {
	var reported error
	o := small()
	o.Failed = func(err error) { reported = err }
	db, err := Open(dir, o)
	if err != nil {
		t.Fatal(err)
	}
	defer abandon(db)
	old := db.Files()
	harm()
	for i := range uint64(12) { // more than one memtable
		set(t, db, 1000+i, "fill", strings.Repeat("f", 100_000))
	}
	time.Sleep(time.Minute) // of the simulated clock
	view := db.View()
	defer view.Discard()
	if got := view.Err(); !errors.Is(got, ErrCorrupt) {
		t.Errorf("error of a view: got %v, want %v", got, ErrCorrupt)
	}
	if !errors.Is(reported, ErrCorrupt) {
		t.Errorf("reported error: got %v, want %v", reported, ErrCorrupt)
	}
	if now := db.Files(); slices.ContainsFunc(old, func(id uint64) bool { return !slices.Contains(now, id) }) {
		t.Errorf("the tables %v have replaced %v", now, old)
	}
}

// TestCompactionThatCannotCreateATable: a folder has the name of the new table. No row is lost.
func TestCompactionThatCannotCreateATable(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	synctest.Test(t, func(t *testing.T) {
		dir, rows := layered(t)
		addTables(t, dir, rows)
		obstacle := filepath.Join(dir, "000007.sst") // the memtable becomes table 6
		failedCompaction(t, dir, func() {
			if err := os.Mkdir(obstacle, 0o700); err != nil {
				t.Fatal(err)
			}
		})
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		db := open(t, dir)
		defer closed(t, db)
		_, marked := os.Stat(filepath.Join(dir, suspectName))
		if rightOrFails(t, db, rows, true) {
			t.Error("the database has not recovered: reads fail")
		}
		if !errors.Is(marked, os.ErrNotExist) {
			t.Errorf("the database has not recovered: stat of %v: got %v, want %v", suspectName, marked, os.ErrNotExist)
		}
	})
}

// TestCompactionOfADamagedBlock: the new tables would lack its rows, and have good checksums.
func TestCompactionOfADamagedBlock(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	synctest.Test(t, func(t *testing.T) {
		dir, rows := layered(t)
		addTables(t, dir, rows)
		failedCompaction(t, dir, func() { flipBit(t, tableFiles(dir)[0], 10_000) })
		if _, err := Open(dir, verifyingLater()); !errors.Is(err, ErrCorrupt) {
			t.Errorf("the next Open: %v", err)
		}
	})
}

func TestDamageIsNotExported(t *testing.T) {
	dir, _ := layered(t)
	db := open(t, dir)
	defer closed(t, db)
	flipBit(t, tableFiles(dir)[0], 10_000)
	view := db.View()
	defer view.Discard()
	if err := view.Export(io.Discard); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// TestCloseWithoutAFlush: the memtable cannot be written to a table. Close returns all the same, and no row is lost.
func TestCloseWithoutAFlush(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := t.TempDir()
	db, err := badger.OpenManaged(badgerOptions(dir, Options{}))
	if err != nil {
		t.Fatal(err)
	}
	write := db.NewTransactionAt(0, true)
	if err := errors.Join(write.Set([]byte("key"), []byte("value")), write.CommitAt(1, nil)); err != nil {
		t.Fatal(err)
	}
	moved := filepath.Join(t.TempDir(), "moved")
	if err := os.Rename(dir, moved); err != nil { // no file can be created at the old path
		t.Fatal(err)
	}
	closed := make(chan error, 1)
	go func() { closed <- db.Close() }()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("Close does not return")
	}
	if db, err = badger.OpenManaged(badgerOptions(moved, Options{})); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	read := db.NewTransactionAt(1, false)
	defer read.Discard()
	if _, err := read.Get([]byte("key")); err != nil {
		t.Error(err)
	}
}

// TestFailedOpenWithoutAFlush: Open fails after it has begun to flush a memtable, for which no table can be created.
func TestFailedOpenWithoutAFlush(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	db, crashed := open(t, testenv.FastTempDir(t)), filepath.Join(testenv.FastTempDir(t), "copy")
	set(t, db, 1, "key", "value")
	if _, _, err := db.Barrier(); err != nil {
		t.Fatal(err)
	}
	copyOf(t, db.dir, crashed)
	closed(t, db)
	err := os.WriteFile(filepath.Join(crashed, "no-number.vlog"), []byte{1}, 0o600)
	for id := range 100 { // badger tries the next name every second
		err = errors.Join(err, os.Mkdir(filepath.Join(crashed, fmt.Sprintf("%06d.sst", id)), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if _, err := Open(crashed, small()); err == nil {
		t.Error("Open: got no error, want one")
	} else if got := time.Since(began); got > 90*time.Second {
		t.Errorf("duration of Open: got %v, want at most %v", got, 90*time.Second)
	}
}

// divert makes the open descriptors of a file refer to a pipe, which takes writes but fails to sync. The function that
// it returns gives what was written, once they are closed.
func divert(t *testing.T, path string) (written func() []byte) {
	var wanted, found unix.Stat_t
	from, to, err := os.Pipe()
	err = errors.Join(err, unix.Stat(path, &wanted))
	for fd := range 1024 {
		if unix.Fstat(fd, &found) == nil && found.Dev == wanted.Dev && found.Ino == wanted.Ino {
			err = errors.Join(err, unix.Dup2(int(to.Fd()), fd))
			unix.CloseOnExec(fd)
		}
	}
	if err = errors.Join(err, to.Close()); err != nil {
		t.Fatal(err)
	}
	return func() []byte {
		defer from.Close()
		content, _ := io.ReadAll(from) // the caller notices if something is missing
		return content
	}
}

// TestFailedSyncOfTheManifest: a change of the manifest is in the file, although its sync has failed. So the next Open
// needs the table that the change lists.
func TestFailedSyncOfTheManifest(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedPatch(t, Patched())
	synctest.Test(t, func(t *testing.T) {
		dir, rows := layered(t)
		manifest := filepath.Join(dir, manifestName)
		var written func() []byte
		failedCompaction(t, dir, func() { written = divert(t, manifest) })
		change := written()
		if err := os.WriteFile(manifest, append(file(t, dir, manifestName), change...), 0o600); err != nil {
			t.Fatal(err)
		}
		db := open(t, dir)
		defer closed(t, db)
		if len(change) == 0 {
			t.Error("the change of the manifest is empty, want some bytes")
		} else if rightOrFails(t, db, rows, false) {
			t.Errorf("the database has not recovered from a change of %v bytes", len(change))
		}
	})
}

// TestEmptyValueLog: each Open creates a value log, and an error or a crash may come before the file gets its size.
func TestEmptyValueLog(t *testing.T) {
	dir := testenv.FastTempDir(t)
	db := open(t, dir)
	set(t, db, 1, "key", "value")
	closed(t, db)
	if err := os.WriteFile(filepath.Join(dir, "000002.vlog"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	db = open(t, dir)
	defer closed(t, db)
	if got := value(db, "key"); got != "value" {
		t.Errorf("the row is %q", got)
	}
}

// A misdirected write puts a block with a valid checksum in the place of another one.
func TestMisplacedBlockIsAnError(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := testenv.FastTempDir(t)
	db := open(t, dir)
	tx := db.Update()
	for i := range 10 {
		Extra.Put(tx, fmt.Appendf(nil, "key%03d", i), make([]byte, 5000)) // fills a block
	}
	if err := tx.Commit(1, 1); err != nil {
		t.Fatal(err)
	}
	closed(t, db)
	path := tableFiles(dir)[0]
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// All blocks begin with the same bytes before their key.
	start := func(i int) int { return bytes.Index(content, fmt.Appendf(nil, "key%03d", i)) }
	from, to, end := start(4), start(5), start(6)
	if to-from != end-to {
		t.Fatalf("the blocks have %v and %v bytes, want equal lengths", to-from, end-to)
	}
	copy(content[to:end], content[from:to])
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if db, err = Open(dir, verifyingLater()); err != nil {
		t.Fatal(err)
	}
	defer abandon(db)
	view := db.View()
	defer view.Discard()
	if _, found := Extra.Get(view, []byte("key005")); found {
		t.Error("key005 is found, want its read to fail")
	} else if got := view.Err(); !errors.Is(got, ErrCorrupt) {
		t.Errorf("error of the view: got %v, want %v", got, ErrCorrupt)
	}
}

// TestForeignTableIsDamage: a table has valid checksums under any name, and in any database.
func TestForeignTableIsDamage(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	source, _ := layered(t)
	dir := filepath.Join(testenv.FastTempDir(t), "copy")
	for victim := range 2 {
		replace := func() {
			names := tableFiles(dir)
			other := file(t, dir, filepath.Base(names[2]))
			if err := errors.Join(os.Remove(names[victim]), os.WriteFile(names[victim], other, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		copyOf(t, source, dir)
		db := open(t, dir)
		replace()
		if err := db.Verify(db.Files()...); !errors.Is(err, ErrCorrupt) {
			t.Errorf("Verify with a foreign table %d: %v", victim, err)
		}
		closed(t, db)

		copyOf(t, source, dir)
		db = open(t, dir)
		if err := errors.Join(os.Remove(filepath.Join(dir, manifestName)), db.repairManifest()); err != nil {
			t.Fatal(err)
		}
		closed(t, db) // a rewritten manifest must identify the tables too
		replace()
		if db, err := Open(dir, verifyingLater()); err == nil {
			t.Errorf("Open accepts a foreign table %d", victim)
			closed(t, db)
		}
	}
}
