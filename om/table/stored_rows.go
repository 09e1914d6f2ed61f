package table

import (
	"iter"

	"github.com/dgraph-io/badger/v4"
)

// StoredRows returns the rows of a view as badger has them, with the table's byte and the format byte. It begins at the
// row key from, and ends with the last one that has the prefix. Keys and values are valid for one iteration.
//
// StoredRows and StoredRow are for exports and for the check of the store. They use no cache, and decode nothing.
func (t *Txn) StoredRows(prefix, from []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		// The last commit may still be on its way into badger. Fail ignores a nil error.
		t.Fail(t.lastWrite.wait())
		it := t.b.NewIterator(badger.IteratorOptions{Prefix: prefix})
		defer it.Close()
		var value []byte
		var err error
		for it.Seek(from); t.intact() && it.Valid(); it.Next() {
			value, err = it.Item().ValueCopy(value)
			t.Fail(err)
			if err != nil || !yield(it.Item().Key(), value) {
				return
			}
		}
	}
}

// StoredRow returns the value of one such row, nil if it does not exist.
func (t *Txn) StoredRow(key []byte) []byte {
	t.Fail(t.lastWrite.wait())
	value, _ := t.load(key)
	return value
}
