package table

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/dgraph-io/badger/v4"
	"pgregory.net/rapid"
)

// holdWrites makes each write of db stop when badger has some of its rows, until it receives from the result.
func holdWrites(db *DB) chan<- struct{} {
	proceed := make(chan struct{})
	db.store = func(b *badger.DB, rows map[string][]byte, index uint64) error {
		some := maps.Clone(rows)
		maps.DeleteFunc(some, func(key string, _ []byte) bool { return len(key) > 1 && key[len(key)-1]%2 == 0 })
		err := storeRows(b, some, index)
		<-proceed
		return errors.Join(err, storeRows(b, rows, index))
	}
	return proceed
}

func scanned(tx *Txn) map[string]string {
	rows := map[string]string{}
	for key, value := range Extra.Scan(tx, nil, nil) {
		rows[string(key)] = string(value)
	}
	return rows
}

// Transactions see all of a commit of which badger has only a part.
func TestReadsDuringAWrite(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	proceed := holdWrites(db)
	model, index := map[string]string{}, uint64(0)
	rapid.Check(t, func(rt *rapid.T) {
		changes := rapid.MapOf(rapid.StringMatching("[a-h]"), rapid.Bool()).Draw(rt, "changes")
		index++
		tx := db.Update()
		for key, put := range changes {
			delete(model, key)
			if put {
				model[key] = fmt.Sprint(index)
				Extra.Put(tx, []byte(key), []byte(model[key]))
			} else {
				Extra.Delete(tx, []byte(key))
			}
		}
		if err := tx.Commit(index, 1); err != nil {
			rt.Fatal(err)
		}
		defer func() { proceed <- struct{}{} }()

		next := db.Update()
		defer next.Discard()
		next.ReadAhead(func(view *Txn) { view.Meta("b"); view.Meta("d") })()
		for _, key := range "abcdefgh" {
			inView, inUpdate := value(db, string(key)), string(next.Meta(string(key)))
			want := model[string(key)]
			if inView != want {
				rt.Errorf("row %c in a view: got %q, want %q", key, inView, want)
			}
			if inUpdate != want {
				rt.Errorf("row %c in the next update: got %q, want %q", key, inUpdate, want)
			}
		}
		if got := scanned(next); !maps.Equal(got, model) {
			rt.Errorf("the next update lists %v, want %v", got, model)
		}
	})
}

// What depends on badger alone waits for the write.
func TestWhatWaitsForAWrite(t *testing.T) {
	inView := func(db *DB, read func(*Txn) bool) bool {
		tx := db.View()
		defer tx.Discard()
		return read(tx)
	}
	for name, succeeds := range map[string]func(*DB) bool{
		"a listing": func(db *DB) bool { return inView(db, func(tx *Txn) bool { return scanned(tx)["b"] == "new" }) },
		"an export": func(db *DB) bool {
			var export bytes.Buffer
			return inView(db, func(tx *Txn) bool { return tx.Export(&export) == nil }) && bytes.Contains(export.Bytes(), []byte("new"))
		},
		"a barrier":       func(db *DB) bool { index, _, err := db.Barrier(); return index == 1 && err == nil },
		"the next commit": func(db *DB) bool { return db.Update().Commit(2, 1) == nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := open(t, t.TempDir())
				defer closed(t, db)
				proceed := holdWrites(db)
				set(t, db, 1, "b", "new")
				result := make(chan bool, 1)
				go func() { result <- succeeds(db) }()
				synctest.Wait()
				if len(result) > 0 {
					t.Errorf("%s did not wait for the pending write", name)
				}
				close(proceed)
				if !<-result {
					t.Errorf("%s failed after the pending write", name)
				}
			})
		})
	}
}

func TestFailedWrite(t *testing.T) {
	dir := t.TempDir()
	db := open(t, dir)
	set(t, db, 1, "a", "old")
	if _, _, err := db.Barrier(); err != nil {
		t.Fatal(err)
	}
	failure := errors.New("the disk has failed")
	db.store = func(*badger.DB, map[string][]byte, uint64) error { return failure }
	set(t, db, 2, "a", "new")
	_, _, barrier := db.Barrier()
	if got := value(db, "a"); got != "new" {
		t.Errorf("a view reads %q", got)
	}
	for i, err := range []error{barrier, db.Update().Commit(3, 1), db.Close()} {
		if !errors.Is(err, failure) {
			t.Errorf("call %d of Barrier, Commit and Close returns %v", i, err)
		}
	}
	db = open(t, dir)
	defer closed(t, db)
	if index, _ := db.Applied(); index != 1 {
		t.Errorf("the next start must apply the entry again: index: got %v, want 1", index)
	} else if got := value(db, "a"); got != "old" {
		t.Errorf("the next start must apply the entry again: row a: got %q, want %q", got, "old")
	}
}
