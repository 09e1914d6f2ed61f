// A few bytes of content can take megabytes of metadata, because every block of a copy has a reference with the
// copy's key. So the usage also counts an estimate of the metadata, and the quota of bytes limits that too.
//
// Invariant: each version, upload and part records what it has added, and its removal subtracts the same amount.
// Rows from before ompb.MetadataLevel have added nothing.

package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// metadataAllowance is how many bytes of metadata are allowed in addition to a quota, so that a small quota still
	// allows tens of thousands of empty objects.
	metadataAllowance = 16 << 20

	rowBytes   = 150 // of a version, an upload or a part, without what clients can make longer
	blockBytes = 80  // of a block's row, its entry in a list and its reference, without the key
)

func (c *call) countsMetadata() bool { return FeatureLevel(c.tx) >= ompb.MetadataLevel }

// versionOrUpload has what clients say about an object.
type versionOrUpload interface {
	GetMeta() *ompb.KeyMeta
	GetAcl() *ompb.ACL
	GetEncryption() *ompb.Encryption
}

func descriptionBytes(key string, d versionOrUpload) int {
	return rowBytes + len(key) + proto.Size(d.GetMeta()) + proto.Size(d.GetAcl()) + proto.Size(d.GetEncryption())
}

// formerLabelBytes returns the size of the earlier ACLs and tags that a version keeps on record.
func formerLabelBytes(v *ompb.KeyInfo) (size int) {
	for _, change := range v.LabelChanges {
		size += proto.Size(change.Before)
	}
	return size
}

// listBytes estimates the metadata for an object's blocks and parts. Each block has a reference that contains the key.
func listBytes(key string, blocks, parts int) int {
	return blocks*(blockBytes+len(key)) + parts*rowBytes
}

// estimateMetadata sets MetadataBytes, which counts towards quotas, in the new version of an edit. The estimate is the
// size of the version's attributes plus the size of its lists of blocks and parts.
func (c *call) estimateMetadata(why cause, change *edit) {
	// A version that is copied to a fork keeps the estimate of its source, which clients of the fork already see.
	if why.copiesToFork {
		return
	}
	if change.new == nil || !c.countsMetadata() {
		return
	}

	key := change.key()
	var lists int
	if change.inPlace() {
		// The version may have been read without its lists, so they cannot be counted. But the old estimate was
		// attributes plus lists too, so subtracting the old attributes yields their size.
		oldLists := max(int(change.old.MetadataBytes)-attributeBytes(key, change.old), 0)
		lists = oldLists + listBytes(key, len(change.appended.GetBlocks()), len(change.appended.GetParts()))
	} else {
		lists = listBytes(key, len(change.new.Blocks), len(change.new.Parts))
	}
	change.new.MetadataBytes = uint64(attributeBytes(key, change.new) + lists)
}

// attributeBytes estimates the size of a version's metadata without its lists of blocks and parts. That is what
// describes the object now (key, headers, tags, ACL and encryption), plus its record of earlier ACLs and tags.
func attributeBytes(key string, version *ompb.KeyInfo) int {
	return descriptionBytes(key, version) + formerLabelBytes(version)
}

// exemptMetadata returns how much of the metadata that an edit adds is exempt from quotas. A user who has reached a
// quota must still be able to delete objects and to restrict access to them, although both can add metadata.
func (c *call) exemptMetadata(bucket *ompb.BucketInfo, change *edit) amount {
	if c.hidesObjectBehindMarker(bucket, change) {
		return sizeOf(change.new) // the delete marker
	}

	// Removing grants or tags makes a version larger, because it keeps a record of its previous ACL and tags.
	removesGrantsOrTags := c.reducesVersionAccess(change.old) // compares the old ACL and tags with those in c.req
	if removesGrantsOrTags {
		if FeatureLevel(c.tx) < ompb.RestrictionsExemptLevel {
			return amount{} // entries from before this exemption must replay unchanged
		}
		return change.growth()
	}
	return amount{}
}

// hidesObjectBehindMarker reports whether an edit deletes an existing object by putting a delete marker on top of it.
func (c *call) hidesObjectBehindMarker(bucket *ompb.BucketInfo, change *edit) bool {
	if !change.new.GetDeleteMarker() {
		return false
	}
	if change.byDate { // a marker copied from another store is sorted in by its date, rather than put on top
		return false
	}
	newest := c.newest(bucket, change.key())
	return newest != nil && !newest.DeleteMarker
}
