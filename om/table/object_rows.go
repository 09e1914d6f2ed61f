package table

import (
	"encoding/binary"
	"errors"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// InlinePieces is how many blocks and parts together fit into a key row. BodyPieces is how many of
// each fit into a body row.
const (
	InlinePieces = 64
	BodyPieces   = 512
)

// KeyTable is a table of versions of keys.
type KeyTable struct {
	rows Raw
	name func(row []byte) string // returns the key to which a row belongs
}

var bodyRows = rowsOf[ompb.KeyInfo]('y')

var errKeyRow = errors.New("key row is cut short")

// bodyRef names the body rows of a key.
type bodyRef struct {
	rowCount uint64
	index    uint64
	ordinal  uint32
}

func (b bodyRef) key(chunk uint64) []byte {
	return binary.BigEndian.AppendUint32(PositionKey(b.index, b.ordinal), uint32(chunk))
}

// splitKeyRow takes the value of an object's row apart. Long lists of blocks and parts are stored in separate "body
// rows", to which b refers. The layout is:
//
//	uvarint  length of head
//	head     the encoded fields that listings need
//	uvarint  number of body rows
//	uint64   raft index of the body rows, if there are any
//	uint32   ordinal of the body rows, if there are any
//	rest     the other encoded fields
func splitKeyRow(v []byte) (head []byte, b bodyRef, rest []byte, err error) {
	headSize, width := binary.Uvarint(v)
	if width <= 0 || uint64(len(v)-width) < headSize {
		return nil, b, nil, errKeyRow
	}
	v = v[width:]
	head = v[:headSize]
	v = v[headSize:]
	b.rowCount, width = binary.Uvarint(v)
	if width <= 0 {
		return nil, b, nil, errKeyRow
	}
	v = v[width:]
	if b.rowCount == 0 {
		return head, b, v, nil
	}
	if len(v) < positionSize {
		return nil, b, nil, errKeyRow
	}
	b.index = binary.BigEndian.Uint64(v)
	b.ordinal = binary.BigEndian.Uint32(v[8:])
	return head, b, v[positionSize:], nil
}

// Has reports whether the row exists.
func (k KeyTable) Has(t *Txn, row []byte) bool { return k.rows.Has(t, row) }

// Head reads only those fields of an object version that a listing needs, so no blocks, parts or metadata. It returns
// nil if the row does not exist.
func (k KeyTable) Head(t *Txn, row []byte) *ompb.KeyInfo {
	var info *ompb.KeyInfo
	decode := func(v []byte) error {
		info = &ompb.KeyInfo{}
		return decodeHeadInto(v, info)
	}
	if !t.get(k.rows.key(row), decode) {
		return nil
	}
	info.Key = k.name(row)
	return info
}

func decodeHeadInto(v []byte, info *ompb.KeyInfo) error {
	h, _, _, err := splitKeyRow(v)
	if err != nil {
		return err
	}
	return merge.Unmarshal(h, info)
}

// Get returns a complete version, or nil.
func (k KeyTable) Get(t *Txn, row []byte) *ompb.KeyInfo {
	info, b := k.get(t, row)
	return b.readInto(t, info)
}

// readInto completes info with the blocks and parts that a large object keeps in separate rows, to which b refers. It
// returns info, or nil after an error, which is recorded in t.
func (b bodyRef) readInto(t *Txn, info *ompb.KeyInfo) *ompb.KeyInfo {
	// Each row is an encoded KeyInfo with a section of the two lists. Merging protobuf messages concatenates lists.
	appendToInfo := func(value []byte) error { return merge.Unmarshal(value, info) }
	for row := range b.rowCount {
		if found := t.get(bodyRows.key(b.key(row)), appendToInfo); !found {
			t.Fail(errNoBody)
			return nil
		}
	}
	return info
}

// Brief returns a version without the blocks and parts in its body rows, or nil.
func (k KeyTable) Brief(t *Txn, row []byte) *ompb.KeyInfo {
	info, _ := k.get(t, row)
	return info
}

var (
	merge     = proto.UnmarshalOptions{Merge: true} // also for new messages, which need no Reset
	errNoBody = errors.Join(ErrCorrupt, errors.New("a body row is missing"))
)

// get reads the version of an object in a row. It returns nil if the row does not exist, or after an error.
//
// A large object keeps its lists of blocks and parts in separate rows, the body rows. get does not read those rows, but
// returns a reference to them.
func (k KeyTable) get(t *Txn, row []byte) (info *ompb.KeyInfo, body bodyRef) {
	found := t.get(k.rows.key(row), func(value []byte) (err error) {
		info = &ompb.KeyInfo{} // allocated only if the row exists, because the message is large
		body, err = decodeRow(value, info)
		return err
	})
	if !found {
		return nil, bodyRef{}
	}
	info.Key = k.name(row)
	return info, body
}

// decodeRow decodes both halves of an object's row into info: the fields for listings, and the rest. It returns the
// reference to the separate rows in which a large object keeps its blocks and parts.
func decodeRow(v []byte, info *ompb.KeyInfo) (bodyRef, error) {
	h, b, rest, err := splitKeyRow(v)
	if err != nil {
		return b, err
	}
	return b, errors.Join(merge.Unmarshal(h, info), merge.Unmarshal(rest, info))
}

// Put stores a version and replaces the old content of the row. index is that of the raft entry. It
// is part of the names of body rows.
func (k KeyTable) Put(t *Txn, index uint64, row []byte, info *ompb.KeyInfo) {
	k.Delete(t, row)
	k.put(t, row, info, putBodyIfLarge(t, index, info))
}

// Change stores a changed version in its row. Blocks and parts in body rows stay as they are.
func (k KeyTable) Change(t *Txn, row []byte, info *ompb.KeyInfo) {
	k.put(t, row, info, k.body(t, row))
}

// Extend appends added.Blocks and added.Parts to the object version that is stored under row. It also replaces the
// version's metadata with info.
//
// Short lists of blocks and parts are stored in the version's own row, which is rewritten from info. So info must
// include these lists, as the results of KeyTable.Get and KeyTable.Brief do. Long lists are in separate "body rows".
// Extend rewrites at most the last of those, so its cost does not grow with the object.
func (k KeyTable) Extend(t *Txn, raftIndex uint64, row []byte, info, added *ompb.KeyInfo) {
	body := k.body(t, row)
	if body.rowCount > 0 {
		body = body.extend(t, added)
	} else {
		info.Blocks = append(info.Blocks, added.Blocks...)
		info.Parts = append(info.Parts, added.Parts...)
		// If the lists have now become too long, they move to new body rows, whose keys contain raftIndex.
		body = putBodyIfLarge(t, raftIndex, info)
	}
	k.put(t, row, info, body)
}

// extend appends the blocks and parts of added to those of a large object, which are stored in the series of rows that
// b refers to. It returns the reference to the extended series.
func (b bodyRef) extend(t *Txn, added *ompb.KeyInfo) bodyRef {
	lastKey := b.key(b.rowCount - 1)
	last := bodyRows.Get(t, lastKey)
	if last == nil {
		t.Fail(errNoBody)
		return b
	}

	// Adding to a row means rewriting it. To keep appends cheap, rewrite no more than the row of a small object can
	// hold, and otherwise start a new row.
	const maxPiecesToRewrite = InlinePieces
	pieces := len(last.Blocks) + len(last.Parts) + len(added.Blocks) + len(added.Parts)
	if pieces > maxPiecesToRewrite {
		return b.add(t, added)
	}

	last.Blocks = append(last.Blocks, added.Blocks...)
	last.Parts = append(last.Parts, added.Parts...)
	bodyRows.Put(t, lastKey, last)
	return b
}

// body returns the reference to the separate rows in which a large object keeps its blocks and parts. The reference is
// empty if the object is small or does not exist.
func (k KeyTable) body(t *Txn, row []byte) (b bodyRef) {
	t.get(k.rows.key(row), func(v []byte) (err error) { _, b, _, err = splitKeyRow(v); return err })
	return b
}

// put writes the main row of an object version. A large object keeps its lists of blocks and parts in separate "body
// rows". The caller has written those already, and body refers to them.
func (k KeyTable) put(t *Txn, row []byte, info *ompb.KeyInfo, body bodyRef) {
	if t.scratchInfos == nil { // the two messages are reused for all rows of the transaction
		t.scratchInfos = new([2]ompb.KeyInfo)
	}
	head := &t.scratchInfos[0]
	rest := &t.scratchInfos[1]
	// head gets the fields that listings decode, and rest gets all others.
	splitFields(info, head, rest)
	// The blocks and parts are in body rows, and are not stored twice.
	if body.rowCount > 0 {
		rest.Blocks = nil
		rest.Parts = nil
	}
	encoded, err := joinKeyRow(head, body, rest)
	if err != nil {
		t.Fail(err)
		return
	}
	t.put(k.rows.key(row), encoded)
}

// splitFields divides info into the two messages in which it is stored, without modifying info. head gets the fields
// that listings decode, and rest gets the others.
//
// rest starts as a full copy, from which take moves fields to head. So a field that is added to KeyInfo lands in rest.
func splitFields(info, head, rest *ompb.KeyInfo) {
	shallowCopy(rest, info)
	// Key and Latest are not stored, because they follow from the row key and the table.
	rest.Key = ""
	rest.Latest = false
	*head = ompb.KeyInfo{
		Size:         take(&rest.Size),
		Etag:         take(&rest.Etag),
		CreatedNs:    take(&rest.CreatedNs),
		ModifiedNs:   take(&rest.ModifiedNs),
		Owner:        take(&rest.Owner),
		Checksums:    take(&rest.Checksums),
		Replication:  take(&rest.Replication),
		Generation:   take(&rest.Generation),
		Serial:       take(&rest.Serial),
		OrderNs:      take(&rest.OrderNs),
		Origin:       take(&rest.Origin),
		AddedIndex:   take(&rest.AddedIndex),
		VersionId:    take(&rest.VersionId),
		DeleteMarker: take(&rest.DeleteMarker),
		CurrentSince: take(&rest.CurrentSince),
		Writer:       take(&rest.Writer),
		ByUndo:       take(&rest.ByUndo),
		AddedBy:      take(&rest.AddedBy),
		WrittenIndex: take(&rest.WrittenIndex),
		WrittenNs:    take(&rest.WrittenNs),
	}
	head.RelabelledIndex = take(&rest.RelabelledIndex)
	head.MetadataBytes = take(&rest.MetadataBytes)
	if info.Meta.GetStorageClass() != "" { // the only part of Meta that listings show
		rest.Meta = shallowCopy(&ompb.KeyMeta{}, info.Meta)
		head.Meta = &ompb.KeyMeta{StorageClass: take(&rest.Meta.StorageClass)}
	}
}

// take returns the value of a field, and clears the field.
func take[T any](field *T) T {
	var zero T
	value := *field
	*field = zero
	return value
}

// shallowCopy sets all fields of out to those of m, and returns out. It shares lists, maps and inner messages
// with m. Protobuf's own reflection would take 2 % of the processor time of a small PUT.
func shallowCopy[M any](out, m *M) *M {
	from := reflect.ValueOf(m).Elem()
	to := reflect.ValueOf(out).Elem()
	for i := range to.NumField() {
		if field := to.Field(i); field.CanSet() { // the others belong to protobuf
			field.Set(from.Field(i))
		}
	}
	return out
}

// usualRow is enough bytes for the row of an object with one block and little metadata.
const usualRow = 320

// joinKeyRow encodes a version of an object as the value of its row. It is the inverse of splitKeyRow, but also adds
// the format byte with which every value begins.
//
// The version comes in two halves, so that a listing has to decode only the first: head has the fields that listings
// show, and rest has the others. body refers to the separate rows with the blocks and parts of a large object.
func joinKeyRow(head *ompb.KeyInfo, body bodyRef, rest *ompb.KeyInfo) ([]byte, error) {
	value := append(make([]byte, 0, usualRow), format)
	value = binary.AppendUvarint(value, uint64(deterministic.Size(head)))
	value, err := deterministic.MarshalAppend(value, head)
	if err != nil {
		return nil, err
	}

	value = binary.AppendUvarint(value, body.rowCount)
	if body.rowCount > 0 {
		value = appendPosition(value, body.index, body.ordinal) // the common prefix of the keys of those rows
	}

	return deterministic.MarshalAppend(value, rest)
}

// putBodyIfLarge writes the body rows of a version, if its blocks and parts do not fit into the key row.
func putBodyIfLarge(t *Txn, index uint64, info *ompb.KeyInfo) bodyRef {
	if len(info.Blocks)+len(info.Parts) <= InlinePieces {
		return bodyRef{}
	}
	return bodyRef{index: index, ordinal: t.Ordinal(index)}.add(t, info)
}

// add writes the blocks and parts of info into new rows, after the rows that b already refers to. Each row takes up to
// BodyPieces blocks and as many parts. The result refers to both the old and the new rows.
func (b bodyRef) add(t *Txn, info *ompb.KeyInfo) bodyRef {
	longerList := max(len(info.Blocks), len(info.Parts))
	for start := 0; start < longerList; start += BodyPieces {
		row := &ompb.KeyInfo{Blocks: sliceForRow(info.Blocks, start), Parts: sliceForRow(info.Parts, start)}
		bodyRows.Put(t, b.key(b.rowCount), row)
		b.rowCount++
	}
	return b
}

// sliceForRow returns the elements of s for the body row that starts at `at`.
func sliceForRow[T any](s []T, at int) []T {
	return s[min(at, len(s)):min(at+BodyPieces, len(s))]
}

// Delete removes a version and its body rows, if it exists.
func (k KeyTable) Delete(t *Txn, row []byte) {
	if k.Has(t, row) {
		DeleteLayout(t, k.Detach(t, row))
	}
}

// Move moves a version, which must exist, to a row of another table. Its body rows do not move.
func (k KeyTable) Move(t *Txn, row []byte, to KeyTable, toRow []byte) {
	v, ok := k.rows.Get(t, row)
	if !ok {
		t.Corrupt("a version to move is missing")
		return
	}
	k.rows.Delete(t, row)
	to.rows.Put(t, toRow, v)
}

// Iter returns an iterator over the rows with a prefix. DecodeHead decodes the fields of a listing.
func (k KeyTable) Iter(t *Txn, prefix []byte) *Iter { return t.iter(k.rows.prefix, prefix) }

// IterSince works like Raw.IterSince.
func (k KeyTable) IterSince(t *Txn, index uint64) *Iter { return k.rows.IterSince(t, index) }

// Name returns the key to which the current row of an Iter belongs.
func (k KeyTable) Name(it *Iter) string { return k.name(it.Key()) }

// Decode returns the complete version in the iterator's current row. Errors are recorded in the iterator's transaction;
// see Txn.Err.
func (k KeyTable) Decode(it *Iter) *ompb.KeyInfo {
	info := &ompb.KeyInfo{}
	var body bodyRef
	it.Value(func(value []byte) (err error) {
		body, err = decodeRow(value, info)
		return err
	})
	info.Key = k.Name(it)

	// A large object keeps its blocks and parts in separate rows, to which body refers.
	body.readInto(it.t, info)
	return info
}

// DecodeMeta returns the version in the iterator's current row with its metadata, tags and ACL, but without its lists
// of blocks, parts and past changes. Errors are recorded in the iterator's transaction; see Txn.Err.
func (k KeyTable) DecodeMeta(it *Iter) *ompb.KeyInfo {
	info := &ompb.KeyInfo{}
	it.Value(func(value []byte) error {
		_, err := decodeRow(value, info)
		return err
	})
	info.Key = k.Name(it)

	// The lists are encoded in the same message as the metadata, so they can be dropped only after decoding.
	info.Blocks = nil
	info.Parts = nil
	info.LockChanges = nil
	info.LabelChanges = nil
	return info
}

// DecodeHead decodes the fields of a listing from the current row of an Iter.
func (k KeyTable) DecodeHead(it *Iter) *ompb.KeyInfo {
	info := &ompb.KeyInfo{}
	it.Value(func(v []byte) error { return decodeHeadInto(v, info) })
	info.Key = k.Name(it)
	return info
}
