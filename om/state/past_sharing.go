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
	Shared   uint64 // bytes of BucketHistory.Bytes that take no space of their own
	Examined int    // past versions and blocks
	Next     []byte // where the next page begins; nil: this is the last page
}

// MeasureSharing finds the bytes of a bucket's past versions that are counted elsewhere: those that an object or an
// upload of any bucket has too, as after a rename, and those that an earlier past version has.
func MeasureSharing(tx *table.Txn, bucket uint64, from []byte) (page SharingPage) {
	references := table.References.Iter(tx, nil)
	defer references.Close()
	for rm := range removals(tx, bucket, from, present, math.MaxInt) {
		if page.Examined >= sharingPage {
			page.Next = rm.removalRow()
			break
		}
		v := table.Past.Get(tx, rm.row())
		page.Shared += sharedBytes(references, rm.reference(), v)
		page.Examined += 1 + len(v.GetBlocks())
	}
	return page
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
	// The blocks of an encrypted version are longer than its size.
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
	if hasReferenceFrom(pastReferenceKind + 1) {
		return true
	}
	return hasReferenceFrom(pastReferenceKind) && !bytes.Equal(references.Key()[len(block):], own)
}
