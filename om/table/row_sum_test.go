package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func export(db *DB, w io.Writer) error {
	view := db.View()
	defer view.Discard()
	return view.Export(w)
}

// TestSumFollowsTheRows: wherever a commit finds the old value of a row, the count is that of a model, and the sum is
// that of the rows in badger.
func TestSumFollowsTheRows(t *testing.T) {
	dir := testenv.FastTempDir(t)
	db, model := open(t, dir), map[string]bool{}
	defer func() { closed(t, db) }()
	tables := rapid.SampledFrom([]Raw{Results.Raw, Sessions, References, bodyRows.Raw})
	rapid.Check(t, func(r *rapid.T) {
		for range 5 {
			tx := db.Update()
			for range rapid.IntRange(0, 6).Draw(r, "steps") {
				rows, key := tables.Draw(r, "table"), []byte{rapid.ByteMax(2).Draw(r, "key")}
				switch rapid.IntRange(0, 2).Draw(r, "step") {
				case 0:
					rows.Has(tx, key)
				case 1:
					rows.Put(tx, key, rapid.SliceOfN(rapid.Byte(), 0, 2).Draw(r, "value"))
					model[string(rows.key(key))] = true
				case 2:
					rows.Delete(tx, key)
					delete(model, string(rows.key(key)))
				}
			}
			if err := tx.Commit(tx.Index()+1, 1); err != nil {
				t.Fatal(err)
			}
		}
		if err := export(db, io.Discard); err != nil {
			t.Fatalf("export: %v", err)
		} else if db.sum.Rows != uint64(len(model)) {
			t.Fatalf("rows in the sum: got %v, want %v", db.sum.Rows, uint64(len(model)))
		}
		if db.applied.index%100 == 0 {
			closed(t, db)
			db = open(t, dir)
		}
	})
}

// TestWrongRowsAreNotExported: badger changes a row behind the back of the database, with good checksums.
func TestWrongRowsAreNotExported(t *testing.T) {
	for name, wrong := range map[string]map[string][]byte{
		"lost":    {"Xa": nil},
		"old":     {"Xa": {format, '1'}},
		"revived": {"Xc": {format, '3'}},
		"swapped": {"Xa": {format, '3'}, "Xb": {format, '2'}},
	} {
		for _, writtenAgain := range []bool{false, true} {
			t.Run(fmt.Sprint(name, writtenAgain), func(t *testing.T) {
				dir := testenv.FastTempDir(t)
				db := open(t, dir)
				set(t, db, 1, "a", "1")
				set(t, db, 2, "a", "2")
				set(t, db, 3, "b", "3")
				wrong["M"] = encodeApplied(db.applied, db.sum)
				if err := errors.Join(db.awaitWrite(), storeRows(db.badger, wrong, 3)); err != nil {
					t.Fatal(err)
				}
				if writtenAgain {
					set(t, db, 4, "a", "4")
				}
				var stream bytes.Buffer
				if err := export(db, &stream); !errors.Is(err, ErrCorrupt) {
					t.Errorf("error of the export: got %v, want %v", err, ErrCorrupt)
				} else if db.Err() == nil {
					t.Error("error of the database: got none, want one")
				}
				if _, _, err := Import(filepath.Join(dir, "new"), &stream, small()); err == nil {
					t.Error("the export is complete")
				}
				closed(t, db)
				if _, err := Open(dir, small()); !errors.Is(err, ErrCorrupt) {
					t.Errorf("the next Open: %v", err)
				}
			})
		}
	}
}

// TestImportComparesTheSum: a row has changed before the checksum of the stream was computed.
func TestImportComparesTheSum(t *testing.T) {
	stream := exported(t, 1000)
	stream[bytes.Index(stream, fmt.Appendf(nil, "%050d", 500))+100] = 1
	content := stream[:len(stream)-4]
	stream = binary.BigEndian.AppendUint32(content, crc32c.Sum(content))
	_, _, err := Import(filepath.Join(t.TempDir(), "new"), bytes.NewReader(stream), small())
	if !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}
