package state

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MaxPartNumber is S3's limit.
const MaxPartNumber = 10_000

// upload is an upload, with the names of its rows.
type upload struct {
	bucket *ompb.BucketInfo
	key    string
	id     []byte
	info   *ompb.UploadInfo
}

func (u *upload) row() []byte { return table.UploadKey(u.bucket.Id, u.key, u.id) }

func noUpload(id string) error {
	return ozerr.New(ozerr.NoSuchUpload, "upload %q does not exist", id)
}

// findUpload looks up a multipart upload. It returns an error only if the id or the key is malformed. If the upload was
// completed or aborted, or has never existed, the result has a nil info.
func (c *call) findUpload(b *ompb.BucketInfo, key, id string) (*upload, error) {
	raw, err := hex.DecodeString(id)
	isLowerHex := err == nil && hex.EncodeToString(raw) == id
	validLengths := len(raw) == table.UploadIDSize && len(key) <= maxKey
	if !isLowerHex || !validLengths {
		return nil, noUpload(id)
	}
	u := &upload{bucket: b, key: key, id: raw}
	u.info = table.Uploads.Get(c.tx, u.row())
	return u, nil
}

// full returns the upload for a response, with bucket, key and id.
func (u *upload) full() *ompb.UploadInfo {
	u.info.Bucket = u.bucket
	u.info.Key = u.key
	u.info.UploadId = hex.EncodeToString(u.id)
	return u.info
}

func uploadResponse(u *ompb.UploadInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Upload{Upload: u}}
}

// createUpload begins a multipart upload.
func (c *call) createUpload(bucket *ompb.BucketInfo, r *ompb.CreateUpload) (*ompb.Response, error) {
	if err := c.checkCreateUpload(bucket, r); err != nil {
		return nil, err
	}
	created := c.newUpload(bucket, r)
	if table.Uploads.Has(c.tx, created.row()) || table.Completed.Has(c.tx, created.row()) {
		return nil, ozerr.New(ozerr.InvalidRequest, "an upload with the same id already exists")
	}

	// The upload has no data yet, but its metadata counts towards the quotas.
	if c.countsMetadata() {
		created.info.MetadataBytes = uint64(descriptionBytes(created.key, created.info))
	}
	added := amount{metadata: int64(created.info.MetadataBytes)}
	if err := c.checkQuota(bucket, added); err != nil {
		return nil, err
	}

	c.countUsage(bucket, added)
	table.Uploads.Put(c.tx, created.row(), created.info)
	return uploadResponse(created.full()), nil
}

// checkCreateUpload validates a request to begin a multipart upload.
func (c *call) checkCreateUpload(bucket *ompb.BucketInfo, r *ompb.CreateUpload) error {
	err := errors.Join(
		checkKey(r.Key),
		checkMeta(r.Meta),
		checkShort(c.req.User, r.GatewayChecksum, r.Initiator), // limits the lengths of these strings
		partsums.CheckAlgorithm(r.ChecksumAlgorithm, r.ChecksumType),
		checkEncryption(bucket, r.Encryption),
		checkForeignID(bucket, r.VersionId), // a copy from another store may bring its own version id
		c.checkProtection(bucket, r.Acl, r.Retention, r.LegalHold),
	)
	if err != nil {
		return err
	}
	if len(c.req.Entropy) != 16 { // the leader adds these random bytes, which become part of the upload's id
		return ozerr.New(ozerr.InvalidRequest, "the request has %d bytes of entropy, not 16", len(c.req.Entropy))
	}
	return nil
}

// newUpload returns the multipart upload that a request describes, with a new id. It stores nothing.
func (c *call) newUpload(bucket *ompb.BucketInfo, r *ompb.CreateUpload) *upload {
	// The id begins with the time, so that the uploads of a key are listed in the order of their initiation.
	id := append(binary.BigEndian.AppendUint64(nil, uint64(c.now())), c.req.Entropy...)
	info := &ompb.UploadInfo{
		InitiatedNs:       c.now(),
		Owner:             c.req.User,
		Meta:              r.Meta,
		ChecksumAlgorithm: r.ChecksumAlgorithm,
		ChecksumType:      partsums.TypeOrDefault(r.ChecksumAlgorithm, r.ChecksumType),
		Encryption:        r.Encryption,
		Acl:               r.Acl,
		Retention:         r.Retention,
		LegalHold:         r.LegalHold,
		GatewayChecksum:   r.GatewayChecksum,
		VersionId:         r.VersionId,
		Initiator:         r.Initiator,
		CreatedBy:         c.newAuthor(),
	}
	return &upload{bucket: bucket, key: r.Key, id: id, info: info}
}

func (c *call) getUpload(u *upload, _ *ompb.GetUpload) (*ompb.Response, error) {
	return uploadResponse(u.full()), nil
}

// commitPart stores a part of a multipart upload. It replaces an existing part with the same number.
func (c *call) commitPart(upload *upload, r *ompb.CommitPart) (*ompb.Response, error) {
	if err := c.checkCommitPart(upload, r); err != nil {
		return nil, err
	}

	// The blocks of a replaced part have to be released, and one raft entry may update only so many blocks.
	row := table.PartKey(upload.id, r.Number)
	replaced := table.Parts.Get(c.tx, row) // usually nil
	if err := c.reserveBlockUpdates(len(replaced.GetBlocks())); err != nil {
		return nil, err
	}

	part := &ompb.PartInfo{
		Number: r.Number, Size: r.Size, Etag: r.Etag, Checksums: r.Checksums, Blocks: r.Blocks, ModifiedNs: c.now(),
		Salt: r.Salt,
	}
	if c.countsMetadata() {
		// Quotas also cover metadata. Charge now for the metadata that the part will need in the finished object, so
		// that the quota cannot fail the upload at its very end.
		part.MetadataBytes = uint64(listBytes(upload.key, len(part.Blocks), 1 /* parts */))
	}
	added := upload.usageWith(part).minus(upload.usageWith(replaced))
	if err := c.checkQuota(upload.bucket, added); err != nil {
		return nil, err
	}
	c.countUsage(upload.bucket, added)

	// Both parts refer to their blocks under the same name. A block that both of them use must keep that reference.
	ref := partReference(upload.id, r.Number)
	c.addReference(ref, part.Blocks)
	c.removeReference(ref, replaced.GetBlocks(), part.Blocks /* keep */)
	table.Parts.Put(c.tx, row, part)

	part.Blocks = nil // the response omits the blocks, which the client has just sent
	return &ompb.Response{Result: &ompb.Response_Part{Part: part}}, nil
}

// checkCommitPart validates a new part of a multipart upload, including its blocks.
func (c *call) checkCommitPart(upload *upload, r *ompb.CommitPart) error {
	if r.Number < 1 || r.Number > MaxPartNumber {
		return ozerr.New(ozerr.InvalidArgument, "part number %d is not between 1 and %d", r.Number, MaxPartNumber)
	}
	if len(r.Blocks) > ompb.MaxPartBlocks {
		return ozerr.New(ozerr.InvalidRequest, "part of %d blocks exceeds the limit of %d",
			len(r.Blocks), ompb.MaxPartBlocks)
	}
	encryption := upload.info.Encryption
	err := errors.Join(checkDigests(r.Etag, r.Checksums), checkSalt(encryption, r.Salt), upload.checkEncryption())
	if err != nil {
		return err
	}

	// A part may consist of slices of another object's blocks, unless the upload is encrypted.
	mayShareBlocks := encryption == nil // a slice of encrypted bytes could not be decrypted
	if err := c.checkBlocks(r.Blocks, storedSize(encryption, r.Size), mayShareBlocks); err != nil {
		return err
	}

	// A part made by UploadPartCopy (r.Shared) reuses the blocks of a source object, which may have been deleted in the
	// meantime. checkBlocks does not always notice: om eventually forgets a deleted block, which then looks like a
	// newly written one. So make sure that the shared blocks are still in use.
	isUnused := func(block *commonpb.Block) bool { return !BlockReferenced(c.tx, block.Id) }
	if r.Shared && slices.ContainsFunc(r.Blocks, isUnused) {
		return ozerr.New(ozerr.InvalidRequest, "the source of the part was deleted")
	}
	return nil
}

// listParts returns a page of an upload's parts, starting after the part number r.After. The listing describes the
// parts, but leaves out their blocks.
func (c *call) listParts(u *upload, r *ompb.ListParts) (*ompb.Response, error) {
	list := &ompb.PartList{Upload: u.full()}
	limit := pageSize(r.Limit)
	for _, p := range table.Parts.Scan(c.tx, u.id, rowKeyAfter(table.PartKey(u.id, r.After))) {
		if len(list.Parts) == limit {
			list.Truncated = true
			break
		}
		p.Blocks = nil
		list.Parts = append(list.Parts, p)
	}
	return &ompb.Response{Result: &ompb.Response_Parts{Parts: list}}, nil
}

// getUploadPart describes a part of an open upload as a version that has only this part, so that clients can read it
// like an object.
func (c *call) getUploadPart(bucket *ompb.BucketInfo, r *ompb.GetUploadPart) (*ompb.Response, error) {
	u, err := c.findUpload(bucket, r.Key, r.UploadId)
	switch {
	case err != nil:
		return nil, err
	case u.info == nil && table.Completed.Has(c.tx, u.row()):
		return nil, ozerr.New(ozerr.NotSupported, "upload %q has been completed", r.UploadId)
	case u.info == nil:
		return nil, noUpload(r.UploadId)
	}
	part := table.Parts.Get(c.tx, table.PartKey(u.id, r.Number))
	if part == nil {
		return nil, ozerr.New(ozerr.InvalidPart, "part %d was not uploaded", r.Number)
	}
	version := concatenateParts(u, []*ompb.PartInfo{part})
	version.Etag = part.Etag
	version.Checksums = part.Checksums
	result := &ompb.KeyResult{Key: version, Bucket: bucket, Locations: c.locations(version.Blocks)}
	return &ompb.Response{Result: &ompb.Response_Key{Key: result}}, nil
}

// usageWith returns how much the upload and these parts add to the usage.
func (u *upload) usageWith(parts ...*ompb.PartInfo) amount {
	s := amount{metadata: int64(u.info.MetadataBytes)}
	for _, p := range parts {
		s.bytes += int64(p.GetSize())
		s.metadata += int64(p.GetMetadataBytes())
	}
	return s
}

// parts returns all parts of an upload in order, and the number of their blocks.
func (c *call) parts(u *upload) (list []*ompb.PartInfo, blocks int) {
	for _, p := range table.Parts.Scan(c.tx, u.id, nil) {
		list = append(list, p)
		blocks += len(p.Blocks)
	}
	return list, blocks
}

// abortUpload discards a multipart upload and all its parts.
func (c *call) abortUpload(upload *upload, _ *ompb.AbortUpload) (*ompb.Response, error) {
	parts, blockCount := c.parts(upload)

	// Every block of every part loses a reference. To bound its memory, one raft entry may make only so many changes
	// to references. If other requests have used up that budget, the client has to retry.
	if err := c.reserveBlockUpdates(blockCount); err != nil {
		return nil, err
	}
	c.closeUpload(upload, parts)
	return nil, nil
}

// closeUpload removes a completed or aborted upload and its parts, and subtracts them from the bucket's usage.
func (c *call) closeUpload(upload *upload, parts []*ompb.PartInfo) {
	var zero amount
	released := upload.usageWith(parts...)
	c.countUsage(upload.bucket, zero.minus(released))

	for _, part := range parts {
		// A block is deleted only when it loses its last reference. So the blocks of a completed upload survive, since
		// the new object already refers to them.
		c.removeReference(partReference(upload.id, part.Number), part.Blocks, nil /* keep */)
		table.Parts.Delete(c.tx, table.PartKey(upload.id, part.Number))
	}
	table.Uploads.Delete(c.tx, upload.row())
}
