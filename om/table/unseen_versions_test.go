package table

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// compactAll moves the rows of the memtable into a table, and merges all tables. It uses the next indexes.
func compactAll(t *testing.T, db *DB) {
	t.Helper()
	index, _ := db.Applied()
	before := db.Files()
	for i := range uint64(12) { // more than one memtable
		set(t, db, index+1+i, fmt.Sprint("fill", i), strings.Repeat("f", 100_000))
	}
	testenv.Eventually(t, "level 0 is compacted", func() bool {
		return !slices.Equal(db.Files(), before) && db.badger.Levels()[0].NumTables == 0
	})
}

func openCompactingEarly(t *testing.T, dir string) *DB {
	t.Helper()
	options := small()
	options.CompactEarly = true
	db, err := Open(dir, options)
	if err != nil {
		t.Fatal(err)
	}
	return db
}

func rowsSeenBy(tx *Txn, keys int) map[int]string {
	rows := map[int]string{}
	for key := range keys {
		if value, found := Extra.Get(tx, []byte(strconv.Itoa(key))); found {
			rows[key] = string(value[:10])
		}
	}
	return rows
}

// A compaction holds all versions of a row in memory, so an open view must not keep those that it cannot see.
func TestCompactionKeepsOnlyVersionsThatAreSeen(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	db := openCompactingEarly(t, t.TempDir())
	defer closed(t, db)
	var view *Txn
	for index := uint64(1); index <= 100; index++ {
		set(t, db, index, "row", fmt.Sprint(index))
		switch index {
		case 30:
			view = db.View()
			defer view.Discard()
		case 60:
			if _, _, err := db.Barrier(); err != nil {
				t.Fatal(err)
			}
		}
	}
	compactAll(t, db)

	tx := db.badger.NewTransactionAt(100, false)
	defer tx.Discard()
	versions := tx.NewKeyIterator(append([]byte{Extra.prefix}, "row"...), badger.DefaultIteratorOptions)
	defer versions.Close()
	var got []uint64
	for versions.Rewind(); versions.Valid(); versions.Next() {
		got = append(got, versions.Item().Version())
	}
	if want := "[100 60 30]"; fmt.Sprint(got) != want {
		t.Errorf("got the versions %v, want %s", got, want)
	}
}

// Views and crashes must find the rows of their index, whatever the compactions in between have dropped.
func TestViewsAndCrashesSurviveCompactions(t *testing.T) {
	testenv.Medium(t)
	testenv.NeedPatch(t, Patched())
	const keys, entries = 8, 1500
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	states := []map[int]string{{}} // after each entry of the log
	for index := 1; index <= entries; index++ {
		state := maps.Clone(states[index-1])
		if key := random.IntN(keys); random.IntN(4) == 0 {
			delete(state, key)
		} else {
			state[key] = fmt.Sprintf("%010d", index)
		}
		states = append(states, state)
	}
	check := func(what string, tx *Txn) {
		defer tx.Discard()
		if got, want := rowsSeenBy(tx, keys), states[tx.Index()]; !maps.Equal(got, want) || tx.Err() != nil {
			t.Fatalf("%s at %d: got %v and the error %v, want %v", what, tx.Index(), got, tx.Err(), want)
		}
	}

	dir := t.TempDir()
	db := openCompactingEarly(t, dir)
	var views []*Txn
	for crashes, applied := 0, 0; applied < entries; {
		// A replay cuts the log into other batches than the run before it.
		end := min(entries, applied+1+random.IntN(3))
		tx := db.Update()
		for index := applied + 1; index <= end; index++ {
			for key := range keys {
				if value, exists := states[index][key]; value != states[index-1][key] && exists {
					Extra.Put(tx, []byte(strconv.Itoa(key)), []byte(value+strings.Repeat("v", 30_000)))
				} else if value != states[index-1][key] {
					Extra.Delete(tx, []byte(strconv.Itoa(key)))
				}
			}
		}
		if err := tx.Commit(uint64(end), 1); err != nil {
			t.Fatal(err)
		}
		applied = end
		check("the present", db.View())

		switch step := random.IntN(100); {
		case step < 6:
			views = append(views, db.View())
		case step < 10 && len(views) > 0:
			check("a view", views[0])
			views = views[1:]
		case step == 10:
			if _, _, err := db.Barrier(); err != nil {
				t.Fatal(err)
			}
		case step == 11 && crashes < 8:
			crashes++
			for _, view := range views {
				check("a view", view)
			}
			views = nil
			if err := abandon(db); err != nil {
				t.Fatal(err)
			}
			db = openCompactingEarly(t, dir)
			view := db.View()
			applied = int(view.Index())
			check("the checkpoint", view)
		}
	}
	for _, view := range views {
		check("a view", view)
	}
	closed(t, db)
}

func TestCheckpointOfTheLastRunKeepsItsVersions(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := t.TempDir()
	db := openCompactingEarly(t, dir)
	set(t, db, 1, "row", "durable")
	closed(t, db)

	db = openCompactingEarly(t, dir)
	set(t, db, 2, "row", "later")
	compactAll(t, db)
	if err := abandon(db); err != nil {
		t.Fatal(err)
	}

	db = open(t, dir)
	defer closed(t, db)
	if got := all(db)["row"]; got != "durable" {
		t.Errorf("got %q, want the value at the checkpoint", got)
	}
}

// After a failed fsync, the next Open may find either checkpoint.
func TestFailedBarrierKeepsItsVersions(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := t.TempDir()
	db := openCompactingEarly(t, dir)
	set(t, db, 1, "row", "at the barrier")
	sync := db.sync
	db.sync = func(path string) error {
		if written, _ := readCheckpoint(dir); written.index == 1 {
			return fmt.Errorf("sync %s: input/output error", path)
		}
		return sync(path)
	}
	if _, _, err := db.Barrier(); err == nil {
		t.Fatal("the barrier: got no error, want one")
	}
	set(t, db, 2, "row", "later")
	compactAll(t, db)
	if err := abandon(db); err != nil {
		t.Fatal(err)
	}

	db = open(t, dir)
	defer closed(t, db)
	if got := all(db)["row"]; got != "at the barrier" {
		t.Errorf("got %q, want the value at the barrier", got)
	}
}

// A row from before a crash hides nothing until the replay has reached it.
func TestReplayKeepsItsVersionsBelowOldRows(t *testing.T) {
	testenv.NeedPatch(t, Patched())
	dir := t.TempDir()
	db := openCompactingEarly(t, dir)
	set(t, db, 1, "row", "first")
	set(t, db, 1000, "row", "later")
	if err := abandon(db); err != nil {
		t.Fatal(err)
	}

	db = openCompactingEarly(t, dir)
	defer closed(t, db)
	set(t, db, 1, "row", "first")
	compactAll(t, db)
	if got := all(db)["row"]; got != "first" {
		t.Errorf("got %q, want the replayed value", got)
	}
}
