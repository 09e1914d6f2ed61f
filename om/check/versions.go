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

// checkNoncurrentVersion checks a noncurrent version or a delete marker, and adds it to the usage of its bucket. row is
// the row key. An error means that the row cannot be decoded; all other problems become findings.
func (p *pass) checkNoncurrentVersion(row, value []byte) error {
	bucketID, objectKey, _, err := splitName(row, orderSize)
	if err != nil {
		return err
	}
	version, overflowRows, err := decodeVersion(value) // a large version continues in further rows
	if err != nil {
		return err
	}
	objectName := func() string { return p.names.object(bucketID, objectKey, cmp.Or(version.VersionId, "null")) }

	p.checkVersionOrder(row, objectKey, version, objectName)
	p.expectVersionIDIndexed(row, version, objectName)

	// Each block of the version must point back to the version with this reference.
	backReference := rowKey(versionReference, row[:idSize], objectKey, orderOf(version))
	p.checkVersionContent(version, overflowRows, backReference, objectName)

	var used amount
	if !version.DeleteMarker {
		used = amount{objects: 1, bytes: int64(version.Size)}
	}
	p.addUsage(bucketID, used, version.MetadataBytes, objectName)
	return nil
}

// checkVersionOrder checks that a noncurrent version is sorted correctly among the versions of its object. The scan
// must call it for the rows in key order.
//
// The row key, row, ends with the version's order: a number that ranks the versions of an object by age. Its bits are
// inverted there, so that the newest version comes first.
func (p *pass) checkVersionOrder(row, objectKey []byte, version *ompb.KeyInfo, objectName func() string) {
	bucketAndKey := row[:len(row)-orderSize]
	orderInRowKey := inverted(row[len(row)-orderSize:])
	if !bytes.Equal(orderInRowKey, orderOf(version)) {
		p.invalid(objectName(), "a version is in the row of another one")
	}

	isFirstRowOfObject := !bytes.Equal(bucketAndKey, p.previousObject)
	if isFirstRowOfObject {
		p.previousObject = append(p.previousObject[:0], bucketAndKey...)
		p.checkNewestNoncurrent(row, objectKey, version, objectName)
	}
}

// expectVersionIDIndexed records which index entry must exist so that om can find a noncurrent version by its id.
//
// The version's row key, row, does not contain the id. It ends with the version's order, a number that ranks versions
// by age. Most ids are just that number in hex. Other ids, such as "null", need an entry that maps them to the order.
func (p *pass) expectVersionIDIndexed(row []byte, version *ompb.KeyInfo, objectName func() string) {
	if encodesOrder(version.VersionId) {
		return
	}
	bucketAndKey := row[:len(row)-orderSize]
	indexKey := rowKey(versionIDTable, bucketAndKey, []byte(cmp.Or(version.VersionId, "null")))
	p.expectRow(indexKey, orderOf(version), objectName, row /* from which a missing entry can be rebuilt */)
}

// encodesOrder reports whether a version id is the order of its version, in lower-case hex digits.
func encodesOrder(versionID string) bool {
	order, err := hex.DecodeString(versionID)
	isOrder := err == nil && len(order) == orderSize
	return isOrder && hex.EncodeToString(order) == versionID
}

// checkNewestNoncurrent checks the newest noncurrent version of an object, which is stored under the row key row. If
// the object has a current version, that one must be newer still. Otherwise the object was deleted, and newest must be
// its delete marker.
func (p *pass) checkNewestNoncurrent(row, objectKey []byte, newest *ompb.KeyInfo, objectName func() string) {
	bucketPrefix := row[:idSize]
	encodedCurrent := storedValue(p.rows, rowKey(currentTable, bucketPrefix, objectKey))
	if encodedCurrent == nil {
		if !newest.DeleteMarker {
			p.reportMissingRow(objectName(),
				"a key has noncurrent versions, but neither a current one nor a delete marker")
			return
		}
		// The index of delete markers must point to this marker.
		indexKey := rowKey(markerTable, bucketPrefix, objectKey)
		p.expectRow(indexKey, orderOf(newest), objectName, row /* from which a missing entry can be rebuilt */)
		return
	}

	current, _, err := decodeVersion(encodedCurrent)
	if err != nil {
		return // the scan of the current versions reports this error
	}
	if isOlder := bytes.Compare(orderOf(newest), orderOf(current)) < 0; !isOlder {
		p.invalid(objectName(), "a noncurrent version is not older than the current one")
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
		p.reportMissingRow(objectName(), "the bucket of a soft-deleted object does not exist")
	}

	// The removal must be on record, and the record must name the same object.
	removalRow := rowKey(removalTable, bucketPrefix, removedAt)
	p.expectRow(removalRow, objectKey, objectName, nil /* cannot be rebuilt */)

	// Each block of the version must point back to the version with this reference.
	backReference := rowKey(pastReference, bucketPrefix, removedAt)
	p.checkVersionContent(version, bodyRows, backReference, objectName)

	p.addToCounter(rowKey(historyTable, bucketPrefix), amount{objects: 1, bytes: int64(version.Size)})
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

	objectName := func() string { return p.names.pastVersion(bucketID, objectKey) }
	p.ledger.addFoundWithName(removalTable, rowKey(removalTable, row), objectKey, objectName)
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
		p.checkBlockList(version.Blocks, storedSize(version.Encryption, version.Size), backReference, objectName)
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
	p.checkBlockList(version.Blocks, storedBytes, backReference, objectName)
}

// expectRowExists notes that a row with this key must exist, with any value. If the scan does not come across the row,
// it is reported as missing from the object that objectName returns.
func (p *pass) expectRowExists(key []byte, objectName func() string) {
	p.expectRow(key, nil /* any value */, objectName, nil /* cannot be rebuilt */)
}

// checkFreedLayout checks that the block list (layout) of a removed version is still complete.
//
// A large version stores its block list in numbered rows of bodyTable. When the version is removed, clients may still
// be reading it. So om keeps these rows for a while, and notes their number in a FreedLayout, which value encodes.
func (p *pass) checkFreedLayout(layoutKey, value []byte) error {
	var freed ompb.FreedLayout
	if err := proto.Unmarshal(value, &freed); err != nil {
		return err
	}
	rowCount := freed.Layout.GetRows()
	if rowCount > maxBodyRows {
		return errMalformed
	}

	noObjectName := func() string { return "" } // the version is gone, so a finding cannot name it
	for i := range uint32(rowCount) {
		rowNumber := binary.BigEndian.AppendUint32(nil, i)
		p.expectRowExists(rowKey(bodyTable, layoutKey, rowNumber), noObjectName)
	}
	return nil
}

// storedSize returns how many bytes of blocks it takes to store size bytes of an object or a part. Encrypted data is
// split into chunks, each of which adds a fixed overhead.
func storedSize(encryption *ompb.Encryption, size uint64) uint64 {
	chunkSize := uint64(encryption.GetChunk())
	if chunkSize == 0 {
		return size
	}
	chunks := (size + chunkSize - 1) / chunkSize
	return size + chunks*uint64(encryption.Overhead)
}

// checkBlockList checks the ranges of blocks that make up a version or a part. Each range must lie within its block,
// and the ranges must add up to wantSize. Each block must also have rows that point back to the object with
// backReference, which is verified after the scan.
func (p *pass) checkBlockList(ranges []*commonpb.Block, wantSize uint64, backReference []byte,
	objectName func() string) {
	var size uint64
	blocks := make([]block, len(ranges))
	for i, piece := range ranges {
		id := blockID{piece.Id.GetContainer(), piece.Id.GetLocal()}
		if piece.Offset > piece.BlockLength || piece.Length > piece.BlockLength-piece.Offset {
			p.invalid(objectName(), "a range lies outside of block %v", id)
		}
		size += piece.Length
		blocks[i] = block{blockID: id, length: piece.BlockLength, crc: piece.Crc32C}
	}
	if size != wantSize {
		p.invalid(objectName(), "the blocks of an object have %d bytes, but should have %d", size, wantSize)
	}
	p.expectBlockRows(blocks, backReference, objectName)
}

// expectBlockRows records that two rows must exist for each block of an object: a reference row that points back to the
// object, and the block's own row with the same length and checksum. Missing rows are reported after the scan.
func (p *pass) expectBlockRows(blocks []block, backReference []byte, objectName func() string) {
	// Drop duplicates: an object has one reference to a block, however many ranges of the block it uses.
	slices.SortFunc(blocks, func(a, b block) int {
		return cmp.Or(cmp.Compare(a.container, b.container), cmp.Compare(a.local, b.local))
	})
	for _, block := range slices.Compact(blocks) {
		id := block.blockID.bytes()
		lengthAndChecksum := block.content()
		p.ledger.addExpected(referenceTable, id, backReference, objectName, nil /* sourceRow */)
		p.ledger.addExpected(blockTable, id, lengthAndChecksum, objectName, nil /* sourceRow */)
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
	p.noteEncryptionKey(upload.DataKey(), objectName) // to verify later that the gateways have the key

	var used amount
	metadataBytes := upload.MetadataBytes
	for partRow, partValue := range p.rows.StoredRows(rowKey(partTable, uploadID), nil) {
		part := p.checkPart(partRow, partValue, upload.Encryption, objectName)
		used.bytes += int64(part.Size)
		metadataBytes += part.MetadataBytes
	}
	p.addUsage(bucketID, used, metadataBytes, objectName)
	return nil
}

// checkPart checks one part of an unfinished upload, and returns as much of the part as could be decoded.
func (p *pass) checkPart(key, value []byte, encryption *ompb.Encryption, objectName func() string) *ompb.PartInfo {
	p.versions++ // the report counts a part as a version

	// Record that an upload accounts for this row. After the scan, parts that nothing expects are reported as stray.
	p.expectRowExists(key, objectName)

	part := &ompb.PartInfo{}
	if err := proto.Unmarshal(withoutFormatByte(value), part); err != nil {
		p.invalid(objectName(), "row %q cannot be read: %v", key, err)
		// Carry on: any blocks that were decoded before the damage can still be checked.
	}

	// Each block of the part must point back to the part with this reference.
	partID := key[1:] // without the byte that names the table
	backReference := rowKey(partReference, partID)
	p.checkBlockList(part.Blocks, storedSize(encryption, part.Size), backReference, objectName)
	return part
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
