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
	Examined  int    // past versions and blocks
	Next      []byte // where the next page begins; nil: this is the last page
}

// MeasureSharing examines a page of a bucket's past versions, beginning at the removal from. It adds up the shared
// bytes, which a live object, an upload or an earlier past version has too, as after a rename. It also adds up the
// bytes that an eviction would free. dayAgo is the raft index of a day ago; if it is 0 (unknown), nothing counts as
// evictable.
func MeasureSharing(tx *table.Txn, bucket, dayAgo uint64, from []byte) (page SharingPage) {
	h := table.Histories.Get(tx, table.U64(bucket))
	references := table.References.Iter(tx, nil)
	defer references.Close()
	for rm := range removals(tx, bucket, from, present, math.MaxInt) {
		if page.Examined >= sharingPage {
			page.Next = rm.removalRow()
			break
		}
		v := table.Past.Get(tx, rm.row())
		page.Shared += sharedBytes(references, rm.reference(), v)
		// A version that the bucket had a day ago is never evicted.
		existedDayAgo := v.GetWrittenIndex() <= dayAgo && dayAgo < rm.removed.index
		isGuarded := dayAgo == 0 || existedDayAgo
		if !isGuarded && !rm.pinned(h) {
			page.Evictable += soleBytes(tx, v)
		}
		page.Examined += 1 + len(v.GetBlocks())
	}
	return page
}

// soleBytes returns the bytes of a version's blocks that have no other reference, which might be protected.
func soleBytes(tx *table.Txn, v *ompb.KeyInfo) (sole uint64) {
	for _, piece := range uniqueBlocks(v.GetBlocks()) {
		if row, _ := (&call{tx: tx}).blockRow(idOf(piece)); row.refs == 1 {
			sole += row.length
		}
	}
	return sole
}

// sharedBytes returns the part of a past version's size that is counted elsewhere. own is the version's reference.
func sharedBytes(references *table.Iter, own reference, v *ompb.KeyInfo) uint64 {
	var stored, shared uint64
	for _, piece := range v.GetBlocks() {
		stored += piece.Length
		if isCountedElsewhere(references, idOf(piece), own) {
			shared += piece.Length
		}
	}
	if shared == 0 {
		return 0
	}
	// The blocks of an encrypted version are longer than its size. So the result is v.Size * shared / stored, with a
	// product of 128 bits.
	high, low := bits.Mul64(v.Size, shared)
	size, _ := bits.Div64(high, low, stored)
	return size
}

// isCountedElsewhere reports whether the bytes of a block count for something other than the past version whose
// reference is own. They count for a live version or a part if one refers to the block, and otherwise for the first
// past version that does.
func isCountedElsewhere(references *table.Iter, id blockID, own reference) bool {
	block := id.row()
	// The reference rows of a block are sorted by kind, and those of past versions come first. hasReferenceFrom moves
	// the iterator to the block's first reference of this kind or a later one.
	hasReferenceFrom := func(kind byte) bool {
		return references.Seek(append(id.row(), kind)) && bytes.HasPrefix(references.Key(), block)
	}
	if hasReferenceFrom(pastReferenceKind + 1) { // a later kind: the reference of a part or a version
		return true
	}
	// Only past versions refer to the block. Is the first of them another one than own?
	return hasReferenceFrom(pastReferenceKind) && !bytes.Equal(references.Key()[len(block):], own)
}
