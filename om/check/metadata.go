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
	keyUsers   map[string]keyUsers
	keySamples ompb.KeySamples
	// mend corrects the findings in mendable.
	mend     *ompb.Mend
	mendable map[*ompb.Finding]bool

	sum           rowSum
	versions      uint64
	blocks, bytes uint64  // that are in use
	highestIDs    blockID // the highest ids that a container and a block in use have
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

// recordedSum returns the number and the checksum of all rows, as om has recorded them with its last write. They are
// the last two of the four 8-byte numbers in the only row of appliedTable. Without a valid row, the result is zero.
func recordedSum(rows Rows) rowSum {
	if value := storedValue(rows, []byte{appliedTable}); len(value) == 32 {
		return rowSum{rows: number(value[16:]), hash: number(value[24:])}
	}
	return rowSum{}
}

// pass reads each row once.
type pass struct {
	metadata
	rows   Rows
	ledger *ledger

	buckets        map[uint64]*bucket
	counted        map[string]amount // by the row key of the counter
	recorded       map[string]amount
	nextVersion    uint64
	previousObject []byte // bucket and escaped name of the last row of versionTable
}

// rowsPerStep is the number of rows after which a pass reports its progress, and may rest.
const rowsPerStep = 1000

// checkMetadata checks that the rows of the metadata agree with each other, and returns the findings together with the
// planned corrections. progress is called with the fraction that is done, and can end the check with an error.
func checkMetadata(rows Rows, progress func(done float64) error) (*metadata, error) {
	result, err := crossCheckRows(rows, progress)
	if err != nil {
		return nil, err
	}

	// Now that all rows have been counted, verify the totals that the metadata records.
	result.checkSnapshotCounts()
	result.tallyUsage()
	result.compareCounters()
	result.checkRowSum()
	return &result.metadata, rows.Err()
}

// crossCheckRows checks every row, and reports the rows that are missing or unexpected according to other rows.
//
// To save memory, the first pass only sums up hashes of the expected and the found rows, in the hash bins of a ledger.
// That shows which bins contain a mismatch, but not which rows are at fault. If there are such bins, a second pass
// tracks their rows individually. The result is that of the last pass.
func crossCheckRows(rows Rows, progress func(done float64) error) (*pass, error) {
	ledger := newLedger()
	firstPass, err := readAll(rows, ledger, progress)
	if err != nil {
		return nil, err
	}
	trackedBins, mismatchedBins := ledger.endFirstPass()
	if mismatchedBins == 0 {
		return firstPass, nil
	}

	secondPass, err := readAll(rows, ledger, progress)
	if err != nil {
		return nil, err
	}
	for _, mismatch := range ledger.mismatches() {
		secondPass.explain(mismatch)
	}
	if untrackedBins := mismatchedBins - trackedBins; untrackedBins > 0 { // they did not fit into memory
		finding := secondPass.add(ompb.Finding_ERROR, KindReferences,
			"at least %d further rows disagree, which are too many to name", untrackedBins)
		secondPass.mendable[finding] = true // the check is repeated after the corrections, and then gets to these rows
	}
	return secondPass, nil
}

// checkRowSum compares the checksum of the rows that were read with the checksum that om maintains as it writes. A
// difference means that the database itself is damaged.
func (p *pass) checkRowSum() {
	written := recordedSum(p.rows)
	if p.sum == written {
		return
	}
	p.mend = &ompb.Mend{} // drop the planned corrections, since they were derived from damaged rows
	// A report takes only a limited number of errors, and a damaged database may have used them up. The root cause must
	// not be left out, so restart the count towards that limit. The errors found so far stay in the report.
	p.count[ompb.Finding_ERROR] = 0
	p.add(ompb.Finding_ERROR, KindRowSum,
		"the metadata server has %d rows with the sum %016x, but has written %d with the sum %016x",
		p.sum.rows, p.sum.hash, written.rows, written.hash)
}

// Metadata returns what is wrong with the rows, without a look at the datanodes.
func Metadata(rows Rows) ([]*ompb.Finding, *ompb.Mend, error) {
	m, err := checkMetadata(rows, func(float64) error { return nil })
	if err != nil {
		return nil, nil, err
	}
	return m.list, m.mend, nil
}

// newPass returns a pass that has not read any table yet.
func newPass(rows Rows, ledger *ledger) *pass {
	return &pass{
		metadata: metadata{
			names:      bucketNames{},
			keyUsers:   map[string]keyUsers{},
			keySamples: ompb.KeySamples{},
			mend:       &ompb.Mend{},
			mendable:   map[*ompb.Finding]bool{},
		},
		rows:        rows,
		ledger:      ledger,
		buckets:     map[uint64]*bucket{},
		counted:     map[string]amount{},
		recorded:    map[string]amount{},
		nextVersion: nextID(rows, "version"),
	}
}

// readAll makes one pass over the metadata, and checks each row. The ledger collects which rows were found and which
// rows they expect in other tables, for the caller to compare. progress is called with the fraction that is done.
func readAll(rows Rows, ledger *ledger, progress func(done float64) error) (*pass, error) {
	pass := newPass(rows, ledger)
	pass.loadBuckets() // first, because many other rows refer to buckets

	totalRows := float64(recordedSum(rows).rows + 1) // never 0, because it is the divisor
	for key, value := range rows.StoredRows(nil, nil) {
		if key[0] == appliedTable {
			continue // this row stores the checksum of all other rows, so it is not part of that checksum
		}
		pass.sum.add(key, withoutFormatByte(value)) // counts the row, and adds it to the checksum
		if err := pass.checkRow(key, value); err != nil {
			pass.add(ompb.Finding_ERROR, KindInvalidRow, "row %q cannot be read: %v", key, err)
		}

		if rowsRead := pass.sum.rows; rowsRead%rowsPerStep == 0 {
			if err := progress(min(float64(rowsRead)/totalRows, 1)); err != nil {
				return nil, err
			}
		}
	}
	return pass, rows.Err()
}

// checkRow passes a row to the check for its table. It returns an error only if the row cannot be decoded; other
// problems become findings. The rows of tables that are not listed here are accepted as they are.
func (p *pass) checkRow(key, value []byte) error {
	if len(value) == 0 || value[0] != rowFormat {
		return fmt.Errorf("its format is not %d", rowFormat)
	}
	table := key[0]
	name := key[1:]
	value = value[1:]
	switch table {
	case currentTable:
		return p.checkCurrentVersion(name, value)
	case versionTable:
		return p.checkNoncurrentVersion(name, value)
	case pastTable:
		return p.checkPastVersion(name, value)
	case removalTable:
		return p.checkRemoval(name, value)
	case freedLayoutTable:
		return p.checkFreedLayout(name, value)
	case uploadTable:
		return p.checkUpload(name, value)
	case completedTable:
		return p.checkCompletedUpload(name, value)
	case blockTable:
		return p.checkBlock(name, value)
	case referenceTable:
		return p.checkReference(name)
	case deletedTable:
		return p.checkDeletedBlock(name, value)
	case containerTable:
		return p.checkContainerRow(name, value)
	case missingTable:
		return p.checkMissingBlocks(name, value)
	case bucketTable:
		return p.checkBucket(name, value)
	case historyTable:
		return p.checkHistory(name, value)
	case snapshotTable:
		return p.checkSnapshot(name, value)
	case settingTable:
		return p.checkSettingChange(name, value)
	case volumeTable:
		return p.noteVolumeCounter(key, value)
	case usageTable:
		return p.noteUsageCounters(key, value)
	case markerTable, versionIDTable, s3NameTable:
		// An index entry is only recorded here. After the scan, it must match an entry that another row expects.
		p.ledger.addFoundOnce(table, key, value)
	case bodyTable, partTable, documentTable, completedAtTable:
		// Likewise, but only the key has to match.
		p.ledger.addFoundOnce(table, key, nil /* value */)
	}
	return nil
}

// expectRow records that a row with this key and value must exist. value is nil in tables where only the key matters.
//
// If the scan does not find the row, it reports the object that objectName returns. sourceRow, if not nil, is the key
// of the row from which the missing row can be rebuilt.
func (p *pass) expectRow(key, value []byte, objectName func() string, sourceRow []byte) {
	table := key[0]
	p.ledger.addExpected(table, key, value, objectName, sourceRow)
}

// invalid reports a row whose content breaks a rule. objectName is the affected object or bucket, if there is one.
func (p *pass) invalid(objectName, format string, args ...any) {
	finding := p.add(ompb.Finding_ERROR, KindInvalidRow, format, args...)
	p.addObject(finding, objectName)
}

// reportMissingRow reports that the named object or bucket depends on a row that does not exist.
func (p *pass) reportMissingRow(objectName, text string) {
	finding := p.add(ompb.Finding_ERROR, KindMissingRow, "%s", text)
	p.addObject(finding, objectName)
}
