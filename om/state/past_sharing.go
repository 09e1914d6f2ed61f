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

// MeasureSharing finds the bytes of a bucket's past versions that are counted elsewhere: those that an object or an
// upload of any bucket has too, as after a rename, and those that an earlier past version has. Versions that were
// written up to the raft index old count as older than a day; 0 means that all may be.
func MeasureSharing(tx *table.Txn, bucket, old uint64, from []byte) (page SharingPage) {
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
		existedDayAgo := v.GetWrittenIndex() <= old && old < rm.removed.index
		isGuarded := old == 0 || existedDayAgo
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

// isCountedElsewhere reports whether a block belongs to something else than the past version with the reference own. A
// block that only past versions have belongs to the first of them. Their references sort before all others.
func isCountedElsewhere(references *table.Iter, id blockID, own reference) bool {
	block := id.row()
	hasReferenceFrom := func(kind byte) bool {
		return references.Seek(append(id.row(), kind)) && bytes.HasPrefix(references.Key(), block)
	}
	if hasReferenceFrom(pastReferenceKind + 1) { // a later kind: the reference of a part or a version
		return true
	}
	return hasReferenceFrom(pastReferenceKind) && !bytes.Equal(references.Key()[len(block):], own)
}
