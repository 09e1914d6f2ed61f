// Versions, past versions and uploads: everything that consists of blocks.

package check

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// currentVersion checks the current version of a key, and adds it to the usage of its bucket.
func (p *pass) currentVersion(row, value []byte) error {
	v, bodyRows, err := decodeVersion(value)
	if err != nil || len(row) <= idSize {
		return cmp.Or(err, errMalformed)
	}
	// The row key is the id of the bucket, followed by the key of the object.
	bucket := number(row)
	key := row[idSize:]
	name := func() string { return p.names.object(bucket, key, v.VersionId) }
	if v.DeleteMarker {
		p.invalid(name(), "a delete marker is among the current versions")
	}
	p.version(v, bodyRows, rowKey(versionReference, row, orderOf(v)), name)
	p.addUsage(bucket, amount{objects: 1, bytes: int64(v.Size)}, v.MetadataBytes, name)
	return nil
}

// olderVersion checks a noncurrent version or a delete marker.
func (p *pass) olderVersion(row, value []byte) error {
	// The order ranks the versions of a key by age. The row key has it inverted, so that the newest sorts first.
	bucket, key, invertedOrder, errKey := splitName(row, orderSize)
	v, bodyRows, err := decodeVersion(value)
	if err = cmp.Or(errKey, err); err != nil {
		return err
	}
	name := func() string { return p.names.object(bucket, key, cmp.Or(v.VersionId, "null")) }
	order := orderOf(v)
	bucketAndKey := row[:len(row)-orderSize]
	if !bytes.Equal(inverted(invertedOrder), order) {
		p.invalid(name(), "a version is in the row of another one")
	}
	if !bytes.Equal(bucketAndKey, p.lastKey) { // the first row of a key has its newest version
		p.lastKey = append(p.lastKey[:0], bucketAndKey...)
		p.checkNewestNoncurrent(row, key, v, name)
	}
	// Most version ids spell out the order. Any other version is found only through the index of version ids.
	if !containsOrder(v.VersionId) {
		p.expectRow(rowKey(versionIDTable, bucketAndKey, []byte(cmp.Or(v.VersionId, "null"))), order, name, row)
	}
	p.version(v, bodyRows, rowKey(versionReference, row[:idSize], key, order), name)
	if v.DeleteMarker {
		p.addUsage(bucket, amount{}, v.MetadataBytes, name)
	} else {
		p.addUsage(bucket, amount{objects: 1, bytes: int64(v.Size)}, v.MetadataBytes, name)
	}
	return nil
}

// containsOrder reports whether a version id is the order of its version, in lower-case hex digits.
func containsOrder(versionID string) bool {
	order, err := hex.DecodeString(versionID)
	isOrder := err == nil && len(order) == orderSize
	return isOrder && hex.EncodeToString(order) == versionID
}

// checkNewestNoncurrent checks v, the newest noncurrent version of a key. If the key has a current version, v must be
// older. If it has none, v must be a delete marker, which also needs a row in markerTable.
func (p *pass) checkNewestNoncurrent(row, key []byte, v *ompb.KeyInfo, name func() string) {
	currentRow := storedValue(p.rows, rowKey(currentTable, row[:idSize], key))
	current, _, err := decodeVersion(currentRow) // the check of that row reports an error
	switch {
	case currentRow == nil && v.DeleteMarker:
		p.expectRow(rowKey(markerTable, row[:idSize], key), orderOf(v), name, row)
	case currentRow == nil:
		finding := p.add(ompb.Finding_ERROR, KindMissingRow,
			"a key has noncurrent versions, but neither a current one nor a delete marker")
		p.addObject(finding, name())
	case err == nil && bytes.Compare(orderOf(v), orderOf(current)) >= 0:
		p.invalid(name(), "a noncurrent version is not older than the current one")
	}
}

// pastVersion checks a deleted or overwritten version, expects the record of its removal, and adds the version to the
// counters of its bucket's history.
func (p *pass) pastVersion(row, value []byte) error {
	bucket, key, position, errKey := splitName(row, positionSize)
	v, bodies, err := decodeVersion(value)
	if err = cmp.Or(errKey, err); err != nil {
		return err
	}
	name := func() string { return p.names.pastVersion(bucket, key) }
	if p.buckets[bucket] == nil {
		finding := p.add(ompb.Finding_ERROR, KindMissingRow, "the bucket of a soft-deleted object does not exist")
		p.addObject(finding, name())
	}
	p.expectRow(rowKey(removalTable, row[:idSize], position), key, name, nil)
	p.version(v, bodies, rowKey(pastReference, row[:idSize], position), name)
	p.tally(rowKey(historyTable, row[:idSize]), amount{objects: 1, bytes: int64(v.Size)})
	return nil
}

// removal enters the record of a removal into the ledger, where a past version must expect it.
func (p *pass) removal(row, value []byte) error {
	var r ompb.Removal
	if err := proto.Unmarshal(value, &r); err != nil || len(row) != idSize+positionSize {
		return cmp.Or(err, errMalformed)
	}
	// The ledger returns an account only in its second pass, which explains mismatches and needs the object's name.
	if a := p.ledger.state(removalTable, rowKey(removalTable, row), []byte(r.Key), 1); a != nil {
		a.holder = p.names.pastVersion(number(row), []byte(r.Key))
	}
	return nil
}

// version checks what all kinds of versions have in common. bodyRows are the keys of further rows with the rest of a
// large version, which is merged into v. reference identifies the version in the reference rows of its blocks. name
// names it in findings.
func (p *pass) version(v *ompb.KeyInfo, bodyRows [][]byte, reference []byte, name func() string) {
	p.versions++
	for _, row := range bodyRows {
		p.expectRow(row, nil, name, nil)
		if err := mergeInto(v, storedValue(p.rows, row)); err != nil {
			p.invalid(name(), "row %q cannot be read: %v", row, err)
		}
	}
	if v.Serial == 0 || v.Serial >= p.nextVersion {
		p.invalid(name(), "a version has the serial %d, which the metadata server has not given out", v.Serial)
	}
	p.needKey(v.DataKey(), name)
	stored := storedSize(v.Encryption, v.Size)
	if len(v.Parts) > 0 {
		var size uint64
		stored = 0
		for _, part := range v.Parts {
			size += part.Size
			stored += storedSize(v.Encryption, part.Size) // each part is encrypted by itself
		}
		if size != v.Size {
			p.invalid(name(), "a version has %d bytes, but its parts have %d", v.Size, size)
		}
	}
	p.expectBlocks(v.Blocks, stored, reference, name)
}

// freedLayout checks the row of a freed layout, which is the list of blocks that om keeps for the readers of a removed
// version. That list is stored in numbered rows of bodyTable, and each of them must exist.
func (p *pass) freedLayout(row, value []byte) error {
	var freed ompb.FreedLayout
	if err := proto.Unmarshal(value, &freed); err != nil || freed.Layout.GetRows() > maxBodyRows {
		return cmp.Or(err, errMalformed)
	}
	noObjectName := func() string { return "" } // the version is gone, so a finding cannot name it
	for i := range uint32(freed.Layout.GetRows()) {
		p.expectRow(binary.BigEndian.AppendUint32(rowKey(bodyTable, row), i), nil, noObjectName, nil)
	}
	return nil
}

// storedSize returns how many bytes of blocks an object without parts, or a part, takes.
func storedSize(e *ompb.Encryption, size uint64) uint64 {
	if chunk := uint64(e.GetChunk()); chunk > 0 {
		return size + (size+chunk-1)/chunk*uint64(e.Overhead)
	}
	return size
}

// expectBlocks checks that pieces of blocks add up to a size, and expects a reference to each of the blocks.
func (p *pass) expectBlocks(pieces []*commonpb.Block, size uint64, reference []byte, name func() string) {
	var sum uint64
	blocks := make([]block, len(pieces))
	for i, piece := range pieces {
		id := blockID{piece.Id.GetContainer(), piece.Id.GetLocal()}
		if piece.Offset > piece.BlockLength || piece.Length > piece.BlockLength-piece.Offset {
			p.invalid(name(), "a range lies outside of block %v", id)
		}
		sum += piece.Length
		blocks[i] = block{blockID: id, length: piece.BlockLength, crc: piece.Crc32C}
	}
	if sum != size {
		p.invalid(name(), "the blocks of an object have %d bytes, but should have %d", sum, size)
	}
	// An object has one reference to a block, however many ranges of the block it uses.
	slices.SortFunc(blocks, func(a, b block) int {
		return cmp.Or(cmp.Compare(a.container, b.container), cmp.Compare(a.local, b.local))
	})
	for _, b := range slices.Compact(blocks) {
		p.ledger.expect(referenceTable, b.bytes(), reference, name, nil)
		p.ledger.expect(blockTable, b.bytes(), b.content(), name, nil)
	}
}

// upload checks an unfinished upload and its parts.
func (p *pass) upload(row, value []byte) error {
	var u ompb.UploadInfo
	bucket, key, id, err := splitName(row, uploadIDSize)
	if err = cmp.Or(err, proto.Unmarshal(value, &u)); err != nil {
		return err
	}
	name := func() string { return p.names.part(bucket, key) }
	p.needKey(u.DataKey(), name)
	used := amount{}
	metadata := u.MetadataBytes
	for partRow, value := range p.rows.StoredRows(rowKey(partTable, id), nil) {
		p.versions++                         // the report counts a part as a version
		p.expectRow(partRow, nil, name, nil) // a part that no upload expects is reported as stray
		var part ompb.PartInfo
		if err := proto.Unmarshal(withoutFormatByte(value), &part); err != nil {
			p.invalid(name(), "row %q cannot be read: %v", partRow, err)
		}
		p.expectBlocks(part.Blocks, storedSize(u.Encryption, part.Size), rowKey(partReference, partRow[1:]), name)
		used.bytes += int64(part.Size)
		metadata += part.MetadataBytes
	}
	p.addUsage(bucket, used, metadata, name)
	return nil
}

// completedUpload checks a response that om keeps for repeated requests.
func (p *pass) completedUpload(row, value []byte) error {
	var u ompb.UploadInfo
	if err := proto.Unmarshal(value, &u); err != nil {
		return err
	}
	byDate := rowKey(completedAtTable, numberBytes(uint64(u.CompletedNs)), row)
	p.expectRow(byDate, nil, func() string { return "" }, nil)
	return nil
}
