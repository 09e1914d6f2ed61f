package table

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"
)

// Sum is the number of some rows, and the sum of their hashes modulo 2^64. It does not depend on the order of the rows.
//
// Invariant: the applied row has the Sum of all other rows at its index. A commit adds what it writes, and subtracts
// what that replaces. So if badger loses a row or brings an old one back, the rows differ from their Sum from then on,
// even if that row is written again later.
type Sum struct{ Rows, Hash uint64 }

// sumOf returns the Sum of one row. value is without the format byte.
func sumOf(key, value []byte) Sum {
	var both [16]byte
	binary.LittleEndian.PutUint64(both[:], xxh3.Hash(key))
	binary.LittleEndian.PutUint64(both[8:], xxh3.Hash(value))
	return Sum{1, xxh3.Hash(both[:])}
}

func (s Sum) plus(o Sum) Sum  { return Sum{s.Rows + o.Rows, s.Hash + o.Hash} }
func (s Sum) minus(o Sum) Sum { return Sum{s.Rows - o.Rows, s.Hash - o.Hash} }

// String returns the Sum in words.
func (s Sum) String() string { return fmt.Sprintf("%d rows with the sum %016x", s.Rows, s.Hash) }

// StateSum returns the Sum of the rows that All returns in a view, without reading them. Oms that have applied the same
// entries have the same StateSum.
func (t *Txn) StateSum() Sum {
	_, sum := t.appliedRow()
	for key, value := range Extra.Scan(t, nil, nil) {
		sum = sum.minus(sumOf(Extra.key(key), value))
	}
	return sum
}

// maxRecentResults limits the memory of DB.results.
const maxRecentResults = 10_000

// sumAfterWrites returns the Sum of all rows after the commit of t. For each written row, it subtracts the hash of the
// old value, and adds that of the new one.
//
// The old value is usually in memory, because the request has read it. Rows of the table Results are the exception:
// they are soon deleted without being read. So DB.results caches their hashes.
func (t *Txn) sumAfterWrites() Sum {
	sum := t.db.sum
	results := t.db.results
	before := *t // a copy without the writes, which reads the old values
	before.writes = nil
	for name, value := range t.writes {
		key := []byte(name)
		isResult := name[0] == Results.prefix
		old := Sum{}
		known := false
		if isResult {
			old, known = results[name]
			delete(results, name)
		}
		if !known {
			before.get(key, func(v []byte) error { old = sumOf(key, v); return nil })
		}
		sum = sum.minus(old)
		if value != nil {
			written := sumOf(key, value[1:]) // without the format byte
			sum = sum.plus(written)
			if isResult {
				results[name] = written
			}
		}
	}
	if len(results) > maxRecentResults {
		clear(results)
	}
	t.Fail(before.err)
	return sum
}

// tally compares all rows of a database with the Sum in its applied row.
type tally struct{ found, recorded Sum }

// add takes one stored row into account. The applied row has the recorded Sum, and all other rows add up to the Sum
// that is found.
func (c *tally) add(key, value []byte) (err error) {
	switch {
	case len(value) == 0 || value[0] != format:
		return fmt.Errorf("%w: row %q has an unknown format", ErrCorrupt, key)
	case key[0] == appliedRowKey[0]:
		_, c.recorded, err = decodeApplied(value[1:])
	default:
		c.found = c.found.plus(sumOf(key, value[1:]))
	}
	return err
}

func (c *tally) check() error {
	if c.found != c.recorded {
		return fmt.Errorf("%w: there are %v, but there should be %v", ErrCorrupt, c.found, c.recorded)
	}
	return nil
}
