package table

import "testing"

func TestReadAhead(t *testing.T) {
	db := open(t, t.TempDir())
	defer closed(t, db)
	set(t, db, 1, "kept", "old")
	set(t, db, 2, "changed", "old")
	set(t, db, 3, "deleted", "old")
	want := map[string]string{"kept": "old", "changed": "new", "deleted": "", "added": "new", "missing": ""}
	tx := db.Update()
	defer tx.Discard()
	tx.SetMeta("changed", []byte("new"))
	wait := tx.ReadAhead(func(view *Txn) {
		for name := range want {
			view.Meta(name)
		}
	})
	tx.SetMeta("added", []byte("new"))
	Extra.Delete(tx, []byte("deleted"))
	wait()
	tx.badger.Discard() // so every read from badger fails
	for name, value := range want {
		if got := string(tx.Meta(name)); got != value {
			t.Errorf("%v: got %q, want %q", name, got, value)
		} else if actual := tx.Err(); actual != nil {
			t.Errorf("error after reading %v: got %v, want none", name, actual)
		}
	}
}
