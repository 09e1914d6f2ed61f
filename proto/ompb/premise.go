package ompb

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// Aspects is a set of the properties of a version on which a decision can depend. Every decision depends on whether
// the version exists. The fewer aspects a premise has, the less often it fails on a busy key.
type Aspects uint32

// The aspects of a version.
const (
	Existence Aspects = 0
	Content   Aspects = 1 // it is the very same version, and nothing was appended
	Access    Aspects = 2 // its owner and its ACL
	Tags      Aspects = 4
)

// NewPremise returns the premise that these aspects of a version stay as they are. version is what was found under key
// and versionID, or nil.
func NewPremise(ref *BucketRef, key, versionID string, version *KeyInfo, aspects Aspects) *Premise {
	return &Premise{Ref: ref, Key: key, VersionId: versionID, Aspects: uint32(aspects), Digest: aspects.digest(version)}
}

// BucketPremise returns the premise that ref goes on naming this bucket, with these settings.
func BucketPremise(ref *BucketRef, bucket *BucketInfo) *Premise {
	return &Premise{Ref: ref, BucketId: bucket.GetId(), Revision: bucket.GetRevision()}
}

// HoldsFor reports whether the premise about a key is true of version, which may be nil.
func (p *Premise) HoldsFor(version *KeyInfo) bool {
	return bytes.Equal(p.Digest, Aspects(p.Aspects).digest(version))
}

// digest returns a hash of these aspects of a version, or nil if there is no version or only a delete marker. Digests
// are in the log, so the result must never change.
func (a Aspects) digest(version *KeyInfo) []byte {
	if version == nil || version.DeleteMarker {
		return nil
	}
	var text []byte
	if a&Content != 0 {
		text = fmt.Appendf(text, "content %d %d\n", version.Serial, version.Generation)
	}
	if a&Access != 0 {
		text = fmt.Appendf(text, "owner %x %x\n", version.Owner, version.Acl.GetOwner())
		for _, grant := range version.Acl.GetGrants() {
			text = fmt.Appendf(text, "grant %x %x %x\n", grant.Id, grant.Uri, grant.Permission)
		}
	}
	if a&Tags != 0 {
		tags := version.Meta.GetTags()
		for _, name := range slices.Sorted(maps.Keys(tags)) {
			text = fmt.Appendf(text, "tag %x %x\n", name, tags[name])
		}
	}
	sum := sha256.Sum256(text)
	return sum[:]
}
