package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// KeyRef names a key in a bucket. VersionID "" is the current version, "null" the null version.
type KeyRef struct {
	BucketRef
	Key       string
	VersionID string
	// At selects the version that was current then, for GetObject and for the source of CopyObject.
	At PointInTime
}

// Meta is the metadata of an object that its writer sets. Names of user metadata are in lower
// case, without the x-amz-meta- prefix. Names of headers are canonical.
type Meta struct {
	Metadata     map[string]string
	Headers      map[string]string
	Tags         map[string]string
	StorageClass string // "" is STANDARD
}

// Checksum is one x-amz-checksum-* value, base64, with "-N" when composite.
type Checksum struct {
	Algorithm string // AWS's name, such as CRC64NVME
	Value     string
	Type      string // FULL_OBJECT or COMPOSITE
}

// ObjectInfo holds the properties of an object in a listing. It is small, because a page has a
// thousand objects.
type ObjectInfo struct {
	Key               string
	Size              int64
	ETag              string // hex, no quotes; "-N" suffix for multipart
	Created, Modified time.Time
	Owner             string
	FollowsBucket     bool // it belongs to whoever owns its bucket; in a listing, Owner is then ""
	Meta              Meta
	Checksums         []Checksum
	Replication       string
	VersionID         string // "" is the null version
	ACL               *ACL   // nil: private
}

// OwnerName is Owner for people.
func (o *ObjectInfo) OwnerName() string {
	if o.FollowsBucket {
		return cmp.Or(o.Owner, "(bucket's owner)")
	}
	return o.Owner
}

// Object is one version of an object: the data for a HEAD response, and the blocks with its
// bytes. It can still be read for a grace period after it was overwritten or deleted.
type Object struct {
	ObjectInfo
	Parts        PartList // empty unless multipart
	Generation   uint64   // grows with every write of the key
	Bucket       Bucket
	DeleteMarker bool // GetObject returns it together with an error
	Latest       bool // in version listings
	Retention    *Retention
	LegalHold    bool
	LegalHoldOff bool        // the legal hold was removed; both false: there never was one
	Encryption   *Encryption // nil: not encrypted
	Imported     bool        // copied from another store, with the date of the original
	ForeignETag  bool        // another store has chosen the ETag, so it need not follow from the bytes
	// ReplicationStatus is PENDING, FAILED or COMPLETED if a rule is known to cover the version.
	ReplicationStatus string
	// SourceVersionID is the version that CopyObject copied.
	SourceVersionID string

	stored *ompb.KeyInfo // as GetObject or StatObject has read it; for DependOn
	blocks blockList     // where the bytes are; for Client.ReadObject
}

// StoredSize returns how many bytes ReadObject can read. This is more than Size if the object is
// encrypted. Each part is encrypted separately.
func (o *Object) StoredSize() int64 {
	if layout := o.blocks.layout; layout != nil {
		// The object has so many parts or blocks that om has sent only a summary, which includes the total.
		return int64(layout.StoredSize)
	}
	if o.Parts.Len() == 0 || o.Encryption == nil {
		return o.Encryption.StoredSize(o.Size) // a nil Encryption returns the size unchanged
	}
	var total int64
	for _, part := range o.Parts.parts {
		total += o.Encryption.StoredSize(part.Size)
	}
	return total
}

// Condition is a condition for a write, for a delete, or for the source of a copy. om's state
// machine checks it. ETags have no quotes; "*" matches any existing version.
type Condition struct {
	IfMatch           []string
	IfNoneMatch       []string
	IfModifiedSince   time.Time
	IfUnmodifiedSince time.Time
	IfGeneration      uint64
	IfSize            *int64
	IfModified        time.Time // the date must be this one, to the second
	// KeepVersions makes a copy from another store fail with PermissionDenied if a version has its id.
	KeepVersions bool
}

func metaTo(m Meta) *ompb.KeyMeta {
	return &ompb.KeyMeta{Metadata: m.Metadata, Headers: m.Headers, Tags: m.Tags, StorageClass: m.StorageClass}
}

func metaFrom(m *ompb.KeyMeta) Meta {
	return Meta{
		Metadata: m.GetMetadata(), Headers: m.GetHeaders(), Tags: m.GetTags(), StorageClass: m.GetStorageClass(),
	}
}

func checksumTo(s Checksum) *ompb.Checksum {
	return &ompb.Checksum{Algorithm: s.Algorithm, Value: s.Value, Type: s.Type}
}

func checksumFrom(s *ompb.Checksum) Checksum {
	return Checksum{Algorithm: s.GetAlgorithm(), Value: s.GetValue(), Type: s.GetType()}
}

// isEmpty reports whether no field is set.
func (c *Condition) isEmpty() bool {
	switch {
	case len(c.IfMatch) > 0, len(c.IfNoneMatch) > 0:
		return false
	case !c.IfModifiedSince.IsZero(), !c.IfUnmodifiedSince.IsZero(), !c.IfModified.IsZero():
		return false
	case c.IfGeneration != 0, c.IfSize != nil, c.KeepVersions:
		return false
	}
	return true
}

// conditionTo converts the preconditions of a request to their protobuf form. It returns nil if there are none.
func conditionTo(c Condition) *ompb.Condition {
	if c.isEmpty() {
		return nil
	}
	out := &ompb.Condition{
		IfMatch: c.IfMatch, IfNoneMatch: c.IfNoneMatch,
		IfModifiedSinceNs: toNS(c.IfModifiedSince), IfUnmodifiedSinceNs: toNS(c.IfUnmodifiedSince),
		IfGeneration: c.IfGeneration, IfModifiedNs: toNS(c.IfModified), KeepVersions: c.KeepVersions,
	}
	if c.IfSize != nil {
		out.IfSize = new(uint64(max(*c.IfSize, 0)))
	}
	return out
}

func infoFrom(k *ompb.KeyInfo) ObjectInfo {
	return ObjectInfo{
		Key:           k.GetKey(),
		Size:          int64(k.GetSize()),
		ETag:          k.GetEtag(),
		Created:       fromNS(k.GetCreatedNs()),
		Modified:      fromNS(k.GetModifiedNs()),
		Owner:         k.GetOwner(),
		FollowsBucket: k.FollowsBucket(),
		Meta:          metaFrom(k.GetMeta()),
		Checksums:     mapSlice(k.GetChecksums(), checksumFrom),
		Replication:   k.GetReplication(),
		VersionID:     k.GetVersionId(),
		ACL:           aclFrom(k.GetAcl()),
	}
}

func keyFrom(k *ompb.KeyInfo) Object {
	return Object{
		ObjectInfo:   infoFrom(k),
		Generation:   k.GetGeneration(),
		DeleteMarker: k.GetDeleteMarker(),
		Latest:       k.GetLatest(),
		Retention:    retentionFrom(k.GetRetention()),
		LegalHold:    k.GetLegalHold(),
		LegalHoldOff: k.GetLegalHoldOff(),
		Imported:     k.GetImported(),
		ForeignETag:  k.GetForeignEtag(),
		Encryption:   encryptionFrom(k.GetEncryption()),
	}
}

func objectFrom(r *ompb.KeyResult) Object {
	o := keyFrom(r.GetKey())
	o.Bucket = bucketFrom(r.GetBucket())
	if o.FollowsBucket {
		o.Owner = cmp.Or(r.GetKey().GetAcl().GetOwner(), o.Bucket.Owner) // a later ACL names the owner of its time
		// The hand-over leaves only the grants to groups, so that no name outlasts a change of the bucket's owner.
		toUser := func(g Grant) bool { return g.ID != "" }
		if o.ACL != nil && o.ACL.Owner == "" && !slices.ContainsFunc(o.ACL.Grants, toUser) {
			toOwner := Grant{ID: identity.CanonicalID(o.Owner), Permission: "FULL_CONTROL"}
			o.ACL.Grants = slices.Insert(o.ACL.Grants, 0, toOwner)
		}
	}
	o.SourceVersionID = r.GetSourceVersionId()
	o.ReplicationStatus = r.GetReplicationStatus()
	return o
}
