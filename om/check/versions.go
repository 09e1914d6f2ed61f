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

// checkCurrentVersion checks the current version of an object, and adds it to the usage of its bucket. row is the row
// key: the id of the bucket, followed by the object's key. An error means that the row cannot be decoded; all other
// problems become findings.
func (p *pass) checkCurrentVersion(row, value []byte) error {
	version, bodyRows, err := decodeVersion(value)
	if err != nil {
		return err
	}
	if len(row) <= idSize {
		return errMalformed
	}
	bucketID := binary.BigEndian.Uint64(row)
	objectKey := row[idSize:]
	objectName := func() string { return p.names.object(bucketID, objectKey, version.VersionId) }

	if version.DeleteMarker {
		p.invalid(objectName(), "a delete marker is among the current versions")
	}

	// Each block of the version must point back to the version with this reference.
	backReference := rowKey(versionReference, row, orderOf(version))
	p.checkVersionContent(version, bodyRows, backReference, objectName)

	p.addUsage(bucketID, amount{objects: 1, bytes: int64(version.Size)}, version.MetadataBytes, objectName)
	return nil
}

// checkNoncurrentVersion checks a noncurrent version or a delete marker, and adds it to the usage of its bucket.
//
// row is the row key: the id of the bucket, the object's key, and the version's order. The order ranks the versions of
// an object by age. Its bits are inverted in the row key, so that the newest version sorts first.
func (p *pass) checkNoncurrentVersion(row, value []byte) error {
	bucketID, objectKey, invertedOrder, err := splitName(row, orderSize)
	if err != nil {
		return err
	}
	version, bodyRows, err := decodeVersion(value)
	if err != nil {
		return err
	}
	objectName := func() string { return p.names.object(bucketID, objectKey, cmp.Or(version.VersionId, "null")) }

	order := orderOf(version)
	if !bytes.Equal(inverted(invertedOrder), order) {
		p.invalid(objectName(), "a version is in the row of another one")
	}

	bucketAndKey := row[:len(row)-orderSize]
	isFirstRowOfObject := !bytes.Equal(bucketAndKey, p.lastKey)
	if isFirstRowOfObject {
		p.lastKey = append(p.lastKey[:0], bucketAndKey...)
		p.checkNewestNoncurrent(row, objectKey, version, objectName)
	}

	// Most version ids spell out the order. To find any other version, om needs an index row from the id to the order.
	if !containsOrder(version.VersionId) {
		indexRow := rowKey(versionIDTable, bucketAndKey, []byte(cmp.Or(version.VersionId, "null")))
		p.expectRow(indexRow, order, objectName, row /* from which a missing index row can be rebuilt */)
	}

	// Each block of the version must point back to the version with this reference.
	backReference := rowKey(versionReference, row[:idSize], objectKey, order)
	p.checkVersionContent(version, bodyRows, backReference, objectName)

	var used amount
	if !version.DeleteMarker {
		used = amount{objects: 1, bytes: int64(version.Size)}
	}
	p.addUsage(bucketID, used, version.MetadataBytes, objectName)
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

// checkPastVersion checks a deleted or overwritten version that is kept for undo, and adds it to the totals of its
// bucket's history. row is the row key: the id of the bucket, the object's key, and the position in the raft log at
// which the version was removed.
func (p *pass) checkPastVersion(row, value []byte) error {
	bucketID, objectKey, removedAt, err := splitName(row, positionSize)
	if err != nil {
		return err
	}
	version, bodyRows, err := decodeVersion(value)
	if err != nil {
		return err
	}
	bucketPrefix := row[:idSize]
	objectName := func() string { return p.names.pastVersion(bucketID, objectKey) }

	if p.buckets[bucketID] == nil {
		finding := p.add(ompb.Finding_ERROR, KindMissingRow, "the bucket of a soft-deleted object does not exist")
		p.addObject(finding, objectName())
	}

	// The removal must be on record, and the record must name the same object.
	removalRow := rowKey(removalTable, bucketPrefix, removedAt)
	p.expectRow(removalRow, objectKey, objectName, nil /* cannot be rebuilt */)

	// Each block of the version must point back to the version with this reference.
	backReference := rowKey(pastReference, bucketPrefix, removedAt)
	p.checkVersionContent(version, bodyRows, backReference, objectName)

	p.tally(rowKey(historyTable, bucketPrefix), amount{objects: 1, bytes: int64(version.Size)})
	return nil
}

// checkRemoval checks a row that records the deletion or overwrite of a version.
//
// Each such record must belong to a past (soft-deleted) version. p.ledger pairs them up: checkPastVersion enters the
// record as expected, and this function enters it as found. Entries without a partner are reported after the scan.
func (p *pass) checkRemoval(row, value []byte) error {
	var removal ompb.Removal
	if err := proto.Unmarshal(value, &removal); err != nil {
		return err
	}
	if len(row) != idSize+positionSize {
		return errMalformed
	}
	bucketID := binary.BigEndian.Uint64(row)
	objectKey := []byte(removal.Key)

	suspect := p.ledger.addFound(removalTable, rowKey(removalTable, row), objectKey, 1 /* occurrence */)
	if suspect != nil {
		// The ledger is tracking down a mismatch that may involve this row. Its report should name the object.
		suspect.objectName = p.names.pastVersion(bucketID, objectKey)
	}
	return nil
}

// checkVersionContent does the checks that current, noncurrent and past versions have in common: of the serial number,
// the sizes and the blocks. Each block must point back to the version with backReference. objectName supplies the name
// for findings.
func (p *pass) checkVersionContent(version *ompb.KeyInfo, bodyRows [][]byte, backReference []byte,
	objectName func() string) {
	p.versions++

	// The metadata of a large version does not fit into one row. Load the rest from the rows with the keys bodyRows.
	for _, row := range bodyRows {
		p.expectRowExists(row, objectName)
		if err := mergeInto(version, storedValue(p.rows, row)); err != nil {
			p.invalid(objectName(), "row %q cannot be read: %v", row, err)
		}
	}

	if version.Serial == 0 || version.Serial >= p.nextVersion {
		p.invalid(objectName(), "a version has the serial %d, which the metadata server has not given out",
			version.Serial)
	}
	p.noteEncryptionKey(version.DataKey(), objectName)

	if len(version.Parts) == 0 {
		p.expectBlocks(version.Blocks, storedSize(version.Encryption, version.Size), backReference, objectName)
		return
	}
	var plainBytes, storedBytes uint64
	for _, part := range version.Parts {
		plainBytes += part.Size
		storedBytes += storedSize(version.Encryption, part.Size) // each part has its own encryption overhead
	}
	if plainBytes != version.Size {
		p.invalid(objectName(), "a version has %d bytes, but its parts have %d", version.Size, plainBytes)
	}
	p.expectBlocks(version.Blocks, storedBytes, backReference, objectName)
}

// expectRowExists notes that a row with this key must exist, with any value. If the scan does not come across the row,
// it is reported as missing from the object that objectName returns.
func (p *pass) expectRowExists(key []byte, objectName func() string) {
	p.expectRow(key, nil /* any value */, objectName, nil /* cannot be rebuilt */)
}

// checkFreedLayout checks the row of a freed layout, which is the list of blocks that om keeps for the readers of a
// removed version. That list is stored in numbered rows of bodyTable, and each of them must exist.
func (p *pass) checkFreedLayout(row, value []byte) error {
	var freed ompb.FreedLayout
	if err := proto.Unmarshal(value, &freed); err != nil || freed.Layout.GetRows() > maxBodyRows {
		return cmp.Or(err, errMalformed)
	}
	noObjectName := func() string { return "" } // the version is gone, so a finding cannot name it
	for i := range uint32(freed.Layout.GetRows()) {
		p.expectRowExists(binary.BigEndian.AppendUint32(rowKey(bodyTable, row), i), noObjectName)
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
		p.ledger.addExpected(referenceTable, b.bytes(), reference, name, nil)
		p.ledger.addExpected(blockTable, b.bytes(), b.content(), name, nil)
	}
}

// checkUpload checks an unfinished multipart upload and its parts, and adds them to the usage of their bucket.
func (p *pass) checkUpload(row, value []byte) error {
	bucketID, objectKey, uploadID, err := splitName(row, uploadIDSize)
	if err != nil {
		return err
	}
	var upload ompb.UploadInfo
	if err := proto.Unmarshal(value, &upload); err != nil {
		return err
	}
	objectName := func() string { return p.names.part(bucketID, objectKey) }
	p.noteEncryptionKey(upload.DataKey(), objectName)

	var used amount
	metadataBytes := upload.MetadataBytes
	for partRow, partValue := range p.rows.StoredRows(rowKey(partTable, uploadID), nil) {
		p.versions++ // the report counts a part as a version
		// The row obviously exists, but it would be reported as stray if no upload expected it.
		p.expectRowExists(partRow, objectName)

		var part ompb.PartInfo
		if err := proto.Unmarshal(withoutFormatByte(partValue), &part); err != nil {
			p.invalid(objectName(), "row %q cannot be read: %v", partRow, err)
		}

		// Each block of the part must point back to the part with this reference.
		partID := partRow[1:] // without the byte that names the table
		backReference := rowKey(partReference, partID)
		p.expectBlocks(part.Blocks, storedSize(upload.Encryption, part.Size), backReference, objectName)

		used.bytes += int64(part.Size)
		metadataBytes += part.MetadataBytes
	}
	p.addUsage(bucketID, used, metadataBytes, objectName)
	return nil
}

// checkCompletedUpload checks the record of a completed multipart upload, which om keeps in case the client repeats its
// request. The record must be readable, and must be listed in the index by time of completion.
func (p *pass) checkCompletedUpload(row, value []byte) error {
	var upload ompb.UploadInfo
	if err := proto.Unmarshal(value, &upload); err != nil {
		return err
	}
	indexRow := rowKey(completedAtTable, numberBytes(uint64(upload.CompletedNs)), row)
	noObjectName := func() string { return "" } // a finding about this index concerns no object
	p.expectRowExists(indexRow, noObjectName)
	return nil
}
