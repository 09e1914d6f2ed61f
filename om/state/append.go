package state

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/partsums"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// appendKey adds the blocks of r to the current version of a key, which stays the same otherwise. As
// in S3 Express One Zone, each append is a part of the object, so its ETag is that of a multipart
// object. The response is nil if the key does not exist and r may create it.
func (c *call) appendKey(b *ompb.BucketInfo, r *ompb.CommitKey) (*ompb.Response, error) {
	old := c.briefCurrent(b, r.Key)
	if err := precondition.Check(r.Condition, old); err != nil {
		return nil, err
	}
	if err := checkAppend(b, old, r); err != nil {
		return nil, err
	}
	if old == nil {
		return nil, nil
	}
	if err := errors.Join(checkDigests(r.Etag, r.Checksums), checkEncryption(b, r.Encryption)); err != nil {
		return nil, err
	}
	const mayShareBlocks = false
	if err := c.checkBlocks(r.Blocks, storedSize(r.Encryption, r.Size), mayShareBlocks); err != nil {
		return nil, err
	}
	k := proto.CloneOf(old)
	// old may lack its parts. The first append needs them all, to start the hash from which the ETag is continued.
	if k.Appends == nil {
		k = c.current(b, r.Key)
	}
	p := &ompb.Part{Size: r.Size, Etag: r.Etag, Checksums: r.Checksums, Salt: r.Encryption.GetSalt()}
	// An append leaves no past version. Instead, the part records what withoutAppends needs to cut it off again.
	p.Before = &ompb.BeforeAppend{
		Index: c.index, User: c.actor(), Generation: k.Generation, ModifiedNs: k.ModifiedNs, Etag: k.Etag,
		Origin: k.Origin, Single: k.Appends == nil && len(k.Parts) == 0,
	}
	if proto.Size(p) > maxPart {
		return nil, ozerr.New(ozerr.InvalidArgument, "the checksums and the user name of an append are too long")
	}
	parts, err := addPart(k, p)
	if err != nil {
		return nil, err
	}
	k.ModifiedNs = c.now()
	k.Imported = false
	e := edit{old: old, new: k, appended: &ompb.KeyInfo{Blocks: r.Blocks, Parts: parts}, event: createdEvent(r)}
	return c.changeKey(b, byClient, e)
}

// checkAppend checks that the bytes of r can be added to k, which is nil if the key does not exist.
func checkAppend(b *ompb.BucketInfo, k *ompb.KeyInfo, r *ompb.CommitKey) error {
	setsMetadata := len(r.Meta.GetMetadata()) > 0 || len(r.Meta.GetTags()) > 0
	setsLock := r.Retention != nil || r.LegalHold
	switch size := k.GetSize(); {
	case b.Versioning != "":
		return ozerr.New(ozerr.NotSupported,
			"Versions never change, so nothing can be appended to objects in a bucket that has had versioning.")
	case r.GetWriteOffset() != size:
		return ozerr.New(ozerr.InvalidWriteOffset, "the key has %d bytes, but the offset is %d",
			size, r.GetWriteOffset())
	case r.Size == 0:
		return ozerr.New(ozerr.InvalidRequest, "Request body cannot be empty when 'write offset' is specified.")
	case k == nil:
		return nil
	case size+r.Size < size || size+r.Size > maxCipherSize: // the first test catches an overflow
		return ozerr.New(ozerr.InvalidRequest, "the key would have too many bytes")
	case setsMetadata, setsLock, r.Acl != nil:
		return ozerr.New(ozerr.InvalidRequest,
			"Cannot specify both a write offset value and user-defined object metadata for existing objects.")
	case r.ModifiedNs != 0 || r.VersionId != "":
		return ozerr.New(ozerr.InvalidRequest, "an append cannot be a copy from another store")
	case !sameDataKey(k.Encryption, r.Encryption):
		return ozerr.New(ozerr.EncryptionRequired, "the key has been replaced by one with another encryption")
	}
	return nil
}

// addPart makes p the last part of k, and returns the parts to add. The first append to an object from a single PUT
// adds two parts: the original content and p.
func addPart(k *ompb.KeyInfo, p *ompb.Part) (added []*ompb.Part, err error) {
	if k.Appends == nil {
		if added, err = prepareFirstAppend(k); err != nil {
			return nil, err
		}
	}
	if k.Appends.Last >= MaxPartNumber {
		return nil, ozerr.New(ozerr.TooManyParts, "the key has %d parts; a copy of it has one", k.Appends.Parts)
	}
	p.Number = k.Appends.Last + 1
	// For the new CRCs, all earlier content counts as one part, which p follows.
	k.Checksums = partsums.Join(k.Checksums, &ompb.Part{Size: k.Size, Checksums: k.Checksums}, p)
	k.Size += p.Size
	k.Etag, err = partsums.ExtendETag(k.Appends, p)
	return append(added, p), err
}

// prepareFirstAppend computes k.Appends from the existing content: the number of parts, and the state of the ETag's
// hash. Later appends only continue them. An object from a single PUT has no parts, so its content is added as part 1.
func prepareFirstAppend(k *ompb.KeyInfo) (added []*ompb.Part, err error) {
	if len(k.Parts) == 0 && k.Size > 0 {
		added = []*ompb.Part{{
			Number: 1, Size: k.Size, Etag: k.Etag, Checksums: k.Checksums, Salt: k.Encryption.GetSalt(),
			ForeignEtag: k.ForeignEtag,
		}}
	}
	// A checksum of checksums cannot be continued, so it is replaced by the CRC of the whole content, if any.
	isComposite := func(s *ompb.Checksum) bool { return s.Type == partsums.Composite }
	if slices.ContainsFunc(k.Checksums, isComposite) {
		k.Checksums = partsums.Join(k.Checksums, k.Parts...)
	}
	k.Appends = &ompb.Appends{}
	_, err = partsums.ExtendETag(k.Appends, slices.Concat(k.Parts, added)...)
	return added, err
}

// withoutAppends truncates k to its content at the raft index at, and returns k, which must have all its
// blocks and parts. If the truncated object is a multipart object, it loses all checksums except CRCs.
func withoutAppends(k *ompb.KeyInfo, at uint64) *ompb.KeyInfo {
	// Each append is one part. The position of the first later append is the number of parts to keep.
	keptParts := firstPartAfter(k, at)
	if keptParts < 0 { // nothing was appended later
		return k
	}
	oldBlocks := len(k.Blocks)
	oldParts := len(k.Parts)
	var cut uint64 // stored bytes
	for _, p := range k.Parts[keptParts:] {
		k.Size -= p.Size
		cut += storedSize(k.Encryption, p.Size)
	}
	for cut > 0 && len(k.Blocks) > 0 { // each append has blocks of its own
		last := len(k.Blocks) - 1
		cut -= k.Blocks[last].Length
		k.Blocks = k.Blocks[:last]
	}
	// The first part that is cut off has recorded what the object was before.
	before := k.Parts[keptParts].Before
	// A renamed or restored version has parts from before its own arrival, and its generation is never lower than that.
	k.Generation = max(before.Generation, k.AddedIndex)
	k.ModifiedNs = before.ModifiedNs
	k.Etag = before.Etag
	k.Parts = k.Parts[:keptParts]
	k.Appends = nil
	k.Origin = before.Origin
	switch {
	case keptParts == 0: // the object was empty
		k.Checksums = nil
	case before.Single: // the object came from a single PUT, which the first append has turned into part 1
		k.Checksums = k.Parts[0].Checksums
		k.Parts = nil
	default:
		k.Checksums = partsums.Join(k.Parts[0].Checksums, k.Parts...)
	}
	cutMetadata := listBytes(k.Key, oldBlocks-len(k.Blocks), oldParts-len(k.Parts))
	k.MetadataBytes -= min(k.MetadataBytes, uint64(cutMetadata))
	return k
}

// firstPartAfter returns the index in k.Parts of the first part that was appended after a raft index, or -1.
func firstPartAfter(k *ompb.KeyInfo, at uint64) int {
	return slices.IndexFunc(k.GetParts(), func(p *ompb.Part) bool { return p.Before.GetIndex() > at })
}
