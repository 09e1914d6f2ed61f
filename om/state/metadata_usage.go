// A few bytes of content can take megabytes of metadata, because every block of a copy has a reference with the
// copy's key. So the usage also counts an estimate of the metadata, and the quota of bytes limits that too.
//
// Invariant: each version, upload and part records what it has added, and its removal subtracts the same amount.
// Rows from before metadataLevel have added nothing.

package state

import (
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// metadataLevel is the feature level from which every om counts metadata.
	metadataLevel = 2

	// closingLevel is the feature level from which no quota refuses fewer grants or tags. Earlier log entries were
	// refused, and must be refused again in a replay.
	closingLevel = 3

	// metadataAllowance is how many bytes of metadata are allowed in addition to a quota, so that a small quota still
	// allows tens of thousands of empty objects.
	metadataAllowance = 16 << 20

	rowBytes   = 150 // of a version, an upload or a part, without what clients can make longer
	blockBytes = 80  // of a block's row, its entry in a list and its reference, without the key
)

func (c *call) countsMetadata() bool { return FeatureLevel(c.tx) >= metadataLevel }

// versionOrUpload has what clients say about an object.
type versionOrUpload interface {
	GetMeta() *ompb.KeyMeta
	GetAcl() *ompb.ACL
	GetEncryption() *ompb.Encryption
}

func descriptionBytes(key string, d versionOrUpload) int {
	return rowBytes + len(key) + proto.Size(d.GetMeta()) + proto.Size(d.GetAcl()) + proto.Size(d.GetEncryption())
}

func formerLabelBytes(v *ompb.KeyInfo) (size int) {
	for _, change := range v.LabelChanges {
		size += proto.Size(change.Before)
	}
	return size
}

func listBytes(key string, blocks, parts int) int {
	return blocks*(blockBytes+len(key)) + parts*rowBytes
}

// estimateMetadata sets MetadataBytes, which counts towards quotas, in the new version of an edit. The estimate has
// three terms: the description, the former ACLs and tags, and the lists of blocks and parts.
func (c *call) estimateMetadata(why cause, e *edit) {
	// A version that is copied to a fork keeps the estimate of its source, which clients of the fork already see.
	if why.inherits {
		return
	}
	if e.new == nil || !c.countsMetadata() {
		return
	}
	key := e.key()
	size := descriptionBytes(key, e.new) + formerLabelBytes(e.new)
	if e.inPlace() {
		// The version may have been read without its lists. Their size is what remains of the old estimate without the
		// other two terms.
		oldLists := int(e.old.MetadataBytes) - descriptionBytes(key, e.old) - formerLabelBytes(e.old)
		size += max(oldLists, 0)
		size += listBytes(key, len(e.appended.GetBlocks()), len(e.appended.GetParts()))
	} else {
		size += listBytes(key, len(e.new.Blocks), len(e.new.Parts))
	}
	e.new.MetadataBytes = uint64(size)
}

// exemptMetadata returns the part of an edit's growth that no quota may refuse, so that a user at the quota can still
// delete objects and restrict access to them.
func (c *call) exemptMetadata(b *ompb.BucketInfo, e *edit) amount {
	// With versioning, the deletion of an existing object adds a delete marker, which takes metadata.
	addsNewestMarker := e.new.GetDeleteMarker() && !e.byDate
	if addsNewestMarker && isCurrent(c.newest(b, e.key())) {
		return sizeOf(e.new)
	}
	// A version that loses grants or tags grows, because it keeps the former ones for a revocation. Below closingLevel,
	// quotas refused that, and a replay of the log must do the same.
	if c.reducesVersionAccess(e.old) && FeatureLevel(c.tx) >= closingLevel {
		return e.growth()
	}
	return amount{}
}
