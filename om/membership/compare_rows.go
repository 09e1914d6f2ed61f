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

// outvoted describes how this om's rows differ from those on which more than half of the group agrees after the same
// entry. It returns "" if there is no such majority against this om. oms is the size of the group.
func outvoted(own []*ompb.RowSum, responses map[string]peerResponse, oms int) string {
	type rowSum struct{ index, term, rows, hash uint64 }
	votes := map[rowSum]map[string]bool{} // the ids of the oms that report each sum
	for id, a := range responses {
		for _, sum := range a.info.GetSums() {
			name := rowSum{sum.Index, sum.Term, sum.Rows, sum.Hash}
			if votes[name] == nil {
				votes[name] = map[string]bool{}
			}
			votes[name][id] = true
			hasMajority := 2*len(votes[name]) > oms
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
	if how := outvoted(own, responses, max(len(m.cfg.Peers), len(m.node.Roles()))); how != "" {
		m.node.Diverge(how)
	}
}
