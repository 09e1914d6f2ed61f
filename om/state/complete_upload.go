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

// completeUpload creates a key from the listed parts. Its cost is linear in the number of parts
// and blocks.
func (c *call) completeUpload(b *ompb.BucketInfo, r *ompb.CompleteUpload) (*ompb.Response, error) {
	u, err := c.findUpload(b, r.Key, r.UploadId)
	if err != nil {
		return nil, err
	}
	if u.info == nil { // the upload is not open, so this may be a retry
		return c.repeatComplete(u, r)
	}
	if err := cmp.Or(checkPartList(r.Parts), u.checkEncryption()); err != nil {
		return nil, err
	}
	stored, blocks := c.parts(u)
	listed, err := c.listedParts(stored, r.Parts)
	if err != nil {
		return nil, err
	}
	if err := partsums.CheckListed(u.info, r.Parts); err != nil {
		return nil, err
	}
	k, err := assemble(u, r, listed)
	if err != nil {
		return nil, err
	}
	if err := c.reserveMoves(blocks - len(k.Blocks)); err != nil { // the blocks of the unlisted parts
		return nil, err
	}
	// The usage counts the parts already, so they are prepaid: the quota must not count their bytes twice.
	response, err := c.writeVersion(b, write{
		version: k, condition: r.Condition, original: original{u.info.VersionId, r.ModifiedNs},
		prepaid: u.usageWith(stored...), lockedBy: u.info.CreatedBy, event: notification.CreatedMultipart,
	})
	if err != nil {
		return nil, err
	}
	c.closeUpload(u, stored)
	// A retry with the same list of parts will get the same response.
	c.keepCompleted(u.row(), &ompb.UploadInfo{
		InitiatedNs:     u.info.InitiatedNs,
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

// listedParts returns the stored parts that are listed, in order. Both lists are sorted.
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
			missing := table.Missing.Get(c.tx, table.U64(b.Id.Container)).GetLocals()
			if _, lost := slices.BinarySearch(missing, b.Id.Local); lost {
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
	return out, checkPartSizes(out)
}

// checkPartSizes checks the minimum size. As in AWS, a missing part is reported before a part
// that is too small.
func checkPartSizes(parts []*ompb.PartInfo) error {
	for _, p := range parts[:len(parts)-1] {
		if p.Size < MinPartSize {
			return ozerr.New(ozerr.EntityTooSmall, "part %d has %d bytes; all parts except the last need at least %d",
				p.Number, p.Size, MinPartSize)
		}
	}
	return nil
}

// assemble returns the key that consists of the parts.
func assemble(u *upload, r *ompb.CompleteUpload, parts []*ompb.PartInfo) (*ompb.KeyInfo, error) {
	k := &ompb.KeyInfo{
		Key:         u.key,
		Owner:       cmp.Or(u.info.Acl.GetOwner(), u.info.Owner),
		Meta:        u.info.Meta,
		Replication: u.bucket.Replication,
		Encryption:  u.info.Encryption,
		Acl:         u.info.Acl,
		Retention:   u.info.Retention,
		LegalHold:   u.info.LegalHold,
		Parts:       make([]*ompb.Part, 0, len(parts)),
		Blocks:      make([]*commonpb.Block, 0, len(parts)),
	}
	for _, p := range parts {
		k.Size += p.Size
		k.Blocks = append(k.Blocks, p.Blocks...)
		k.Parts = append(k.Parts, &ompb.Part{
			Number:    p.Number,
			Size:      p.Size,
			Etag:      p.Etag,
			Checksums: p.Checksums,
			Salt:      p.Salt,
		})
	}
	if r.ExpectedSize != nil && *r.ExpectedSize != k.Size {
		return nil, ozerr.New(ozerr.InvalidRequest, "the parts have %d bytes, but the request expects %d", k.Size,
			*r.ExpectedSize)
	}
	etag, err := partsums.ExtendETag(&ompb.Appends{}, k.Parts...)
	if err != nil {
		return nil, err
	}
	k.Etag = cmp.Or(r.Etag, etag)
	if k.Checksums, err = partsums.OfUpload(u.info, r.Checksums, parts); err != nil {
		return nil, err
	}
	if r.GatewayChecksum != nil {
		k.Checksums = append(k.Checksums, r.GatewayChecksum)
	}
	return k, checkDigests(k.Etag, k.Checksums)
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
	table.CompleteAt.Put(c.tx, append(table.U64(uint64(c.now())), row...), nil)
}

// repeatComplete returns the stored response to a repeated CompleteUpload, from any client.
func (c *call) repeatComplete(u *upload, r *ompb.CompleteUpload) (*ompb.Response, error) {
	done := table.Completed.Get(c.tx, u.row())
	if done == nil || !bytes.Equal(done.CompletedDigest, partListDigest(r.Parts)) {
		return nil, noUpload(r.UploadId)
	}
	return keyResponse(u.bucket, done.CompletedKey), nil
}
