package check

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// explain adds the findings for one mismatch between tables, such as a version whose index entry is missing. All
// tallies are about the same row key or block id.
func (p *pass) explain(tallies []*rowTally) {
	first := tallies[0]
	switch first.table {
	case blockTable, referenceTable, deletedTable:
		// These three tables together say whether a block is in use, so they share one finding for the block.
		p.explainBlock(blockIDAt([]byte(first.key)), tallies)
	default:
		p.explainRow(tallies)
	}
}

// explainRow reports a row that is missing, has the wrong value, or should not exist.
//
// There is a tally for each value that was expected or found under the row's key. If the row should say A but says B,
// then A is missing and B is unexpected. That is a single problem, so only A is reported.
func (p *pass) explainRow(tallies []*rowTally) {
	isMissing := func(tally *rowTally) bool { return tally.found < tally.expected }
	isAnyMissing := slices.ContainsFunc(tallies, isMissing)
	for _, tally := range tallies {
		switch {
		case isMissing(tally):
			finding := p.add(ompb.Finding_ERROR, KindMissingRow, "%s is missing or wrong (row %q)",
				describeRowOf(tally.table), tally.key)
			p.addObject(finding, tally.objectName)
			canRebuild := p.planRebuild(tally)
			p.mendable[finding] = canRebuild
		case tally.found > tally.expected && !isAnyMissing:
			// An unexpected row is not removed, because it may be the last trace of a row that was lost.
			finding := p.add(ompb.Finding_ERROR, KindStrayRow, "%s belongs to nothing (row %q)",
				describeRowOf(tally.table), tally.key)
			p.addObject(finding, tally.objectName)
		}
	}
}

// planRebuild plans to rebuild a missing row, and reports whether that is possible. Only index entries can be
// rebuilt, because they follow entirely from their source row: the version or the bucket that they point to.
func (p *pass) planRebuild(missing *rowTally) bool {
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
