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

// appendKey appends the blocks of a request to the current version of an object. As in S3 Express One Zone, each append
// becomes a part of the object, whose ETag is then that of a multipart object.
//
// It returns nil, nil if the object does not exist and the caller should create it instead.
func (c *call) appendKey(bucket *ompb.BucketInfo, r *ompb.CommitKey) (*ompb.Response, error) {
	old := c.briefCurrent(bucket, r.Key) // skips long lists of blocks and parts, which the checks do not need
	if err := precondition.Check(r.Condition, old); err != nil {
		return nil, err
	}
	if err := checkAppend(bucket, old, r); err != nil {
		return nil, err
	}
	if old == nil {
		return nil, nil
	}

	if err := errors.Join(checkDigests(r.Etag, r.Checksums), checkEncryption(bucket, r.Encryption)); err != nil {
		return nil, err
	}
	const mayShareBlocks = false // the blocks must be newly written, and not belong to any object yet
	if err := c.checkBlocks(r.Blocks, storedSize(r.Encryption, r.Size), mayShareBlocks); err != nil {
		return nil, err
	}
	return c.commitAppend(bucket, old, r)
}

// commitAppend stores an append that has passed its checks. old is the object before the append.
func (c *call) commitAppend(bucket *ompb.BucketInfo, old *ompb.KeyInfo, r *ompb.CommitKey) (*ompb.Response, error) {
	updated := c.copyForAppend(bucket, r.Key, old)
	part := c.newAppendedPart(updated, r)
	if proto.Size(part) > maxPart {
		return nil, ozerr.New(ozerr.InvalidArgument, "the checksums and the user name of an append are too long")
	}
	partsToStore, err := addPart(updated, part) // a first append may also turn the existing content into a part
	if err != nil {
		return nil, err
	}
	updated.ModifiedNs = c.now()
	updated.Imported = false // the content and the date are no longer those of an original in another store

	// The object's lists of blocks and parts can be long, so the edit carries only their new entries.
	newEntries := &ompb.KeyInfo{Blocks: r.Blocks, Parts: partsToStore}
	return c.changeKey(bucket, byClient, edit{old: old, new: updated, appended: newEntries, event: createdEvent(r)})
}

// copyForAppend returns a copy of an object that an append may modify. brief is the object as read without its long
// lists of blocks and parts.
func (c *call) copyForAppend(bucket *ompb.BucketInfo, key string, brief *ompb.KeyInfo) *ompb.KeyInfo {
	if isFirstAppend := brief.Appends == nil; isFirstAppend {
		// The new ETag is a hash over all parts, so read them. Later appends resume that hash from the field Appends.
		return c.current(bucket, key)
	}
	return proto.CloneOf(brief)
}

// newAppendedPart returns the part that a request appends to an object. An append leaves no earlier version in the
// bucket's history. Instead, the part records what the object was before, so that withoutAppends can cut it off again.
func (c *call) newAppendedPart(object *ompb.KeyInfo, r *ompb.CommitKey) *ompb.Part {
	isFromSinglePut := object.Appends == nil && len(object.Parts) == 0
	before := &ompb.BeforeAppend{
		Index: c.index, User: c.actor(), // of the append itself
		Generation: object.Generation, ModifiedNs: object.ModifiedNs, Etag: object.Etag, Origin: object.Origin,
		Single: isFromSinglePut,
	}
	return &ompb.Part{Size: r.Size, Etag: r.Etag, Checksums: r.Checksums, Salt: r.Encryption.GetSalt(), Before: before}
}

// checkAppend checks that the bytes of r can be added to k, which is nil if the key does not exist.
func checkAppend(b *ompb.BucketInfo, k *ompb.KeyInfo, r *ompb.CommitKey) error {
	setsMetadata := len(r.Meta.GetMetadata()) > 0 || len(r.Meta.GetTags()) > 0
	setsLock := r.Retention != nil || r.LegalHold
	isFromOtherStore := r.ModifiedNs != 0 || r.VersionId != "" // such a copy brings its own date or id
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
		return nil // the append creates the object, and the remaining cases concern only an existing one
	case size+r.Size < size || size+r.Size > maxCipherSize: // the first test catches an overflow
		return ozerr.New(ozerr.InvalidRequest, "the key would have too many bytes")
	case setsMetadata, setsLock, r.Acl != nil:
		return ozerr.New(ozerr.InvalidRequest,
			"Cannot specify both a write offset value and user-defined object metadata for existing objects.")
	case isFromOtherStore:
		return ozerr.New(ozerr.InvalidRequest, "an append cannot be a copy from another store")
	case !sameDataKey(k.Encryption, r.Encryption):
		return ozerr.New(ozerr.EncryptionRequired, "the key has been replaced by one with another encryption")
	}
	return nil
}

// addPart numbers an appended part, and updates the object's size, checksums and ETag to include it. It returns the
// parts that the caller has to store. These are two for the first append to an object from a single PUT, whose original
// content becomes part 1.
func addPart(object *ompb.KeyInfo, part *ompb.Part) (newParts []*ompb.Part, err error) {
	if isFirstAppend := object.Appends == nil; isFirstAppend {
		if newParts, err = prepareFirstAppend(object); err != nil {
			return nil, err
		}
	}
	if object.Appends.Last >= MaxPartNumber {
		// The message hints at the way out: copying the object merges its parts into one.
		return nil, ozerr.New(ozerr.TooManyParts, "the key has %d parts; a copy of it has one", object.Appends.Parts)
	}
	part.Number = object.Appends.Last + 1

	existingContent := &ompb.Part{Size: object.Size, Checksums: object.Checksums}
	object.Checksums = checksumsOfConcatenation(existingContent, part)
	object.Size += part.Size

	// ExtendETag also records the part in object.Appends, which advances Last.
	object.Etag, err = partsums.ExtendETag(object.Appends, part)
	return append(newParts, part), err
}

// checksumsOfConcatenation returns the checksums of the content that one or more parts form together. Only CRCs can be
// computed without the data, so the result has just those CRCs that all parts have.
func checksumsOfConcatenation(parts ...*ompb.Part) []*ompb.Checksum {
	// The first argument only says which algorithms to try.
	return partsums.CombineCRCs(parts[0].Checksums, parts...)
}

// prepareFirstAppend brings an object into a form that appends can extend without reading its earlier parts. It returns
// the part that it has created for the existing content, if any.
func prepareFirstAppend(object *ompb.KeyInfo) (created []*ompb.Part, err error) {
	// An object from a single PUT has no parts, so its content becomes part 1.
	if len(object.Parts) == 0 && object.Size > 0 {
		created = []*ompb.Part{{
			Number: 1, Size: object.Size, Etag: object.Etag, Checksums: object.Checksums,
			Salt: object.Encryption.GetSalt(), ForeignEtag: object.ForeignEtag,
		}}
	}

	// A composite checksum is a hash of the parts' checksums, and cannot be extended. Replace it with a CRC of the
	// whole content, which can. If the parts have no CRCs, the object loses its checksum.
	isComposite := func(sum *ompb.Checksum) bool { return sum.Type == partsums.Composite }
	if slices.ContainsFunc(object.Checksums, isComposite) {
		object.Checksums = partsums.CombineCRCs(object.Checksums, object.Parts...)
	}

	// Feed the existing parts into the ETag's running hash, which is kept in Appends. The ETag itself is not needed
	// until the new part has been added.
	object.Appends = &ompb.Appends{}
	_, err = partsums.ExtendETag(object.Appends, slices.Concat(object.Parts, created)...)
	return created, err
}

// withoutAppends cuts off everything that was appended to an object after the raft index asOf. It modifies and returns
// the object, which must have been read with all its blocks and parts.
func withoutAppends(object *ompb.KeyInfo, asOf uint64) *ompb.KeyInfo {
	// Each append is one part, so the position of the first later append is the number of parts to keep.
	keptParts := firstPartAfter(object, asOf)
	if keptParts < 0 { // nothing was appended later
		return object
	}
	before := object.Parts[keptParts].Before // the object's attributes just before that append
	oldBlockCount := len(object.Blocks)
	oldPartCount := len(object.Parts)

	truncateToParts(object, keptParts)
	restoreAttributesBeforeAppend(object, before)
	switch {
	case keptParts == 0: // the object was empty
		object.Checksums = nil
	case before.Single: // the object came from a single PUT, which the first append has turned into part 1
		object.Checksums = object.Parts[0].Checksums
		object.Parts = nil
	default:
		object.Checksums = checksumsOfConcatenation(object.Parts...)
	}

	// The shorter lists of blocks and parts take less space in om.
	removedMetadata := listBytes(object.Key, oldBlockCount-len(object.Blocks), oldPartCount-len(object.Parts))
	object.MetadataBytes -= min(object.MetadataBytes, uint64(removedMetadata))
	return object
}

// restoreAttributesBeforeAppend gives an object back the attributes that an append has overwritten.
func restoreAttributesBeforeAppend(object *ompb.KeyInfo, before *ompb.BeforeAppend) {
	object.ModifiedNs = before.ModifiedNs
	object.Etag = before.Etag
	object.Origin = before.Origin // the id of the content

	// Generation, the raft index of the last write, goes back too. But it must not go back beyond AddedIndex, at which
	// the object arrived under its key: the object may have been renamed or restored after the append.
	object.Generation = max(before.Generation, object.AddedIndex)

	// Appends caches a running hash that includes the appended parts. The next append computes it anew.
	object.Appends = nil
}

// truncateToParts shortens an object's size, parts and blocks to its first keptParts parts. All later parts must come
// from appends.
func truncateToParts(object *ompb.KeyInfo, keptParts int) {
	var bytesToCut uint64 // as stored, including the overhead of encryption
	for _, part := range object.Parts[keptParts:] {
		object.Size -= part.Size
		bytesToCut += storedSize(object.Encryption, part.Size)
	}
	object.Parts = object.Parts[:keptParts]

	// Each append has blocks of its own, so the cut never falls inside a block.
	for bytesToCut > 0 && len(object.Blocks) > 0 {
		last := len(object.Blocks) - 1
		bytesToCut -= object.Blocks[last].Length
		object.Blocks = object.Blocks[:last]
	}
}

// firstPartAfter returns the index in k.Parts of the first part that was appended after a raft index, or -1.
func firstPartAfter(k *ompb.KeyInfo, at uint64) int {
	return slices.IndexFunc(k.GetParts(), func(p *ompb.Part) bool { return p.Before.GetIndex() > at })
}
