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

// findUpload returns an upload. Its info is nil if it is completed or aborted, or has never existed.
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

func (c *call) createUpload(b *ompb.BucketInfo, r *ompb.CreateUpload) (*ompb.Response, error) {
	err := errors.Join(checkKey(r.Key), checkMeta(r.Meta), checkShort(c.req.User, r.GatewayChecksum, r.Initiator),
		partsums.CheckAlgorithm(r.ChecksumAlgorithm, r.ChecksumType),
		checkEncryption(b, r.Encryption), checkForeignID(b, r.VersionId),
		c.checkProtection(b, r.Acl, r.Retention, r.LegalHold))
	if err != nil {
		return nil, err
	}
	if len(c.req.Entropy) != 16 {
		return nil, ozerr.New(ozerr.InvalidRequest, "the request has %d bytes of entropy, not 16", len(c.req.Entropy))
	}
	// The id begins with the time, so that the uploads of a key are listed in the order of their initiation.
	id := append(binary.BigEndian.AppendUint64(nil, uint64(c.now())), c.req.Entropy...)
	u := &upload{bucket: b, key: r.Key, id: id, info: &ompb.UploadInfo{
		InitiatedNs: c.now(), Owner: c.req.User, Meta: r.Meta,
		ChecksumAlgorithm: r.ChecksumAlgorithm,
		ChecksumType:      partsums.TypeOrDefault(r.ChecksumAlgorithm, r.ChecksumType),
		Encryption:        r.Encryption, Acl: r.Acl, Retention: r.Retention, LegalHold: r.LegalHold,
		GatewayChecksum: r.GatewayChecksum, VersionId: r.VersionId, Initiator: r.Initiator, CreatedBy: c.newAuthor(),
	}}
	if table.Uploads.Has(c.tx, u.row()) || table.Completed.Has(c.tx, u.row()) {
		return nil, ozerr.New(ozerr.InvalidRequest, "an upload with the same id already exists")
	}
	if c.countsMetadata() {
		u.info.MetadataBytes = uint64(descriptionBytes(u.key, u.info))
	}
	// An upload without parts adds only its own metadata to the usage.
	if err := c.checkQuota(b, u.usageWith()); err != nil {
		return nil, err
	}
	c.countUsage(b, u.usageWith())
	table.Uploads.Put(c.tx, u.row(), u.info)
	return uploadResponse(u.full()), nil
}

func (c *call) getUpload(u *upload, _ *ompb.GetUpload) (*ompb.Response, error) {
	return uploadResponse(u.full()), nil
}

// commitPart stores a part. It replaces an existing part with the same number.
func (c *call) commitPart(u *upload, r *ompb.CommitPart) (*ompb.Response, error) {
	if r.Number < 1 || r.Number > MaxPartNumber {
		return nil, ozerr.New(ozerr.InvalidArgument, "part number %d is not between 1 and %d", r.Number, MaxPartNumber)
	}
	if len(r.Blocks) > ompb.MaxPartBlocks {
		return nil, ozerr.New(ozerr.InvalidRequest, "part of %d blocks exceeds the limit of %d",
			len(r.Blocks), ompb.MaxPartBlocks)
	}
	err := errors.Join(checkDigests(r.Etag, r.Checksums), checkSalt(u.info.Encryption, r.Salt), u.checkEncryption())
	if err != nil {
		return nil, err
	}
	mayShareBlocks := u.info.Encryption == nil // a slice of encrypted bytes could not be decrypted
	if err := c.checkBlocks(r.Blocks, storedSize(u.info.Encryption, r.Size), mayShareBlocks); err != nil {
		return nil, err
	}
	// r.Shared says that the part reuses the blocks of another object. If that was deleted long ago, its blocks have no
	// rows, and checkBlocks has taken them for new ones.
	if r.Shared && slices.ContainsFunc(r.Blocks, func(b *commonpb.Block) bool { return !BlockReferenced(c.tx, b.Id) }) {
		return nil, ozerr.New(ozerr.InvalidRequest, "the source of the part was deleted")
	}
	row := table.PartKey(u.id, r.Number)
	old := table.Parts.Get(c.tx, row)
	if err := c.reserveMoves(len(old.GetBlocks())); err != nil {
		return nil, err
	}
	p := &ompb.PartInfo{
		Number: r.Number, Size: r.Size, Etag: r.Etag, Checksums: r.Checksums, Blocks: r.Blocks, ModifiedNs: c.now(),
		Salt: r.Salt,
	}
	if c.countsMetadata() { // as much as in the completed object, so that no quota refuses the completion
		p.MetadataBytes = uint64(listBytes(u.key, len(p.Blocks), 1))
	}
	added := u.usageWith(p).minus(u.usageWith(old))
	if err := c.checkQuota(u.bucket, added); err != nil {
		return nil, err
	}
	c.countUsage(u.bucket, added)
	ref := partReference(u.id, r.Number)
	c.addReference(ref, p.Blocks)
	// The replaced part had the same reference, which stays in the blocks that the new part uses too.
	c.removeReference(ref, old.GetBlocks(), p.Blocks)
	table.Parts.Put(c.tx, row, p)
	p.Blocks = nil
	return &ompb.Response{Result: &ompb.Response_Part{Part: p}}, nil
}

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

func (c *call) abortUpload(u *upload, _ *ompb.AbortUpload) (*ompb.Response, error) {
	parts, blocks := c.parts(u)
	if err := c.reserveMoves(blocks); err != nil {
		return nil, err
	}
	c.closeUpload(u, parts)
	return nil, nil
}

// closeUpload removes an upload and its parts. Blocks that belong to a key are kept.
func (c *call) closeUpload(u *upload, parts []*ompb.PartInfo) {
	c.countUsage(u.bucket, amount{}.minus(u.usageWith(parts...)))
	for _, p := range parts {
		c.removeReference(partReference(u.id, p.Number), p.Blocks, nil)
		table.Parts.Delete(c.tx, table.PartKey(u.id, p.Number))
	}
	table.Uploads.Delete(c.tx, u.row())
}
