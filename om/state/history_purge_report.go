// This file finds the purged versions whose bytes remain in other objects. It only reads: the response to a purge is
// stored in a row, so a more exact count in the state machine would change the result of logged requests.

package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// PurgeCandidate is a past version that a purge may drop.
type PurgeCandidate struct {
	row    []byte
	blocks []*commonpb.Block
}

// PurgeCandidates returns the past versions that one page of a purge would examine now. To bound the memory, it stops
// after as many blocks as one raft entry can release.
func PurgeCandidates(tx *table.Txn, r *ompb.PurgeHistory) (candidates []PurgeCandidate) {
	reader := &call{tx: tx}
	bucket, err := reader.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil { // the purge itself reports the error
		return nil
	}
	blockCount := 0
	for _, version := range reader.pastVersions(bucket, r.Prefix, r.After) {
		blocks := table.Past.Get(tx, version.row()).GetBlocks()
		candidates = append(candidates, PurgeCandidate{version.row(), blocks})
		blockCount += len(blocks)
		if blockCount > MaxBlockUpdates {
			break
		}
	}
	return candidates
}

// CountMayRemain returns how many of the versions that a purge has dropped may have a block that is still in use.
// candidates are from before the purge, and tx from afterwards. A dropped version that is not among the candidates
// counts too, for example if the request is a repetition.
func CountMayRemain(tx *table.Txn, candidates []PurgeCandidate, dropped *ompb.Dropped) uint64 {
	isInUse := func(block *commonpb.Block) bool { return BlockReferenced(tx, block.Id) }
	var gone, remaining uint64
	for _, candidate := range candidates {
		if table.Past.Head(tx, candidate.row) != nil {
			continue
		}
		gone++
		if slices.ContainsFunc(candidate.blocks, isInUse) {
			remaining++
		}
	}
	unseen := dropped.Objects - min(dropped.Objects, gone)
	return min(remaining+unseen, dropped.Objects) // some candidates may have expired meanwhile
}
