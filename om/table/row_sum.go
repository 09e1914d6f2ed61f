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

// maxRecentResults limits the memory of DB.resultSums.
const maxRecentResults = 10_000

// sumAfterWrites returns the Sum (the count and the checksum) of all rows after the transaction has committed. For each
// written row, it subtracts the Sum of the old value, and adds the Sum of the new value.
//
// It also updates the cache db.resultSums, which the caller must clear if it abandons the commit.
func (t *Txn) sumAfterWrites() Sum {
	before := *t // a copy without the writes, which therefore reads the old values
	before.writes = nil

	total := t.db.sum
	for name, stored := range t.writes {
		key := []byte(name)
		oldSum, isCached := t.db.takeResultSum(name)
		if !isCached {
			oldSum = before.readRowSum(key)
		}
		total = total.minus(oldSum)
		if stored == nil { // the row is deleted
			continue
		}

		newSum := sumOf(key, stored[1:]) // a Sum never covers the leading format byte
		total = total.plus(newSum)
		if name[0] == Results.prefix {
			// A row of Results is soon deleted, without being read first. Caching its Sum saves a read then.
			t.db.resultSums[name] = newSum
		}
	}

	if len(t.db.resultSums) > maxRecentResults {
		clear(t.db.resultSums)
	}
	if before.err != nil {
		t.Fail(before.err)
	}
	return total
}

// takeResultSum removes the checksum of a row from the cache, and returns it. Only recently written rows of the table
// Results are cached. The caller holds db.writer.
func (db *DB) takeResultSum(key string) (sum Sum, found bool) {
	if key[0] != Results.prefix {
		return Sum{}, false
	}
	sum, found = db.resultSums[key]
	delete(db.resultSums, key)
	return sum, found
}

// readRowSum reads a row and returns its checksum, or the zero Sum if the row does not exist.
func (t *Txn) readRowSum(key []byte) (sum Sum) {
	t.get(key, func(value []byte) error {
		sum = sumOf(key, value)
		return nil
	})
	return sum
}

// sumVerifier compares all rows of a database with the Sum in its applied row.
type sumVerifier struct{ computed, recorded Sum }

// add adds a stored row to the computed checksum of the database.
//
// One row is special: in the applied row, each commit records the checksum of all other rows. add keeps that recorded
// value, so that check can compare the two.
func (c *sumVerifier) add(key, stored []byte) (err error) {
	if len(stored) == 0 || stored[0] != format {
		return fmt.Errorf("%w: row %q has an unknown format", ErrCorrupt, key)
	}
	value := stored[1:]

	// The first byte of a key identifies the table, and the applied row has a table to itself.
	if key[0] == appliedRowKey[0] {
		_, c.recorded, err = decodeApplied(value)
		return err
	}
	c.computed = c.computed.plus(sumOf(key, value))
	return nil
}

func (c *sumVerifier) check() error {
	if c.computed != c.recorded {
		return fmt.Errorf("%w: there are %v, but there should be %v", ErrCorrupt, c.computed, c.recorded)
	}
	return nil
}
