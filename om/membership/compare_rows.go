package membership

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// difference describes how the rows of another om differ from this one's after the same entry. It returns "" if they
// do not, or if the two have no sum of the same entry.
func difference(own, theirs []*ompb.RowSum) string {
	for _, a := range own {
		for _, b := range theirs {
			isSameEntry := a.Index == b.Index && a.Term == b.Term
			hasSameRows := a.Rows == b.Rows && a.Hash == b.Hash
			if isSameEntry && !hasSameRows {
				return fmt.Sprintf("after entry %d it has %d rows with the sum %016x, not %d with %016x",
					a.Index, b.Rows, b.Hash, a.Rows, a.Hash)
			}
		}
	}
	return ""
}

// differenceFromMajority finds out whether this om's rows are wrong. They are if more than half of the group reports
// one and the same other sum after the same log entry. It describes the difference, or returns "".
func differenceFromMajority(own []*ompb.RowSum, responses map[string]peerResponse, groupSize int) string {
	type rowSum struct{ index, term, rows, hash uint64 }
	votes := map[rowSum]map[string]bool{} // the ids of the oms that report each sum
	for id, a := range responses {
		for _, sum := range a.info.GetSums() {
			key := rowSum{sum.Index, sum.Term, sum.Rows, sum.Hash}
			if votes[key] == nil {
				votes[key] = map[string]bool{}
			}
			votes[key][id] = true
			hasMajority := 2*len(votes[key]) > groupSize
			if how := difference([]*ompb.RowSum{sum}, own); how != "" && hasMajority {
				return how
			}
		}
	}
	return ""
}

// compareRows ends this om if a majority of the group agrees on other rows. At its next start, it gets theirs. Without
// such a majority nobody knows which om is right, and the status reports the difference.
func (m *Member) compareRows(responses map[string]peerResponse) {
	own, err := m.node.RowSums()
	if err != nil {
		return // the om ends already
	}
	if how := differenceFromMajority(own, responses, max(len(m.cfg.Peers), len(m.node.Roles()))); how != "" {
		m.node.Diverge(how)
	}
}
