// This file reads the body rows of a version piece by piece, so that memory does not grow with the object.

package table

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The numbers of the fields that are read without decoding their messages.
const (
	blocksField = 9
	partsField  = 10
	blockLength = 5
	partNumber  = 1
	partSize    = 2
)

// LayoutKey returns the row key of a layout in FreedLayouts.
func LayoutKey(l *ompb.Layout) []byte { return PositionKey(l.GetIndex(), l.GetOrdinal()) }

func bodyOf(l *ompb.Layout) bodyRef {
	return bodyRef{rowCount: l.GetRows(), index: l.GetIndex(), ordinal: l.GetOrdinal()}
}

func (b bodyRef) layout() *ompb.Layout {
	if b.rowCount == 0 {
		return nil
	}
	return &ompb.Layout{Index: b.index, Ordinal: b.ordinal, Rows: b.rowCount}
}

// Outline is like Brief, but if the version has body rows, its Layout names them.
func (k KeyTable) Outline(t *Txn, row []byte) *ompb.KeyInfo {
	info, b := k.get(t, row)
	if info != nil {
		info.Layout = b.layout()
	}
	return info
}

// Detach removes a version, but leaves its body rows for DeleteLayout. It returns nil if the version has none.
func (k KeyTable) Detach(t *Txn, row []byte) *ompb.Layout {
	b := k.body(t, row)
	k.rows.Delete(t, row)
	return b.layout()
}

// DeleteLayout removes body rows.
func DeleteLayout(t *Txn, l *ompb.Layout) {
	for row := range l.GetRows() {
		bodyRows.Delete(t, bodyOf(l).key(row))
	}
}

// HasLayout reports whether the body rows exist.
func HasLayout(t *Txn, l *ompb.Layout) bool {
	return l.GetRows() > 0 && bodyRows.Has(t, bodyOf(l).key(l.Rows-1))
}

// StoredBlock is an encoded block. It is valid for one iteration.
type StoredBlock []byte

// Length returns how many bytes of the block belong to the object.
func (b StoredBlock) Length() uint64 { return integerField(b, blockLength) }

// Decode returns the block.
func (b StoredBlock) Decode(t *Txn) *commonpb.Block { return decodePiece(t, b, &commonpb.Block{}) }

// StoredPart is an encoded part. It is valid for one iteration.
type StoredPart []byte

// Number returns the part number.
func (p StoredPart) Number() uint32 { return uint32(integerField(p, partNumber)) }

// Size returns the number of plain bytes.
func (p StoredPart) Size() uint64 { return integerField(p, partSize) }

// Decode returns the part.
func (p StoredPart) Decode(t *Txn) *ompb.Part { return decodePiece(t, p, &ompb.Part{}) }

func decodePiece[M proto.Message](t *Txn, encoded []byte, m M) M {
	if err := merge.Unmarshal(encoded, m); err != nil {
		t.Corrupt("body row: " + err.Error())
	}
	return m
}

// LayoutBlocks yields the blocks of a large object without decoding them.
//
// The object's list of blocks is spread over a series of numbered rows, the body rows, which layout identifies. The
// iteration begins at fromRow, and yields each block with the number of its row.
func LayoutBlocks(t *Txn, layout *ompb.Layout, fromRow uint64) iter.Seq2[uint64, StoredBlock] {
	return func(yield func(uint64, StoredBlock) bool) {
		body := bodyOf(layout)
		for row := fromRow; row < body.rowCount; row++ {
			yieldBlock := func(block []byte) bool { return yield(row, block) }
			if !body.visit(t, row, blocksField, yieldBlock) {
				return
			}
		}
	}
}

// LayoutParts yields the parts of a large object without decoding them. The object's lists of blocks and parts are
// spread over a series of numbered rows, the body rows, which layout identifies. The iteration begins at fromRow.
// hasAppends says whether the object has been appended to.
func LayoutParts(t *Txn, layout *ompb.Layout, fromRow uint64, hasAppends bool) iter.Seq[StoredPart] {
	return func(yield func(StoredPart) bool) {
		body := bodyOf(layout)
		for row := fromRow; row < body.rowCount; row++ {
			rowHasParts := false
			yieldPart := func(part []byte) bool {
				rowHasParts = true
				return yield(part)
			}
			if !body.visit(t, row, partsField, yieldPart) {
				return
			}

			if hasAppends {
				continue // appended parts are in the last rows, so every row must be read
			}
			if !rowHasParts {
				return // an upload packs its parts into the first rows, so the remaining rows have only blocks
			}
		}
	}
}

// CountUploadedParts returns how many parts a large object without appends has, and the number of the last one.
//
// An upload fills the first rows with its parts, so only the last row that has any must be found. Usually that is the
// last row of all, because most parts are one block.
func CountUploadedParts(t *Txn, layout *ompb.Layout) (count, lastNumber uint32) {
	body := bodyOf(layout)
	low, high := uint64(0), body.rowCount // the rows below low have parts, and those from high on have none
	for row := high - 1; low < high; row = (low + high) / 2 {
		var inRow uint32
		body.visit(t, row, partsField, func(part []byte) bool {
			inRow++
			lastNumber = StoredPart(part).Number()
			return true
		})
		if inRow == 0 {
			high = row
		} else {
			low = row + 1
			count = uint32(row)*BodyPieces + inRow
		}
	}
	return count, lastNumber
}

// visit reads one of the rows that hold the blocks and parts of a large object. It passes each block or each part to
// yield, still encoded, depending on whether wantedField is blocksField or partsField. It returns false if yield has
// stopped the iteration, or after an error, which is recorded in t.
func (b bodyRef) visit(t *Txn, row uint64, wantedField protowire.Number, yield func([]byte) bool) bool {
	more := true
	found := t.get(bodyRows.key(b.key(row)), func(message []byte) error {
		for more && len(message) > 0 {
			field, content, rest, err := cutBytesField(message)
			if err != nil {
				return err
			}
			if field == wantedField {
				more = yield(content)
			}
			message = rest
		}
		return nil
	})
	if !found {
		t.Fail(errNoBody)
	}
	return found && more
}

// cutBytesField splits the first field off an encoded protobuf message. The field must be length-delimited.
func cutBytesField(message []byte) (field protowire.Number, content, rest []byte, err error) {
	// protowire returns a negative error code instead of a size if it cannot parse its input.
	field, _, tagSize := protowire.ConsumeTag(message)
	if tagSize >= 0 {
		message = message[tagSize:]
	}
	content, contentSize := protowire.ConsumeBytes(message)
	if errorCode := min(tagSize, contentSize); errorCode < 0 { // either of the two calls has failed
		return 0, nil, nil, protowire.ParseError(errorCode)
	}
	return field, content, message[contentSize:], nil
}

// integerField returns a field of an encoded message, or 0 if the field is missing.
func integerField(m []byte, wanted protowire.Number) uint64 {
	for {
		field, _, size := protowire.ConsumeField(m)
		if size < 0 {
			return 0
		}
		if field == wanted {
			value, _ := protowire.ConsumeVarint(m[protowire.SizeTag(field):])
			return value
		}
		m = m[size:]
	}
}
