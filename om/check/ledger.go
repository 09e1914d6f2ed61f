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

// account counts how often a row is expected by other rows, and how often it was found. The two must be equal.
type account struct {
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
	hash     maphash.Hash
	bins     []bin
	accounts map[rowContent]*account // nil in the first pass
}

func newLedger() *ledger { return &ledger{bins: make([]bin, bins)} }

// isFirstPass reports whether the ledger only adds up hashes, rather than counting individual rows.
func (l *ledger) isFirstPass() bool { return l.accounts == nil }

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

// countsOf returns the counters of how often a row was expected and found, and creates them on first use. To save
// memory, only the rows in hash bins that endFirstPass has selected get counters. For other rows, it returns nil.
func (l *ledger) countsOf(table byte, key, value []byte) *account {
	if !l.binOf(key).needsDetails {
		return nil
	}
	row := rowContent{table, string(key), string(value)}
	if l.accounts[row] == nil {
		l.accounts[row] = &account{rowContent: row}
	}
	return l.accounts[row]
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

	counts := l.countsOf(table, key, value)
	if counts == nil {
		return // the first pass has not singled out this row
	}
	counts.expected++
	counts.objectName = objectName()
	if sourceRow != nil {
		counts.sourceRows = append(counts.sourceRows, slices.Clone(sourceRow))
	}
}

// addFound records that a table contains a row with this key and value. times says how many calls of addExpected the
// row satisfies.
//
// If the row is suspected of a mismatch, addFound returns its counters, to which the caller can add details for the
// report. Otherwise it returns nil.
func (l *ledger) addFound(table byte, key, value []byte, times int64) *account {
	if l.isFirstPass() { // which only detects mismatches; the second pass identifies the rows
		l.addHash(table, key, value, -times)
		return nil
	}

	counts := l.countsOf(table, key, value)
	if counts != nil {
		counts.found += times
	}
	return counts
}

// addFoundOnce is addFound for a row that exactly one other row must expect.
func (l *ledger) addFoundOnce(table byte, key, value []byte) *account {
	return l.addFound(table, key, value, 1)
}

// endFirstPass selects the hash bins whose rows the second pass will count one by one.
//
// The first pass has added the hash of each expected row to a bin, and subtracted the hash of each row that it found.
// So a bin whose sum is not zero contains a mismatch. endFirstPass returns how many such bins it has selected, and how
// many there are. To bound the memory, it stops selecting once the bins have maxCollected entries in total.
func (l *ledger) endFirstPass() (selectedBins, mismatchedBins int) {
	l.accounts = map[rowContent]*account{} // switches to the second pass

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
func (l *ledger) mismatches() (groups [][]*account) {
	byKey := map[string][]*account{}
	for _, row := range l.accounts {
		byKey[row.key] = append(byKey[row.key], row)
	}

	isMismatch := func(row *account) bool { return row.expected != row.found }
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if slices.ContainsFunc(byKey[key], isMismatch) {
			groups = append(groups, byKey[key])
		}
	}
	return groups
}
