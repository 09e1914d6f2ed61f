package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func openForGaps(t testing.TB) *DB {
	db, err := Open(t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

// A few tombstones make a gap here. Views of all ages must still find the rows and values of their own state.
func TestGapsHideNoRow(t *testing.T) {
	testenv.Medium(t)
	for _, walk := range []walkLimits{{seekAfter: 1, minGap: 1}, {seekAfter: 2, minGap: 3}, {seekAfter: 32, minGap: 1}} {
		t.Run(fmt.Sprint(walk), func(t *testing.T) { gapsHideNoRow(t, walk) })
	}
}

func gapsHideNoRow(t *testing.T, walk walkLimits) {
	db, random := openForGaps(t), rand.New(rand.NewPCG(testenv.Seed(t), 2))
	db.walk = walk
	type view struct {
		tx   *Txn
		rows map[string]string
	}
	rows, views, skipped := map[string]string{}, []view{{tx: db.View()}}, 0
	name := func() string { // some names directly follow another
		return fmt.Sprintf("%c%c\x00", 'a'+random.IntN(3), 'a'+random.IntN(6))[:2+random.IntN(2)]
	}
	for index := uint64(1); index <= 3000; index++ {
		tx, key := db.Update(), name()
		delete(rows, key)
		if random.IntN(5) == 0 {
			rows[key] = fmt.Sprint(index)
			Inherited.Put(tx, []byte(key), []byte(rows[key]))
		} else {
			Inherited.Delete(tx, []byte(key))
		}
		if err := tx.Commit(index, 1); err != nil {
			t.Fatal(err)
		}
		if views = append(views, view{db.View(), maps.Clone(rows)}); len(views) > 4 {
			views[0].tx.Discard()
			views = views[1:]
		}
		for range 3 {
			v, prefix, from := views[random.IntN(len(views))], name()[:random.IntN(2)], name()[:random.IntN(3)]
			if start, end := db.gaps.around(Inherited.key([]byte(from)), v.tx.index); string(start) != string(end) {
				skipped++
			}
			var got, want []string
			for key, value := range Inherited.Scan(v.tx, []byte(prefix), []byte(from)) {
				got = append(got, string(key), string(value))
			}
			for _, key := range slices.Sorted(maps.Keys(v.rows)) {
				if key >= from && strings.HasPrefix(key, prefix) {
					want = append(want, key, v.rows[key])
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("index %d: from %q with prefix %q at %d: %q, want %q", index, from, prefix, v.tx.index, got, want)
			}
		}
	}
	for _, v := range views {
		v.tx.Discard()
	}
	if skipped < 500 {
		t.Errorf("only %d of the scans have used a gap", skipped)
	}
}

// openWithDeletions writes the rows 0 to last, and deletes those from first to last - 1.
func openWithDeletions(t testing.TB, first, last uint64) *DB {
	db := openForGaps(t)
	tx := db.Update()
	for n := range last + 1 {
		Inherited.Put(tx, U64(n), make([]byte, 200))
	}
	if err := tx.Commit(1, 1); err != nil {
		t.Fatal(err)
	}
	tx = db.Update()
	for n := first; n < last; n++ {
		Inherited.Delete(tx, U64(n))
	}
	if err := tx.Commit(2, 1); err != nil {
		t.Fatal(err)
	}
	return db
}

func countRows(tx *Txn) (n int) {
	for range Inherited.Scan(tx, nil, nil) {
		n++
	}
	return n
}

// A second walk over the tombstones would record a second gap.
func TestGapBehindARow(t *testing.T) {
	db := openWithDeletions(t, 1, 5000)
	tx := db.View()
	defer tx.Discard()
	for range Inherited.WrittenSince(tx, 0) {
	}
	countRows(tx.Scratch())
	if len(db.gaps.list) != 0 {
		t.Fatalf("gaps that WrittenSince or a transaction that writes has recorded: got %v, want 0", len(db.gaps.list))
	}
	for range 3 {
		rows := countRows(tx)
		if rows != 2 {
			t.Fatalf("rows: got %v, want 2", rows)
		}
		if len(db.gaps.list) != 1 {
			t.Fatalf("gaps: got %v, want 1", len(db.gaps.list))
		}
	}
}

// BenchmarkSeekAfterDeletions scans a table that had 100,001 rows. The last one is always left.
func BenchmarkSeekAfterDeletions(b *testing.B) {
	for _, live := range []uint64{0, 1, 100_000} {
		b.Run(fmt.Sprint("rows before the deleted ones=", live), func(b *testing.B) {
			tx := openWithDeletions(b, live, 100_000).View()
			defer tx.Discard()
			countRows(tx)
			for b.Loop() {
				countRows(tx)
			}
		})
	}
}
