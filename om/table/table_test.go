package table

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func small() Options { return Options{Log: zerolog.Nop(), MemTableSize: 1 << 20} }

func open(t testing.TB, dir string) *DB {
	t.Helper()
	db, err := Open(dir, small())
	if err != nil {
		t.Fatal(err)
	}
	return db
}

func closed(t testing.TB, db *DB) {
	t.Helper()
	if err := db.Close(); err != nil {
		t.Error(err)
	}
}

// abandon closes badger without a barrier, when it has all rows.
func abandon(db *DB) error { return errors.Join(db.awaitWrite(), db.badger.Close()) }

// set commits one row at index.
func set(t testing.TB, db *DB, index uint64, key, value string) {
	t.Helper()
	tx := db.Update()
	Extra.Put(tx, []byte(key), []byte(value))
	if err := tx.Commit(index, 1); err != nil {
		t.Fatal(err)
	}
}

func value(db *DB, key string) string {
	tx := db.View()
	defer tx.Discard()
	return string(tx.Meta(key))
}

func TestCommitMovesApplied(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	before := db.View()
	defer before.Discard()
	set(t, db, 7, "a", "1")
	index, term := db.Applied()
	if index != 7 {
		t.Errorf("applied index: got %v, want 7", index)
	}
	if term != 1 {
		t.Errorf("applied term: got %v, want 1", term)
	}
	if before.Meta("a") != nil {
		t.Error("a view sees a later commit")
	}
	if value(db, "a") != "1" {
		t.Errorf(`the committed row is %q, want "1"`, value(db, "a"))
	}
	tx := db.Update()
	tx.SetMeta("a", []byte("2"))
	if got := string(tx.Meta("a")); got != "2" {
		t.Errorf("a transaction's read of its own write: got %q, want %q", got, "2")
	}
	if err := tx.Commit(7, 1); err == nil {
		t.Error("committed at the applied index")
	}
	if got := value(db, "a"); got != "1" {
		t.Errorf("row a after a refused commit: got %q, want %q", got, "1")
	}
}

func TestOpenGoesBackToTheCheckpoint(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	set(t, db, 1, "a", "1")
	if index, _, err := db.Barrier(); err != nil {
		t.Fatal(err)
	} else if index != 1 {
		t.Fatalf("index of the barrier: got %v, want 1", index)
	}
	set(t, db, 2, "a", "2")
	set(t, db, 3, "b", "3")
	if err := abandon(db); err != nil { // without a barrier, like a killed process
		t.Fatal(err)
	}
	db = open(t, dir)
	if index, _ := db.Applied(); index != 1 {
		t.Fatalf("applied %d", index)
	}
	if got := value(db, "a"); got != "1" {
		t.Errorf("back at the checkpoint: row a: got %q, want %q", got, "1")
	} else if got := value(db, "b"); got != "" {
		t.Errorf("back at the checkpoint: row b: got %q, want none", got)
	}
	replay := db.Update() // both entries in one batch
	Extra.Put(replay, []byte("a"), []byte("2"))
	Extra.Put(replay, []byte("b"), []byte("3"))
	if err := replay.Commit(3, 1); err != nil {
		t.Fatal(err)
	}
	if got := value(db, "a"); got != "2" {
		t.Errorf("after the replay: row a: got %q, want %q", got, "2")
	}
	if got := value(db, "b"); got != "3" {
		t.Errorf("after the replay: row b: got %q, want %q", got, "3")
	}
	closed(t, db)
	db = open(t, dir)
	defer closed(t, db)
	if db.durable.index != 3 {
		t.Errorf("a clean close is a barrier, durable is %d", db.durable.index)
	}
}

func TestWithoutCheckpointNothingIsApplied(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	set(t, db, 5, "a", "1")
	if err := abandon(db); err != nil {
		t.Fatal(err)
	}
	db = open(t, dir)
	defer closed(t, db)
	if index, _ := db.Applied(); index != 0 {
		t.Errorf("a database without a checkpoint: applied index: got %v, want 0", index)
	} else if got := value(db, "a"); got != "" {
		t.Errorf("a database without a checkpoint: row a: got %q, want none", got)
	}
}

// TestDeleteIsWrittenThrough: a row that is created and removed in one batch leaves a tombstone. It
// hides the row of an earlier run that did this in two batches.
func TestDeleteIsWrittenThrough(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	set(t, db, 1, "a", "1") // entry 2 would remove it
	if err := abandon(db); err != nil {
		t.Fatal(err)
	}
	db = open(t, dir)
	defer closed(t, db)
	tx := db.Update()
	Extra.Put(tx, []byte("a"), []byte("1"))
	Extra.Delete(tx, []byte("a"))
	if err := tx.Commit(2, 1); err != nil {
		t.Fatal(err)
	}
	if got := value(db, "a"); got != "" {
		t.Errorf("the removed row: got %q, want none", got)
	}
}

func TestLockedDirectory(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	defer closed(t, db)
	if _, err := Open(dir, small()); !errors.Is(err, ErrLocked) {
		t.Errorf("%v", err)
	}
}

func TestDamageIsRefused(t *testing.T) {
	make := func() string {
		dir := t.TempDir()
		db := open(t, dir)
		set(t, db, 1, "a", "1")
		set(t, db, 2, "a", "2")
		closed(t, db)
		return dir
	}
	dir := make()
	name := filepath.Join(dir, checkpointName)
	b, _ := os.ReadFile(name)
	b[9] ^= 1
	os.WriteFile(name, b, 0o600)
	if _, err := Open(dir, small()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("damaged checkpoint: %v", err)
	}
	dir = make()
	if err := writeCheckpoint(dir, position{3, 1}, atomicfile.Sync); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, small()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("checkpoint beyond the rows: %v", err)
	}
}

// TestDamagedTableIsRefused: Open must find a flipped bit anywhere in a table.
func TestDamagedTableIsRefused(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	for i := range uint64(300) {
		set(t, db, i+1, fmt.Sprintf("key%03d", i), strings.Repeat("v", 100))
	}
	closed(t, db)
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	if len(names) != 1 {
		t.Fatalf("%d tables, the test wants one", len(names))
	}
	whole := file(t, dir, filepath.Base(names[0]))
	if len(whole) < 5*4096 {
		t.Fatalf("a table of %d bytes has no blocks in the middle", len(whole))
	}
	for at := 0; at < len(whole); at += 499 {
		for _, bit := range []byte{1, 128} {
			b := bytes.Clone(whole)
			b[at] ^= bit
			if err := os.WriteFile(names[0], b, 0o600); err != nil {
				t.Fatal(err)
			}
			db, err := Open(dir, small())
			if err == nil {
				_ = abandon(db)
				t.Errorf("byte %d of %d: the damage went unnoticed", at, len(whole))
			} else if !errors.Is(err, ErrCorrupt) {
				t.Errorf("byte %d: %v is not ErrCorrupt", at, err)
			}
		}
	}
}

// TestCutTableIsRefused: Open refuses a truncated table, even if it is empty.
func TestCutTableIsRefused(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	for i := range uint64(300) {
		set(t, db, i+1, fmt.Sprintf("key%03d", i), strings.Repeat("v", 100))
	}
	closed(t, db)
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, size := range []int64{20_000, 100, 7, 0} {
		if err := os.Truncate(names[0], size); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(dir, small()); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// TestVerify: Verify finds damage that occurs after Open.
func TestVerify(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	for i := range uint64(300) {
		set(t, db, i+1, fmt.Sprintf("key%03d", i), strings.Repeat("v", 100))
	}
	closed(t, db)
	db = open(t, dir)
	defer abandon(db)
	if err := db.Verify(db.Files()...); err != nil {
		t.Fatal(err)
	}
	names, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("rot"), 12_000)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if err := db.Verify(db.Files()...); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

func TestHugeTransaction(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	const n = 20_000 // several times the limit of a badger transaction
	tx := db.Update()
	for i := range n {
		Extra.Put(tx, fmt.Appendf(nil, "%06d", i), []byte("some value"))
	}
	if err := tx.Commit(1, 1); err != nil {
		t.Fatal(err)
	}
	closed(t, db)
	db = open(t, dir)
	defer closed(t, db)
	view, count := db.View(), 0
	defer view.Discard()
	for range Extra.Scan(view, nil, nil) {
		count++
	}
	if count != n {
		t.Errorf("rows: got %v, want %v", count, n)
	}
	if got := view.Err(); got != nil {
		t.Errorf("error of the view: got %v, want none", got)
	}
}

func TestRowTooBig(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	tx := db.Update()
	Extra.Put(tx, []byte("a"), make([]byte, MaxValue+1))
	if err := tx.Commit(1, 1); err == nil {
		t.Error("a row over the limit was stored")
	}
}

// TestViewKeepsItsVersions: a view sees the same rows after later barriers and compactions.
func TestViewKeepsItsVersions(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	set(t, db, 1, "a", "old")
	view := db.View()
	defer view.Discard()
	for i := uint64(2); i < 30; i++ {
		tx := db.Update()
		Extra.Put(tx, []byte("a"), []byte("new"))
		Extra.Put(tx, []byte("fill"), bytes.Repeat([]byte{byte(i)}, 150_000))
		if err := tx.Commit(i, 1); err != nil {
			t.Fatal(err)
		}
		if _, _, err := db.Barrier(); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.badger.Flatten(2); err != nil {
		t.Fatal(err)
	}
	if got := string(view.Meta("a")); got != "old" {
		t.Errorf("the view sees %q", got)
	}
}

func TestExportImportReplace(t *testing.T) {
	testenv.Medium(t)
	parent := t.TempDir()
	dir, fresh := filepath.Join(parent, "db"), filepath.Join(parent, "new")
	source := open(t, filepath.Join(parent, "source"))
	defer closed(t, source)
	tx := source.Update()
	Cluster.Put(tx, nil, []byte("cluster"))
	for i := range 5000 {
		Extra.Put(tx, fmt.Appendf(nil, "%05d", i), bytes.Repeat([]byte{byte(i)}, i%700))
	}
	if err := tx.Commit(41, 3); err != nil {
		t.Fatal(err)
	}
	set(t, source, 42, "last", "row")
	var stream bytes.Buffer
	view := source.View()
	if err := view.Export(&stream); err != nil {
		t.Fatalf("export: %v", err)
	}
	if got, want := (position{view.Index(), view.Term()}), (position{42, 1}); got != want {
		t.Fatalf("exported at %+v, want %+v", got, want)
	}
	view.Discard()
	for _, cut := range []int{0, 7, 30, 1000, stream.Len() - 1} {
		if _, _, err := Import(fresh, bytes.NewReader(stream.Bytes()[:cut]), small()); err == nil {
			t.Errorf("imported %d of %d bytes", cut, stream.Len())
		}
	}
	for _, at := range []int{3, 12, 100, stream.Len() / 2, stream.Len() - 6} {
		bad := bytes.Clone(stream.Bytes())
		bad[at] ^= 1
		if _, _, err := Import(fresh, bytes.NewReader(bad), small()); err == nil {
			t.Errorf("imported with byte %d damaged", at)
		}
		if _, err := os.Stat(fresh); err == nil {
			t.Fatal("a failed import leaves its directory")
		}
	}
	old := open(t, dir)
	set(t, old, 1, "old", "1")
	closed(t, old)
	index, term, err := Import(fresh, &stream, small())
	if err != nil {
		t.Fatalf("import: %v", err)
	}
	if got, want := (position{index, term}), (position{42, 1}); got != want {
		t.Fatalf("imported at %+v, want %+v", got, want)
	}
	if err := Replace(dir, fresh); err != nil {
		t.Fatal(err)
	}
	db := open(t, dir)
	defer closed(t, db)
	if db.durable != (position{42, 1}) {
		t.Errorf("durable %v", db.durable)
	}
	if got := value(db, "old"); got != "" {
		t.Errorf("a row of the replaced database is left: %q", got)
	}
	if got := value(db, "last"); got != "row" {
		t.Errorf(`the last row is %q, want "row"`, got)
	}
	if got, want := all(db), all(source); !maps.Equal(got, want) {
		t.Errorf("the %d imported rows differ from the %d of the source", len(got), len(want))
	}
}

func all(db *DB) map[string]string {
	tx, out := db.View(), map[string]string{}
	defer tx.Discard()
	for k, v := range Extra.Scan(tx, nil, nil) {
		out[string(k)] = string(v)
	}
	return out
}

// TestReplaceInterrupted: if Replace stops after either rename, Open finds a complete database.
func TestReplaceInterrupted(t *testing.T) {
	for _, stop := range []int{1, 2} {
		parent := t.TempDir()
		dir, fresh := filepath.Join(parent, "db"), filepath.Join(parent, "new")
		for i, d := range []string{dir, fresh} {
			db := open(t, d)
			set(t, db, uint64(i+1), "who", d)
			closed(t, db)
		}
		if err := os.Rename(dir, dir+".old"); err != nil {
			t.Fatal(err)
		}
		want := dir
		if stop == 2 {
			want = fresh
			if err := os.Rename(fresh, dir); err != nil {
				t.Fatal(err)
			}
		}
		db := open(t, dir)
		if got := value(db, "who"); got != want {
			t.Errorf("stopped at %d: %s", stop, got)
		}
		if _, err := os.Stat(dir + ".old"); err == nil {
			t.Error("the old database is still there")
		}
		closed(t, db)
	}
	if err := Replace(filepath.Join(t.TempDir(), "a"), t.TempDir()); err == nil {
		t.Error("replaced by an empty directory")
	}
}

// TestIterMergesOwnWrites compares iteration in a transaction with a sorted map.
func TestIterMergesOwnWrites(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	index, truth := uint64(0), map[string]string{}
	key := rapid.StringMatching("[ab]{1,3}")
	rapid.Check(t, func(rt *rapid.T) {
		tx, mine := db.Update(), maps.Clone(truth)
		for range rapid.IntRange(0, 10).Draw(rt, "writes") {
			k := key.Draw(rt, "key")
			if rapid.Bool().Draw(rt, "put") {
				Extra.Put(tx, []byte(k), []byte(fmt.Sprint(index)))
				mine[k] = fmt.Sprint(index)
			} else {
				Extra.Delete(tx, []byte(k))
				delete(mine, k)
			}
		}
		prefix, from := rapid.StringMatching("[ab]{0,1}").Draw(rt, "prefix"), rapid.StringMatching("[ab]{0,2}").Draw(rt, "from")
		var got, want []string
		for k, v := range Extra.Scan(tx, []byte(prefix), []byte(from)) {
			got = append(got, string(k)+"="+string(v))
		}
		for _, k := range slices.Sorted(maps.Keys(mine)) {
			if strings.HasPrefix(k, prefix) && k >= from {
				want = append(want, k+"="+mine[k])
			}
		}
		if !slices.Equal(got, want) {
			rt.Fatalf("%v, want %v", got, want)
		}
		if rapid.Bool().Draw(rt, "commit") {
			index++
			if err := tx.Commit(index, 1); err != nil {
				rt.Fatal(err)
			}
			truth = mine
		} else {
			tx.Discard()
		}
	})
}

func TestEscapedOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text := rapid.StringMatching("[\x00\x01a\u00ff]{0,4}")
		a, b, tail := text.Draw(rt, "a"), text.Draw(rt, "b"), []byte(text.Draw(rt, "tail"))
		x, y := append(AppendEscaped(nil, a), tail...), append(AppendEscaped(nil, b), 'z')
		if a != b && (a < b) != (bytes.Compare(x, y) < 0) {
			rt.Fatalf("%q %q", a, b)
		}
		if strings.HasPrefix(a, b) != bytes.HasPrefix(appendEscapedPrefix(nil, a), appendEscapedPrefix(nil, b)) {
			rt.Fatalf("prefix %q %q", a, b)
		}
	})
}

func TestKeyRowReadings(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	for i, pieces := range []int{0, 1, InlinePieces, InlinePieces + 1, BodyPieces, 3*BodyPieces + 1} {
		index := uint64(i + 1)
		info := &ompb.KeyInfo{Key: "k\x00", Size: 9, Etag: "e", ModifiedNs: 3, Meta: &ompb.KeyMeta{StorageClass: "X", Tags: map[string]string{"a": "b"}}}
		for p := range pieces {
			info.Blocks = append(info.Blocks, &commonpb.Block{Id: &commonpb.BlockID{Container: 1, Local: uint64(p)}, Length: 1})
			if p%2 == 0 {
				info.Parts = append(info.Parts, &ompb.Part{Number: uint32(p + 1), Etag: "p"})
			}
		}
		tx := db.Update()
		Keys.Put(tx, index, ObjectKey(5, info.Key), info)
		if err := tx.Commit(index, 1); err != nil {
			t.Fatal(err)
		}
		tx = db.View()
		if got := Keys.Get(tx, ObjectKey(5, info.Key)); !proto.Equal(got, info) {
			t.Errorf("%d pieces: %v", pieces, got)
		}
		head := Keys.Head(tx, ObjectKey(5, info.Key))
		if head.Key != info.Key {
			t.Errorf("key of the head: got %v, want %v", head.Key, info.Key)
		}
		if head.Size != 9 {
			t.Errorf("size of the head: got %v, want %v", head.Size, 9)
		}
		if head.Meta.StorageClass != "X" {
			t.Errorf("storage class of the head: got %v, want %v", head.Meta.StorageClass, "X")
		}
		if head.Blocks != nil {
			t.Errorf("the head has %d blocks, want none", len(head.Blocks))
		}
		if head.Meta.Tags != nil {
			t.Errorf("the head has the tags %v, want none", head.Meta.Tags)
		}
		bodies := 0
		for range bodyRows.Scan(tx, nil, nil) {
			bodies++
		}
		want := (pieces + BodyPieces - 1) / BodyPieces
		if pieces > InlinePieces && bodies != want {
			t.Errorf("body rows for %v pieces: got %v, want %v", pieces, bodies, want)
		}
		if pieces <= InlinePieces*2/3 && bodies != 0 {
			t.Errorf("body rows for %v pieces: got %v, want 0", pieces, bodies)
		}
		tx.Discard()
	}
}

// TestExtend: after many appends, the version has all its pieces, and the rows are still small.
func TestExtend(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	row, want := ObjectKey(5, "k"), &ompb.KeyInfo{Key: "k", Etag: "0"}
	tx := db.Update()
	Keys.Put(tx, 1, row, want)
	if err := tx.Commit(1, 1); err != nil {
		t.Fatal(err)
	}
	for i := uint64(2); i < 400; i++ {
		more := &ompb.KeyInfo{Blocks: []*commonpb.Block{{Id: &commonpb.BlockID{Local: i}}}, Parts: []*ompb.Part{{Number: uint32(i)}}}
		if i == 300 { // a large append
			for range 3 * BodyPieces {
				more.Blocks = append(more.Blocks, &commonpb.Block{Length: i})
			}
		}
		want.Blocks, want.Parts, want.Etag = append(want.Blocks, more.Blocks...), append(want.Parts, more.Parts...), fmt.Sprint(i)
		tx := db.Update()
		info := Keys.Brief(tx, row)
		if len(info.Blocks) > InlinePieces {
			t.Fatalf("%d blocks in the row itself", len(info.Blocks))
		}
		info.Etag = want.Etag
		Keys.Extend(tx, i, row, info, more)
		if got := Keys.Get(tx, row); !proto.Equal(got, want) {
			t.Fatalf("after %d: %d blocks, %d parts", i, len(got.Blocks), len(got.Parts))
		}
		if err := tx.Commit(i, 1); err != nil {
			t.Fatal(err)
		}
	}
	tx = db.Update()
	Keys.Delete(tx, row)
	for row := range tx.All() {
		t.Errorf("row %q is left", row)
	}
	if tx.Err() != nil {
		t.Error(tx.Err())
	}
	tx.Discard()
}

// TestBufferedVersionRows: an iterator over any prefix of version rows finds the buffered rows,
// both with the index by key and by a search.
func TestBufferedVersionRows(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	text := rapid.StringMatching("[\x00\x01a\u00ff]{1,3}")
	rapid.Check(t, func(rt *rapid.T) {
		tx := db.Update()
		defer tx.Discard()
		bucket := rapid.SampledFrom([]uint64{1, 256, 257})
		var rows [][]byte
		for n := range uint64(rapid.IntRange(0, 20).Draw(rt, "rows")) {
			row := VersionKey(bucket.Draw(rt, "bucket"), text.Draw(rt, "key"), int64(n), 0)
			Versions.Put(tx, 1, row, &ompb.KeyInfo{})
			rows = append(rows, row)
			if rapid.IntRange(0, 3).Draw(rt, "delete") == 0 {
				Versions.Delete(tx, row)
				rows = rows[:len(rows)-1]
			}
		}
		prefix := appendEscapedPrefix(U64(bucket.Draw(rt, "of bucket")), text.Draw(rt, "prefix"))
		switch rapid.IntRange(0, 2).Draw(rt, "kind") {
		case 0:
			prefix = append(prefix, 0, 1)
		case 1:
			prefix = prefix[:8]
		}
		var got, want int
		for _, row := range rows {
			if bytes.HasPrefix(row, prefix) {
				want++
			}
		}
		it := Versions.Iter(tx, prefix)
		defer it.Close()
		for ok := it.Seek(nil); ok; ok = it.Next() {
			got++
		}
		if got != want {
			rt.Fatalf("%d rows under %q, want %d", got, prefix, want)
		}
	})
}

func FuzzImport(f *testing.F) {
	f.Add([]byte(exportMagic))
	f.Add(append([]byte(exportMagic), bytes.Repeat([]byte{0x80}, 60)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := filepath.Join(t.TempDir(), "x")
		if _, _, err := Import(dir, bytes.NewReader(b), small()); err == nil && len(b) < 37 {
			t.Errorf("Import accepts %d bytes, which are too few for an export", len(b))
		}
	})
}

func TestWrittenSinceBeginsRightAfterItsIndex(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	const keys = "abcd"
	for i, key := range keys {
		set(t, db, uint64(i+1), string(key), "value")
	}
	tx := db.View()
	defer tx.Discard()
	for index := range len(keys) + 1 {
		got := ""
		for key := range Extra.WrittenSince(tx, uint64(index)) {
			got += string(key)
		}
		if got != keys[index:] {
			t.Errorf("written after %d: %q, want %q", index, got, keys[index:])
		}
	}
}

// An undo scans the past versions of each of its keys, so a search of all writes would take quadratic time.
func TestScanOfOneObjectIgnoresOtherWrites(t *testing.T) {
	db := open(t, t.TempDir())
	defer db.Close()
	tx := db.Update()
	defer tx.Discard()
	for table, row := range map[*KeyTable][]byte{&Versions: VersionKey(1, "k", 1, 1), &Past: PastKey(1, "k", 1, 1)} {
		table.Put(tx, 1, row, &ompb.KeyInfo{})
		// Only a search of all writes finds a row that has bypassed the index.
		tx.writes[string(table.rows.key(append(row, 0)))] = []byte{format}
		if got := table.Iter(tx, VersionsKey(1, "k")).Count(10); got != 1 {
			t.Errorf("table %c: got %d rows, want 1", table.rows.prefix, got)
		}
	}
}
