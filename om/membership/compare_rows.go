package membership

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// difference compares the table checksums of two oms, and describes the first mismatch, or returns "" if there is none.
// Checksums are comparable only if they were taken after the same raft entry.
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

// differenceFromMajority describes how this om's rows differ from the rows of the majority of the group. own holds this
// om's checksums of its rows after some recent log entries. The result is "" unless more than half of the group agrees
// on a checksum that contradicts one in own.
func differenceFromMajority(own []*ompb.RowSum, responses map[string]peerResponse, groupSize int) string {
	for _, agreed := range majoritySums(responses, groupSize) {
		if description := difference([]*ompb.RowSum{agreed}, own); description != "" {
			return description
		}
	}
	return ""
}

// majoritySums returns the checksums of rows that more than half of the group reports for the same log entry. The
// result may contain duplicates.
func majoritySums(responses map[string]peerResponse, groupSize int) (agreed []*ompb.RowSum) {
	type rowSum struct{ index, term, rows, hash uint64 }
	reportedBy := map[rowSum]map[string]bool{} // sets of ids, because an om may list a sum twice
	for id, response := range responses {
		for _, sum := range response.info.GetSums() {
			key := rowSum{sum.Index, sum.Term, sum.Rows, sum.Hash}
			if reportedBy[key] == nil {
				reportedBy[key] = map[string]bool{}
			}
			reportedBy[key][id] = true
			if len(reportedBy[key]) > groupSize/2 {
				agreed = append(agreed, sum)
			}
		}
	}
	return agreed
}

// compareRows stops this om if the checksums in the responses show that its rows differ from those of the majority. At
// its next start, the om then gets a new copy of the metadata from the group.
//
// If the oms disagree and no majority exists, nobody knows which om is right. All of them keep running, and the status
// reports the difference.
func (m *Member) compareRows(responses map[string]peerResponse) {
	ownSums, err := m.node.RowSums()
	if err != nil {
		return // the table is closed or has failed, so this om is stopping anyway
	}
	// The settings and raft may list different oms. A majority of the longer list is required.
	groupSize := max(len(m.cfg.Peers), len(m.node.Roles()))
	if description := differenceFromMajority(ownSums, responses, groupSize); description != "" {
		m.node.Diverge(description)
	}
}
