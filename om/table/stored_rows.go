package table

import (
	"iter"

	"github.com/dgraph-io/badger/v4"
)

// StoredRows yields the rows of a view whose keys begin with prefix, starting at startKey. It is meant for exports and
// for the check of the store, and bypasses all caches.
//
// The rows are exactly as badger stores them: the first byte of a key identifies the table, and the first byte of a
// value is the version of its format. Keys and values are valid only until the next row. An error ends the iteration;
// see Txn.Err.
func (t *Txn) StoredRows(prefix, startKey []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		// The last commit may still be on its way into badger.
		if err := t.lastWrite.wait(); err != nil {
			t.Fail(err)
		}

		it := t.badger.NewIterator(badger.IteratorOptions{Prefix: prefix})
		defer it.Close()
		var value []byte // reused for all rows
		for it.Seek(startKey); t.checkHealthy() && it.Valid(); it.Next() {
			var err error
			if value, err = it.Item().ValueCopy(value); err != nil {
				t.Fail(err)
				return
			}
			if !yield(it.Item().Key(), value) {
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
