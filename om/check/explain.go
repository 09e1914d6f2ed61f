package check

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// explain adds the findings for one mismatch between tables. All elements of rows have the same row key or block id.
// Each says how often other rows expect a certain value under that key, and how often the value was found.
func (p *pass) explain(rows []*account) {
	switch rows[0].table {
	case blockTable, referenceTable, deletedTable:
		// These three tables together say whether a block is in use, so they share one finding for the block.
		p.explainBlock(blockIDAt([]byte(rows[0].key)), rows)
		return
	}

	// A row with a wrong value shows up twice: the right value is missing, and the wrong value is unexpected. Only the
	// first of the two is reported.
	isMissing := func(row *account) bool { return row.found < row.expected }
	isAnyMissing := slices.ContainsFunc(rows, isMissing)
	for _, row := range rows {
		switch {
		case isMissing(row):
			finding := p.add(ompb.Finding_ERROR, KindMissingRow, "%s is missing or wrong (row %q)",
				describeRowOf(row.table), row.key)
			p.addObject(finding, row.objectName)
			p.mendable[finding] = p.addCorrection(row)
		case row.found > row.expected && !isAnyMissing:
			// An unexpected row is not removed, because it may be the last trace of a row that was lost.
			finding := p.add(ompb.Finding_ERROR, KindStrayRow, "%s belongs to nothing (row %q)",
				describeRowOf(row.table), row.key)
			p.addObject(finding, row.objectName)
		}
	}
}

// addCorrection plans to rebuild a missing row, and reports whether that is possible. Only index entries can be
// rebuilt, because they follow entirely from their source row: the version or the bucket that they point to.
func (p *pass) addCorrection(missing *account) bool {
	switch missing.table {
	case markerTable, versionIDTable:
		versionRow := missing.sourceRows[0]
		p.mend.Versions = append(p.mend.Versions, &ompb.VersionMend{Row: versionRow})
		return true
	case s3NameTable:
		bucketRow := missing.sourceRows[0]
		p.mend.S3Buckets = append(p.mend.S3Buckets, bucketRow)
		return true
	}
	return false
}

// describeRowOf returns the words by which a finding refers to a missing or unexpected row of the given table.
func describeRowOf(table byte) string {
	descriptions := map[byte]string{
		markerTable:      "the index entry of a delete marker",
		versionIDTable:   "the index entry of a version id",
		s3NameTable:      "the S3 name of a bucket",
		bodyTable:        "a list of blocks",
		partTable:        "a part of an upload",
		documentTable:    "a document of a bucket",
		completedAtTable: "the date of a completed upload",
		removalTable:     "the record of a removal",
		historyTable:     "the mark that keeps the state of a snapshot or a fork",
	}
	return descriptions[table]
}
