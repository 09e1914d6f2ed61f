package table

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
)

// Iter iterates over the rows of one table with a prefix, in byte order. Close it before the
// transaction ends. It may or may not see writes that are made after its creation.
type Iter struct {
	t            *Txn
	table        byte
	it           *badger.Iterator
	prefix       []byte   // with the table's byte
	buffered     []string // names of buffered rows under the prefix, sorted
	nextBuffered int
	current      []byte
	value        []byte // of a buffered row; nil: the current row is badger's
	ok           bool

	allVersions bool   // it also returns old versions and tombstones, and gaps are used; buffered is empty
	passed      []byte // with allVersions: the smallest key after the one that it has last left
}

func (t *Txn) iter(table byte, prefix []byte) *Iter {
	return t.iterWith(table, prefix, badger.IteratorOptions{AllVersions: t.writes == nil})
}

// iterWith returns an iterator over the rows of a table that have a prefix. It also sees the rows that badger lacks so
// far. Those are the writes of t, and the writes of the last commit while it is being stored in the background.
func (t *Txn) iterWith(table byte, prefix []byte, opts badger.IteratorOptions) *Iter {
	full := append([]byte{table}, prefix...)
	buffered := t.names(string(full))
	if t.writes == nil {
		// A view waits for that commit instead, because its shortcuts (gaps and SinceTs) know only badger's rows.
		t.Fail(t.lastWrite.wait())
	} else if t.lastWrite != nil {
		buffered = append(buffered, t.lastWrite.names(string(full))...)
	}
	slices.Sort(buffered)
	opts.Prefix = full
	return &Iter{
		t: t, table: table, prefix: full, it: t.b.NewIterator(opts), buffered: slices.Compact(buffered),
		allVersions: opts.AllVersions,
	}
}

// IterSince iterates over the rows of a view that were written after an index, and perhaps older ones. It reads only
// the files that have such rows.
func (r Raw) IterSince(t *Txn, index uint64) *Iter {
	// Without AllVersions, the rows that are left out are not taken for a gap in the table.
	return t.iterWith(r.prefix, nil, badger.IteratorOptions{SinceTs: index})
}

// WrittenSince returns the rows of IterSince. Each key and value is valid until the next one.
func (r Raw) WrittenSince(t *Txn, index uint64) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { r.IterSince(t, index).scan(nil, yield) }
}

// scan passes the rows at and after a key to yield until that returns false, and closes the iterator.
func (i *Iter) scan(from []byte, yield func(key, value []byte) bool) {
	defer i.Close()
	for more := i.Seek(from); more; more = more && i.Next() {
		i.Value(func(v []byte) error { more = yield(i.Key(), v); return nil })
	}
}

// Count returns the number of rows, but at most limit, and closes the iterator.
func (i *Iter) Count(limit int) (n int) {
	defer i.Close()
	if limit <= 0 || !i.Seek(nil) {
		return 0
	}
	n = 1
	for n < limit && i.Next() {
		n++
	}
	return n
}

// Close frees the iterator.
func (i *Iter) Close() { i.it.Close() }

// Seek moves to the first row at or after key (without the table's byte).
func (i *Iter) Seek(key []byte) bool {
	full := append([]byte{i.table}, key...)
	if bytes.Compare(full, i.prefix) < 0 {
		full = i.prefix
	}
	// In a view, badger also returns deleted rows, which seekInView skips.
	if i.allVersions {
		i.seekInView(full)
	} else {
		i.it.Seek(full)
	}
	// Seek in the buffered writes too. chooseRow then picks the smaller of the two rows.
	i.nextBuffered, _ = slices.BinarySearch(i.buffered, string(full))
	return i.chooseRow()
}

// Next moves to the next row and reports whether there is one.
func (i *Iter) Next() bool {
	if !i.ok {
		return false
	}
	switch {
	case i.value != nil: // the current row is a buffered one
		i.nextBuffered++
	case i.allVersions:
		// In a view, badger also returns old versions and deleted rows, so skip both.
		i.passVersions()
		i.passTombstones(i.passed)
	default:
		i.it.Next()
	}
	return i.chooseRow()
}

// chooseRow chooses the smaller of badger's row and the buffered row. A buffered row hides one of badger with the same
// key. It reports whether there is a row. i.value stays nil if the row is badger's.
func (i *Iter) chooseRow() bool {
	for i.t.intact() {
		badgerHasRow := i.it.ValidForPrefix(i.prefix)
		if i.nextBuffered == len(i.buffered) { // no buffered rows are left
			i.ok = badgerHasRow
			i.value = nil
			if badgerHasRow {
				i.current = i.it.Item().Key()
			}
			return i.ok
		}
		buffered := i.buffered[i.nextBuffered]
		if badgerHasRow {
			cmp := strings.Compare(buffered, string(i.it.Item().Key()))
			if cmp > 0 { // badger's row comes first
				i.ok = true
				i.value = nil
				i.current = i.it.Item().Key()
				return true
			}
			if cmp == 0 {
				i.it.Next()
			}
		}
		if value, _ := i.t.unstored(buffered); value != nil {
			i.ok = true
			i.value = value
			i.current = []byte(buffered)
			return true
		}
		i.nextBuffered++ // the buffered write is a deletion
	}
	i.ok = false
	return false
}

// Key returns the row's key without the table's byte. It is valid until the iterator moves.
func (i *Iter) Key() []byte { return i.current[1:] }

// Value calls f with the row's value, which is valid only inside f.
func (i *Iter) Value(f func([]byte) error) {
	if i.value != nil {
		i.t.decode(i.current, i.value, f)
		return
	}
	i.t.Fail(i.it.Item().Value(func(v []byte) error { i.t.decode(i.current, v, f); return nil }))
}
