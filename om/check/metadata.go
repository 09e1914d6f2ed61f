package check

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// metadata is the result of comparing all rows at one index with each other.
type metadata struct {
	findings
	names bucketNames
	// keyUsers names some of the objects that need each encryption key, by DataKey.WrappedBy.
	keyUsers   map[string][]string
	keySamples ompb.KeySamples
	// mend corrects the findings in mendable.
	mend     *ompb.Mend
	mendable map[*ompb.Finding]bool

	sum           rowSum
	sumDiffers    bool
	versions      uint64
	blocks, bytes uint64  // that are in use
	newest        blockID // the highest ids that a container and a block in use have
}

// rowSum is the number of rows and the sum of their hashes.
type rowSum struct{ rows, hash uint64 }

func (s *rowSum) add(key, value []byte) {
	var hashes [16]byte
	binary.LittleEndian.PutUint64(hashes[:], xxh3.Hash(key))
	binary.LittleEndian.PutUint64(hashes[8:], xxh3.Hash(value))
	s.rows++
	s.hash += xxh3.Hash(hashes[:])
}

// recordedSum returns what the applied row says about the other rows.
func recordedSum(rows Rows) rowSum {
	if value := storedValue(rows, []byte{appliedTable}); len(value) == 32 {
		return rowSum{number(value[16:]), number(value[24:])}
	}
	return rowSum{}
}

// pass reads each row once.
type pass struct {
	metadata
	rows   Rows
	ledger *ledger

	buckets     map[uint64]*bucket
	counted     map[string]amount // by the row key of the counter
	recorded    map[string]amount
	nextVersion uint64
	lastKey     []byte // bucket and escaped name of the last row of versionTable
}

// rowsPerStep is the number of rows after which a pass reports its progress, and may rest.
const rowsPerStep = 1000

// checkMetadata compares the rows with each other. step gets the fraction that is done, and can end the check.
func checkMetadata(rows Rows, step func(done float64) error) (*metadata, error) {
	l := newLedger()
	p, err := readAll(rows, l, step)
	if err != nil {
		return nil, err
	}
	if chosen, unbalanced := l.endFirstPass(); unbalanced > 0 {
		// The first pass has only shown that some rows disagree. A second one finds out which.
		if p, err = readAll(rows, l, step); err != nil {
			return nil, err
		}
		for _, accounts := range l.unbalanced() {
			p.explain(accounts)
		}
		if chosen < unbalanced { // the second pass could look at only some of the mismatches
			finding := p.add(ompb.Finding_ERROR, KindReferences,
				"at least %d further rows disagree, which are too many to name", unbalanced-chosen)
			p.mendable[finding] = true // later rounds of corrections get to these rows
		}
	}
	p.checkSnapshotCounts()
	p.tallyUsage()
	p.compareCounters()
	// om keeps a checksum of all rows that it has written. A mismatch means that the tables themselves are damaged.
	if want := recordedSum(rows); p.sum != want {
		p.sumDiffers = true
		p.mend = &ompb.Mend{}           // no correction may be derived from damaged rows
		p.count[ompb.Finding_ERROR] = 0 // so that the limit on findings never omits this one
		p.add(ompb.Finding_ERROR, KindRowSum,
			"the metadata server has %d rows with the sum %016x, but has written %d with the sum %016x",
			p.sum.rows, p.sum.hash, want.rows, want.hash)
	}
	return &p.metadata, rows.Err()
}

// Metadata returns what is wrong with the rows, without a look at the datanodes.
func Metadata(rows Rows) ([]*ompb.Finding, *ompb.Mend, error) {
	m, err := checkMetadata(rows, func(float64) error { return nil })
	if err != nil {
		return nil, nil, err
	}
	return m.list, m.mend, nil
}

// readAll makes one pass over all rows: it checks each by itself, and enters its facts into the ledger. step gets the
// progress, between 0 and 1.
func readAll(rows Rows, l *ledger, step func(done float64) error) (*pass, error) {
	p := &pass{
		metadata: metadata{names: bucketNames{}, mend: &ompb.Mend{}, mendable: map[*ompb.Finding]bool{}},
		rows:     rows, ledger: l, buckets: map[uint64]*bucket{}, counted: map[string]amount{},
		recorded: map[string]amount{}, nextVersion: nextID(rows, "version"),
	}
	p.keyUsers = map[string][]string{}
	p.keySamples = ompb.KeySamples{}
	p.loadBuckets()
	all := float64(recordedSum(rows).rows + 1) // never 0, because it is the divisor
	for key, value := range rows.StoredRows(nil, nil) {
		if key[0] == appliedTable {
			continue // it holds the sum of the other rows
		}
		if err := p.anyRow(key, value); err != nil {
			p.add(ompb.Finding_ERROR, KindInvalidRow, "row %q cannot be read: %v", key, err)
		}
		if p.sum.rows%rowsPerStep == 0 {
			if err := step(min(float64(p.sum.rows)/all, 1)); err != nil {
				return nil, err
			}
		}
	}
	return p, rows.Err()
}

// anyRow checks a row, and enters its facts into the ledger. It returns an error if the row cannot be decoded.
func (p *pass) anyRow(key, value []byte) error {
	p.sum.add(key, withoutFormatByte(value))
	if len(value) == 0 || value[0] != rowFormat {
		return fmt.Errorf("its format is not %d", rowFormat)
	}
	table := key[0]
	name := key[1:]
	value = value[1:]
	switch table {
	case currentTable:
		return p.currentVersion(name, value)
	case versionTable:
		return p.olderVersion(name, value)
	case pastTable:
		return p.pastVersion(name, value)
	case removalTable:
		return p.removal(name, value)
	case freedLayoutTable:
		return p.freedLayout(name, value)
	case uploadTable:
		return p.upload(name, value)
	case completedTable:
		return p.completedUpload(name, value)
	case blockTable:
		return p.block(name, value)
	case referenceTable:
		return p.reference(name)
	case deletedTable:
		return p.deletedBlock(name, value)
	case containerTable:
		return p.container(name, value)
	case missingTable:
		return p.missingBlocks(name, value)
	case bucketTable:
		return p.bucket(name, value)
	case historyTable:
		return p.history(name, value)
	case snapshotTable:
		return p.snapshot(name, value)
	case settingTable:
		return p.settingChange(name, value)
	case volumeTable, usageTable:
		return p.counter(key, value)
	case markerTable, versionIDTable, s3NameTable:
		p.ledger.state(table, key, value, 1) // another row must expect this row, with exactly this value
	case bodyTable, partTable, documentTable, completedAtTable:
		p.ledger.state(table, key, nil, 1) // another row must expect this row, with any value
	}
	return nil
}

// expectRow notes that a row must exist. value is nil if it does not follow from other rows.
func (p *pass) expectRow(key, value []byte, holder func() string, source []byte) {
	p.ledger.expect(key[0], key, value, holder, source)
}

// invalid reports a row that breaks a rule by itself.
func (p *pass) invalid(holder, format string, args ...any) {
	p.addObject(p.add(ompb.Finding_ERROR, KindInvalidRow, format, args...), holder)
}
