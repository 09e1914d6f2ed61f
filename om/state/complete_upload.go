package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MinPartSize is S3's minimum size of all parts except the last, in bytes.
const MinPartSize = 5 << 20

// completeUpload turns a multipart upload into an object that consists of the parts listed in r, and discards the other
// parts. Its cost is linear in the number of parts and blocks.
func (c *call) completeUpload(bucket *ompb.BucketInfo, r *ompb.CompleteUpload) (*ompb.Response, error) {
	upload, err := c.findUpload(bucket, r.Key, r.UploadId)
	if err != nil {
		return nil, err
	}
	if upload.info == nil { // the upload is not open, so this may be a retry
		return c.repeatComplete(upload, r)
	}
	if err := cmp.Or(checkPartList(r.Parts), upload.checkEncryption()); err != nil {
		return nil, err
	}

	storedParts, storedBlockCount := c.parts(upload)
	listed, err := c.listedParts(storedParts, r.Parts)
	if err != nil {
		return nil, err
	}
	if err := partsums.CheckListed(upload.info, r.Parts); err != nil {
		return nil, err
	}
	object, err := assemble(upload, r, listed)
	if err != nil {
		return nil, err
	}

	// A raft entry may change only so many block references. writeVersion accounts for the blocks of the object, but
	// not for those of the discarded parts.
	if err := c.reserveBlockUpdates(storedBlockCount - len(object.Blocks)); err != nil {
		return nil, err
	}
	response, err := c.writeVersion(bucket, write{
		version: object, condition: r.Condition, event: notification.CreatedMultipart,
		// A copy from another store keeps the version id and the date that it had there.
		original:      original{id: upload.info.VersionId, modifiedNs: r.ModifiedNs},
		prepaid:       upload.usageWith(storedParts...), // already counted towards the quota
		uploadCreator: upload.info.CreatedBy,            // has chosen the object's locks, ACL and tags
	})
	if err != nil {
		return nil, err
	}

	c.closeUpload(upload, storedParts)
	// A retry with the same list of parts will get the same response.
	c.keepCompleted(upload.row(), &ompb.UploadInfo{
		InitiatedNs:     upload.info.InitiatedNs,
		CompletedDigest: partListDigest(r.Parts),
		CompletedKey:    response.GetKey().Key,
	})
	return response, nil
}

// checkPartList checks that there are parts and that their numbers ascend.
func checkPartList(parts []*ompb.Part) error {
	if len(parts) == 0 {
		return ozerr.New(ozerr.InvalidRequest, "a multipart object needs at least one part")
	}
	last := uint32(0)
	for _, p := range parts {
		if p.Number <= last {
			return ozerr.New(ozerr.InvalidPartOrder, "part %d comes after part %d", p.Number, last)
		}
		last = p.Number
	}
	return nil
}

// listedParts returns the stored parts that the client has listed to complete an upload. It fails if a listed part is
// absent, has lost data, differs from the stored one, or is too small. Both lists must be sorted by part number.
func (c *call) listedParts(stored []*ompb.PartInfo, listed []*ompb.Part) ([]*ompb.PartInfo, error) {
	out := make([]*ompb.PartInfo, 0, len(listed))
	for _, want := range listed {
		for len(stored) > 0 && stored[0].Number < want.Number {
			stored = stored[1:]
		}
		if len(stored) == 0 || stored[0].Number != want.Number {
			return nil, ozerr.New(ozerr.InvalidPart, "part %d was not uploaded", want.Number)
		}
		p := stored[0]
		if p.Etag != want.Etag {
			return nil, ozerr.New(ozerr.InvalidPart, "part %d has a different etag", want.Number)
		}
		for _, b := range p.Blocks {
			lostIDsInContainer := table.Missing.Get(c.tx, table.U64(b.Id.Container)).GetLocals()
			if _, lost := slices.BinarySearch(lostIDsInContainer, b.Id.Local); lost {
				return nil, ozerr.New(ozerr.InvalidPart, "part %d was lost, and must be uploaded again", want.Number)
			}
		}
		for _, sum := range want.Checksums {
			if partsums.Value(p.Checksums, sum.Algorithm) != sum.Value {
				return nil, ozerr.New(ozerr.InvalidPart, "part %d has a different %s checksum",
					want.Number, sum.Algorithm)
			}
		}
		out = append(out, p)
	}
	// The sizes are checked last, because AWS reports a missing part before a part that is too small.
	return out, checkPartSizes(out)
}

// checkPartSizes checks that every part except the last has at least MinPartSize bytes. parts must not be empty.
func checkPartSizes(parts []*ompb.PartInfo) error {
	for _, p := range parts[:len(parts)-1] {
		if p.Size < MinPartSize {
			return ozerr.New(ozerr.EntityTooSmall, "part %d has %d bytes; all parts except the last need at least %d",
				p.Number, p.Size, MinPartSize)
		}
	}
	return nil
}

// assemble builds the object that results from completing an upload with the given parts, including its ETag and its
// checksums. It fails if the size or a checksum differs from what the request expects.
func assemble(upload *upload, r *ompb.CompleteUpload, parts []*ompb.PartInfo) (*ompb.KeyInfo, error) {
	object := concatenateParts(upload, parts)
	if r.ExpectedSize != nil && *r.ExpectedSize != object.Size {
		return nil, ozerr.New(ozerr.InvalidRequest, "the parts have %d bytes, but the request expects %d", object.Size,
			*r.ExpectedSize)
	}

	// The ETag is the same as if the parts had been appended to an empty object.
	noEarlierParts := &ompb.Appends{}
	computedETag, err := partsums.ExtendETag(noEarlierParts, object.Parts...)
	if err != nil {
		return nil, err
	}
	object.Etag = cmp.Or(r.Etag, computedETag) // a copy from another store keeps the ETag that it had there

	if object.Checksums, err = partsums.OfUpload(upload.info, r.Checksums, parts); err != nil {
		return nil, err
	}
	if r.GatewayChecksum != nil { // a checksum of the object that the gateway has already derived from the parts
		object.Checksums = append(object.Checksums, r.GatewayChecksum)
	}
	return object, checkDigests(object.Etag, object.Checksums)
}

// concatenateParts returns an object with the attributes of the upload and the content of the parts, in order. The
// object has no ETag and no checksums yet.
func concatenateParts(upload *upload, parts []*ompb.PartInfo) *ompb.KeyInfo {
	object := &ompb.KeyInfo{
		Key:         upload.key,
		Owner:       cmp.Or(upload.info.Acl.GetOwner(), upload.info.Owner),
		Meta:        upload.info.Meta,
		Replication: upload.bucket.Replication,
		Encryption:  upload.info.Encryption,
		Acl:         upload.info.Acl,
		Retention:   upload.info.Retention,
		LegalHold:   upload.info.LegalHold,
		Parts:       make([]*ompb.Part, 0, len(parts)),
		Blocks:      make([]*commonpb.Block, 0, len(parts)),
	}
	for _, part := range parts {
		object.Size += part.Size
		object.Blocks = append(object.Blocks, part.Blocks...)
		object.Parts = append(object.Parts, &ompb.Part{
			Number:    part.Number,
			Size:      part.Size,
			Etag:      part.Etag,
			Checksums: part.Checksums,
			Salt:      part.Salt,
		})
	}
	return object
}

// partListDigest returns a digest of the part list in a CompleteUpload.
func partListDigest(parts []*ompb.Part) []byte {
	h := sha256.New()
	for _, p := range parts {
		h.Write(binary.BigEndian.AppendUint32(nil, p.Number))
		h.Write(table.AppendEscaped(nil, p.Etag))
	}
	return h.Sum(nil)
}

// keepCompleted stores the response of a completed upload for repetitions, until PruneResults.
func (c *call) keepCompleted(row []byte, done *ompb.UploadInfo) {
	done.CompletedNs = c.now()
	table.Completed.Put(c.tx, row, done)
	table.CompletedByTime.Put(c.tx, append(table.U64(uint64(c.now())), row...), nil)
}

// repeatComplete returns the stored response to a repeated CompleteUpload, from any client.
func (c *call) repeatComplete(u *upload, r *ompb.CompleteUpload) (*ompb.Response, error) {
	done := table.Completed.Get(c.tx, u.row())
	if done == nil || !bytes.Equal(done.CompletedDigest, partListDigest(r.Parts)) {
		return nil, noUpload(r.UploadId)
	}
	return keyResponse(u.bucket, done.CompletedKey), nil
}
