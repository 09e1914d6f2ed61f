// Tables that must agree are compared as in double-entry bookkeeping. For example, an object expects a reference row
// for each of its blocks, and the scan of the reference table finds these rows. Both sides are entered into the ledger,
// where they must cancel out.
//
// Looking up each expected row would be slow, and remembering all of them would take too much memory. So the first pass
// only adds up hashes, in a fixed number of bins. If a bin does not come out at zero, a second pass counts the rows of
// that bin one by one.

package check

import (
	"hash/maphash"
	"maps"
	"slices"
)

const (
	bins = 1 << 16
	// maxCollected is the number of entries that the second pass keeps in memory, unless a single bin has more.
	maxCollected = 200_000
)

// rowContent is a row, or the part of a row, that two tables must agree on.
type rowContent struct {
	table byte
	key   string // the row key; in the tables about blocks, the block id. It selects the bin.
	value string // empty if only the existence of the row matters
}

// rowTally counts how often a row is expected by other rows, and how often it was found. The two must be equal.
type rowTally struct {
	rowContent
	expected, found int64
	objectName      string   // the affected object or bucket, for the report
	sourceRows      [][]byte // the keys of the rows that a correction needs
}

type bin struct {
	sum          uint64
	entries      uint32
	needsDetails bool // the second pass counts the rows of this bin one by one
}

type ledger struct {
	hash    maphash.Hash
	bins    []bin
	tallies map[rowContent]*rowTally // nil in the first pass
}

func newLedger() *ledger { return &ledger{bins: make([]bin, bins)} }

// isFirstPass reports whether the ledger only adds up hashes, rather than counting individual rows.
func (l *ledger) isFirstPass() bool { return l.tallies == nil }

// binOf returns the hash bin of a key. It leaves the key in l.hash, so that the caller can extend the hash.
func (l *ledger) binOf(key []byte) *bin {
	l.hash.Reset()
	l.hash.Write(key)
	return &l.bins[l.hash.Sum64()%bins]
}

// addHash adds the hash of a row, multiplied by weight, to the sum of the key's hash bin. Expected rows have a positive
// weight and found rows a negative one, so the sum ends at zero if exactly the expected rows were found.
func (l *ledger) addHash(table byte, key, value []byte, weight int64) {
	bin := l.binOf(key) // starts l.hash with the key
	l.hash.WriteByte(table)
	l.hash.Write(value)
	bin.sum += uint64(weight) * l.hash.Sum64()
	bin.entries++
}

// tallyOf returns the tally of how often a row was expected and found, and creates it on first use.
//
// A tally for every row would not fit into memory. So keys are hashed into bins, and a first pass over the metadata has
// marked the bins that contain a mismatch. For a row in an unmarked bin, tallyOf returns nil.
func (l *ledger) tallyOf(table byte, key, value []byte) *rowTally {
	if !l.binOf(key).needsDetails {
		return nil
	}
	row := rowContent{table, string(key), string(value)}
	if l.tallies[row] == nil {
		l.tallies[row] = &rowTally{rowContent: row}
	}
	return l.tallies[row]
}

// addExpected records that a table must contain a row with this key and value. A matching call of addFound cancels it.
//
// The other arguments matter only if the row turns out to be missing. objectName names the affected object for the
// report. sourceRow, if not nil, is the key of the row from which the missing row can be rebuilt.
func (l *ledger) addExpected(table byte, key, value []byte, objectName func() string, sourceRow []byte) {
	if l.isFirstPass() { // which only detects mismatches; the second pass identifies the rows
		l.addHash(table, key, value, +1)
		return
	}

	counts := l.tallyOf(table, key, value)
	if counts == nil {
		return // the first pass has not singled out this row
	}
	counts.expected++
	counts.objectName = objectName()
	if sourceRow != nil {
		counts.sourceRows = append(counts.sourceRows, slices.Clone(sourceRow))
	}
}

// addFound records that the scan has found a row. It cancels out the given number of addExpected calls for the same
// row. Whatever has not cancelled out after the scan is an inconsistency.
func (l *ledger) addFound(table byte, key, value []byte, times int64) {
	if l.isFirstPass() {
		// The first pass only detects mismatches. addExpected adds the row's hash to a sum, and this call subtracts it,
		// so the sum returns to zero if the two agree.
		l.addHash(table, key, value, -times)
		return
	}

	// The second pass identifies the rows at fault. It keeps tallies only for rows whose sum did not return to zero.
	if tally := l.tallyOf(table, key, value); tally != nil {
		tally.found += times
	}
}

// addFoundOnce is addFound for a row that exactly one other row must expect.
func (l *ledger) addFoundOnce(table byte, key, value []byte) {
	l.addFound(table, key, value, 1)
}

// addFoundWithName records that the scan has found a row that belongs to the named object or bucket.
//
// The ledger matches the rows that exist against the rows that the rest of the metadata says should exist. If this row
// turns out to be a stray, the report shows objectName.
func (l *ledger) addFoundWithName(table byte, key, value []byte, objectName func() string) {
	l.addFoundOnce(table, key, value)
	if l.isFirstPass() {
		return // the first scan only detects mismatches; a second scan keeps a tally for each suspect row
	}
	if tally := l.tallyOf(table, key, value); tally != nil {
		tally.objectName = objectName()
	}
}

// addFoundDeletion records that the scan has found a block in the deletion queue, under the key queueRow.
func (l *ledger) addFoundDeletion(id blockID, queueRow []byte) {
	l.addFoundOnce(deletedTable, id.bytes(), nil /* value */)
	if l.isFirstPass() {
		return // the first scan only detects mismatches; a second scan keeps a tally for each suspect row
	}
	if tally := l.tallyOf(deletedTable, id.bytes(), nil /* value */); tally != nil {
		// Remember the key, so that the entry can be removed from the queue if the block turns out to be in use.
		tally.sourceRows = append(tally.sourceRows, slices.Clone(queueRow))
	}
}

// endFirstPass selects the hash bins whose rows the second pass will count one by one.
//
// The first pass has added the hash of each expected row to a bin, and subtracted the hash of each row that it found.
// So a bin whose sum is not zero contains a mismatch. endFirstPass returns how many such bins it has selected, and how
// many there are. To bound the memory, it stops selecting once the bins have maxCollected entries in total.
func (l *ledger) endFirstPass() (selectedBins, mismatchedBins int) {
	l.tallies = map[rowContent]*rowTally{} // switches to the second pass

	selectedEntries := 0
	for i := range l.bins {
		bin := &l.bins[i]
		if bin.sum == 0 {
			continue
		}
		mismatchedBins++
		if selectedEntries < maxCollected {
			bin.needsDetails = true
			selectedBins++
			selectedEntries += int(bin.entries)
		}
	}
	return selectedBins, mismatchedBins
}

// mismatches returns the rows that were found more or less often than expected, grouped and sorted by their key (a row
// key or a block id). Each group also includes the correct rows with the same key, which help to explain the mismatch.
func (l *ledger) mismatches() (groups [][]*rowTally) {
	byKey := map[string][]*rowTally{}
	for _, row := range l.tallies {
		byKey[row.key] = append(byKey[row.key], row)
	}

	isMismatch := func(row *rowTally) bool { return row.expected != row.found }
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if slices.ContainsFunc(byKey[key], isMismatch) {
			groups = append(groups, byKey[key])
		}
	}
	return groups
}
