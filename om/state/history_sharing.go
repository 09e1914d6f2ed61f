package state

import (
	"bytes"
	"math"
	"math/bits"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// sharingPage is the number of past versions and blocks after which a page of MeasureSharing ends.
const sharingPage = 2000

// SharingPage is what MeasureSharing has found in a part of a bucket's history.
type SharingPage struct {
	Shared    uint64 // bytes of BucketHistory.Bytes that take no space of their own
	Evictable uint64 // bytes of the blocks that only one past version has, if that version may be evicted
	Charged   uint64 // bytes of the blocks that only unprotected past versions have
	Examined  int    // past versions and blocks
	Next      []byte // where the next page begins; nil: this is the last page
}

// MeasureSharing examines one page of a bucket's past (soft-deleted) versions, and adds up three amounts:
//   - Shared bytes take no extra space, because something else uses the same blocks, for example after a rename.
//   - Evictable bytes would be freed by dropping the past versions that are not protected.
//   - Charged bytes count against the budgets of the history. Each block counts once and with its whole length, as in
//     Dropped.FreedBytes.
//
// pageToken is the Next of the previous page, or nil. dayAgo is the raft index of a day ago, or 0 if that is unknown.
// cutoffOf returns the cutoff of ProtectedBytes for any bucket.
func MeasureSharing(tx *table.Txn, bucket, dayAgo uint64, cutoffOf func(bucket uint64) uint64,
	pageToken []byte) (page SharingPage) {
	history := table.Histories.Get(tx, table.U64(bucket))
	references := table.References.Iter(tx, nil)
	defer references.Close()
	cutoff := cutoffOf(bucket)
	counter := chargeCounter{tx: tx, references: references, cutoffOf: cutoffOf, protected: map[string]bool{}}

	for past := range removals(tx, bucket, pageToken, present /* up to */, math.MaxInt /* limit */) {
		if page.Examined >= sharingPage {
			page.Next = past.removalRow()
			break
		}
		version := table.Past.Get(tx, past.row())
		own := ownBlocks(references, past.reference(), version)
		page.Shared += sharedBytes(version, own)
		page.Charged += counter.chargedBytes(history, past, version, own, cutoff)

		// A version is protected if the bucket may have had it a day ago, or if a snapshot or a fork pins it.
		existedDayAgo := version.GetWrittenIndex() <= dayAgo && dayAgo < past.removed.index
		mayHaveExistedDayAgo := dayAgo == 0 || existedDayAgo
		isProtected := mayHaveExistedDayAgo || past.pinned(history)
		if !isProtected {
			page.Evictable += soleBytes(tx, version)
		}
		page.Examined += 1 + len(version.GetBlocks())
	}
	return page
}

// soleBytes returns the total length of the blocks that only this version uses. That much space is certain to be freed
// if the version is evicted. A shared block does not count, because the other versions that use it may have to stay.
func soleBytes(tx *table.Txn, version *ompb.KeyInfo) (total uint64) {
	reader := &call{tx: tx}
	for _, block := range uniqueBlocks(version.GetBlocks()) {
		if row, _ := reader.blockRow(idOf(block)); row.refs == 1 { // a missing row has no references
			total += row.length
		}
	}
	return total
}

// ownBlocks returns the blocks of a past version that are not counted for another version or for an upload.
//
// references iterates over table.References, which lists the users of each block. versionRef is the name under which
// this version appears there.
func ownBlocks(references *table.Iter, versionRef reference, version *ompb.KeyInfo) map[blockID]bool {
	own := map[blockID]bool{}
	for _, block := range version.GetBlocks() {
		if id := idOf(block); !isCountedElsewhere(references, id, versionRef) {
			own[id] = true
		}
	}
	return own
}

// sharedBytes returns how much of a past version's size takes no extra space. own is the result of ownBlocks.
func sharedBytes(version *ompb.KeyInfo, own map[blockID]bool) uint64 {
	var stored, shared uint64
	for _, block := range version.GetBlocks() {
		stored += block.Length
		if !own[idOf(block)] {
			shared += block.Length
		}
	}
	if shared == 0 {
		return 0
	}

	// Encryption makes the stored blocks longer than the version's size, so scale the result: Size * shared / stored.
	// The product may need 128 bits.
	high, low := bits.Mul64(version.Size, shared)
	scaled, _ := bits.Div64(high, low, stored)
	return scaled
}

// isCountedElsewhere reports whether a block of a past version is counted for another user of that block. versionRef
// identifies the past version among the block's references.
//
// A shared block should be counted only once. Live versions and parts of uploads take precedence. If only past versions
// use the block, it is counted for the first of them.
func isCountedElsewhere(references *table.Iter, block blockID, versionRef reference) bool {
	// References are sorted by kind. Past versions come first, so any higher kind is a live version or a part.
	const lowestLiveKind = pastReferenceKind + 1
	if _, isLive := seekReference(references, block, lowestLiveKind); isLive {
		return true
	}

	firstPast, found := seekReference(references, block, pastReferenceKind)
	return found && !bytes.Equal(firstPast, versionRef)
}

// seekReference moves an iterator over table.References to a block's first reference whose kind is at least minKind,
// and returns that reference. The result is valid until the iterator moves again.
func seekReference(references *table.Iter, block blockID, minKind byte) (ref reference, found bool) {
	// A row key is the block's id followed by the reference, whose first byte is its kind.
	if !references.Seek(append(block.row(), minKind)) {
		return nil, false
	}
	return bytes.CutPrefix(references.Key(), block.row())
}
