package check

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// explain turns the accounts of one block or row into findings. An account says how often other rows need a fact
// (expected), and how often the tables have it (stated).
func (p *pass) explain(accounts []*account) {
	if first := accounts[0]; slices.Contains([]byte{blockTable, referenceTable, deletedTable}, first.table) {
		p.explainBlock(blockIDAt([]byte(first.subject)), accounts)
		return
	}
	// A row with a wrong value is both missing and stray. It is reported only once, as "missing or wrong".
	isAlsoMissing := slices.ContainsFunc(accounts, func(a *account) bool { return a.expected > a.stated })
	for _, a := range accounts {
		switch {
		case a.expected > a.stated:
			finding := p.add(ompb.Finding_ERROR, KindMissingRow, "%s is missing or wrong (row %q)",
				purpose(a.table), a.subject)
			p.addObject(finding, a.holder)
			p.mendable[finding] = p.addCorrection(a)
		case a.expected < a.stated && !isAlsoMissing:
			finding := p.add(ompb.Finding_ERROR, KindStrayRow, "%s belongs to nothing (row %q)",
				purpose(a.table), a.subject)
			p.addObject(finding, a.holder)
		}
	}
}

// addCorrection adds a correction to p.mend if the missing row of an account can be computed from the row that expects
// it, which is a.sources[0]. It reports whether it has added one.
func (p *pass) addCorrection(a *account) bool {
	switch a.table {
	case markerTable, versionIDTable:
		p.mend.Versions = append(p.mend.Versions, &ompb.VersionMend{Row: a.sources[0]})
	case s3NameTable:
		p.mend.S3Buckets = append(p.mend.S3Buckets, a.sources[0])
	default:
		return false
	}
	return true
}

// purpose describes a fact of a table.
func purpose(table byte) string {
	return map[byte]string{
		markerTable: "the index entry of a delete marker", versionIDTable: "the index entry of a version id",
		s3NameTable: "the S3 name of a bucket", bodyTable: "a list of blocks", partTable: "a part of an upload",
		documentTable: "a document of a bucket", completedAtTable: "the date of a completed upload",
		removalTable: "the record of a removal", historyTable: "the mark that keeps the state of a snapshot or a fork",
	}[table]
}
