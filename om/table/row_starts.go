// This file lets a reader of a large object begin at the body row that has its range.

package table

import (
	"unsafe"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// RowStart has the totals of all body rows before one.
type RowStart struct {
	BlockBytes            uint64
	Parts, LastPart       uint32 // how many, and the number of the last
	PartBytes, StoredSize uint64 // of the parts, before and after their encryption
}

// rowStartsCache is how many bytes of row starts a database keeps: those of a thousand objects with 10,000 parts.
const rowStartsCache = 1 << 20

// rowStartsKey names a list of row starts. It never becomes stale, because only the last of a version's body rows can
// change, and no start includes that row.
type rowStartsKey struct {
	body            bodyRef
	chunk, overhead uint32
}

// RowStarts returns the start of each body row. storedSize adds the overhead of the encryption e to the size of a
// part. The caller must not modify the result.
func RowStarts(t *Txn, layout *ompb.Layout, e *ompb.Encryption,
	storedSize func(*ompb.Encryption, uint64) uint64) []RowStart {
	body := bodyOf(layout)
	key := rowStartsKey{body, e.GetChunk(), e.GetOverhead()}
	if starts, isCached := t.db.rowStarts.Get(key); isCached {
		return starts
	}
	starts := make([]RowStart, 1, body.rowCount)
	var sum RowStart
	for row := range body.rowCount - 1 {
		body.visit(t, row, blocksField, func(block []byte) bool {
			sum.BlockBytes += StoredBlock(block).Length()
			return true
		})
		body.visit(t, row, partsField, func(part []byte) bool {
			size := StoredPart(part).Size()
			sum.Parts++
			sum.LastPart = StoredPart(part).Number()
			sum.PartBytes += size
			sum.StoredSize += storedSize(e, size)
			return true
		})
		starts = append(starts, sum)
	}
	if t.isView() && t.err == nil { // the rows of another transaction may never be committed
		t.db.rowStarts.Add(key, starts, len(starts)*int(unsafe.Sizeof(sum)))
	}
	return starts
}
