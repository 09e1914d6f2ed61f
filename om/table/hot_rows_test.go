package table

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestHotRows compares reads of a hot table with iterators, which always read badger, in views of
// several indexes at once.
func TestHotRows(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 2))
	var views []*Txn
	for index := uint64(1); index <= 2000; index++ {
		tx := db.Update()
		for range random.IntN(3) {
			key := []byte{byte('a' + random.IntN(6))}
			if random.IntN(3) == 0 {
				Cluster.Delete(tx, key)
				Containers.Delete(tx, key)
			} else {
				Cluster.Put(tx, key, fmt.Append(nil, index))
				Containers.Put(tx, key, &ompb.ContainerInfo{Id: index})
			}
		}
		checkRows(t, tx)
		if random.IntN(10) == 0 {
			tx.Discard()
			continue
		}
		if err := tx.Commit(index, 1); err != nil {
			t.Fatal(err)
		}
		views = append(views, db.View())
		for len(views) > 5 {
			i := random.IntN(len(views))
			views[i].Discard()
			views = append(views[:i], views[i+1:]...)
		}
		checkRows(t, views[random.IntN(len(views))])
	}
	for _, v := range views {
		v.Discard()
	}
}

// id returns the number in a row, 0 if there is no row.
func id(row []byte) uint64 {
	n, _ := strconv.ParseUint(string(row), 10, 64)
	return n
}

// checkRows compares the rows that Get, Shared and an iterator return.
func checkRows(t *testing.T, tx *Txn) {
	t.Helper()
	want := map[byte][]byte{}
	for key, value := range Cluster.Scan(tx, nil, nil) {
		want[key[0]] = bytes.Clone(value)
	}
	for key := byte('a'); key < 'a'+6; key++ {
		if got, ok := Cluster.Get(tx, []byte{key}); ok != (want[key] != nil) {
			t.Fatalf("row %c at index %v: found: got %v, want %v", key, tx.Index(), ok, want[key] != nil)
		} else if !bytes.Equal(got, want[key]) {
			t.Fatalf("row %c at index %v: value: got %q, want %q", key, tx.Index(), got, want[key])
		}
		if got := Containers.Shared(tx, []byte{key}); got.GetId() != id(want[key]) {
			t.Fatalf("shared row %c at index %d: %v, want the id %s", key, tx.Index(), got, want[key])
		}
	}
	if tx.Err() != nil {
		t.Fatal(tx.Err())
	}
}

func TestChangedSince(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	expect := func(index uint64, change func(*Txn), after uint64, rows int, wantKnown bool) {
		t.Helper()
		tx := db.Update()
		change(tx)
		if err := tx.Commit(index, 1); err != nil {
			t.Fatal(err)
		}
		view := db.View()
		defer view.Discard()
		keys, known := Containers.ChangedSince(view, after)
		if known != wantKnown {
			t.Errorf("at %v after %v: known: got %v, want %v", index, after, known, wantKnown)
		}
		if known && len(keys) != rows {
			t.Errorf("at %v after %v: changed keys: got %v, want %v", index, after, len(keys), rows)
		}
	}
	expect(1, func(tx *Txn) { Containers.Put(tx, U64(1), &ompb.ContainerInfo{}) }, 0, 1, true)
	expect(2, func(tx *Txn) { Buckets.Put(tx, U64(1), &ompb.BucketInfo{}) }, 1, 0, true)
	expect(3, func(tx *Txn) { Containers.Delete(tx, U64(1)) }, 2, 1, true)
	expect(4, func(tx *Txn) {
		for id := range uint64(maxHotRows + 1) {
			Containers.Delete(tx, U64(id))
		}
	}, 3, 0, false)
	expect(5, func(tx *Txn) { Containers.Delete(tx, U64(1)) }, 4, 1, true)
}

// manyContainerRows returns enough writes to displace all earlier rows from hotRows.
func manyContainerRows() map[string][]byte {
	writes := map[string][]byte{}
	for i := range maxHotRows {
		writes["C"+strconv.Itoa(i)] = nil
	}
	return writes
}

// After a changed row has left the cache, an older view must not bring back the former content.
func TestOlderViewDoesNotFillTheCache(t *testing.T) {
	h, key := newHotRows(1), []byte("Crow")
	h.commit(map[string][]byte{string(key): []byte("new")}, 2)
	h.commit(manyContainerRows(), 3)
	for _, former := range [][]byte{[]byte("old"), nil} {
		h.add(key, former, 1)
		h.cacheDecoded(key, &ompb.ContainerInfo{}, 1)
		if row, ok := h.get(key, 3); ok {
			t.Fatalf("the newest view finds %q in the cache", row.value)
		}
	}
	h.add(key, []byte("new"), 3)
	h.cacheDecoded(key, &ompb.ContainerInfo{}, 1)
	switch row, ok := h.get(key, 3); {
	case !ok:
		t.Error("the cache lacks the row that the newest view has read")
	case string(row.value) != "new":
		t.Errorf(`the cache has %q, want "new"`, row.value)
	case row.decoded != nil:
		t.Errorf("the cache has the message of the older view: %v", row.decoded)
	}
	if row, ok := h.get(key, 1); ok {
		t.Errorf("the older view finds %q in the cache", row.value)
	}
}

func TestChangedSinceAdmitsForgottenWrites(t *testing.T) {
	h := newHotRows(1)
	tx := &Txn{db: &DB{hot: h}}
	h.commit(map[string][]byte{"Crow": nil}, 2)
	h.commit(manyContainerRows(), 3)
	if _, known := Containers.ChangedSince(tx, 1); known {
		t.Error("the list of changes counts as complete although a write was forgotten")
	}
	if keys, known := Containers.ChangedSince(tx, 2); !known {
		t.Error("the changes of the last commit: complete: got false, want true")
	} else if len(keys) != maxHotRows {
		t.Errorf("the changes of the last commit: keys: got %v, want %v", len(keys), maxHotRows)
	}
}
