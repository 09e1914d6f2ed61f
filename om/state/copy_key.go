package state

import (
	"cmp"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// copyKey creates a key, or a new version of one, with the blocks of another. As in AWS, ACL and
// locks come from the request only.
func (c *call) copyKey(r *ompb.CopyKey) (*ompb.Response, error) {
	from, err := c.bucket(r.Source, r.SourceExpectedOwner)
	if err != nil {
		return nil, err
	}
	to, err := c.bucket(r.Ref, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	src, err := c.objectAt(from, r.SourceKey, r.SourceVersionId, r.SourceAt)
	if err != nil {
		return nil, err
	}
	if err := precondition.Check(r.SourceCondition, src); err != nil {
		return nil, err
	}
	encryption, err := copiedEncryption(to, r, src.Encryption)
	if err != nil {
		return nil, err
	}
	k := &ompb.KeyInfo{
		Key:         r.Key,
		Size:        src.Size,
		Etag:        src.Etag,
		ForeignEtag: src.ForeignEtag,
		Owner:       cmp.Or(r.Acl.GetOwner(), c.req.User),
		Checksums:   src.Checksums,
		Blocks:      src.Blocks,
		Parts:       src.Parts,
		Replication: src.Replication,
		Meta:        copiedMeta(r, src.Meta),
		Encryption:  encryption,
		Acl:         r.Acl,
		Retention:   r.Retention,
		LegalHold:   r.LegalHold,
	}
	if len(r.Checksums) > 0 {
		k.Checksums = r.Checksums
	}
	err = errors.Join(checkDigests(k.Etag, k.Checksums), checkMeta(k.Meta),
		c.checkProtection(to, r.Acl, r.Retention, r.LegalHold))
	if err != nil {
		return nil, err
	}
	// A copy onto itself only updates the metadata. It keeps the age of the content, because the history protects old
	// content from eviction.
	if from.Id == to.Id && r.SourceKey == r.Key {
		k.WrittenIndex = src.WrittenIndex
		k.WrittenNs = src.WrittenNs
	}
	response, err := c.writeVersion(to, write{version: k, condition: r.Condition, event: notification.CreatedCopy})
	if err != nil {
		return response, err
	}
	if wasEverVersioned := from.Versioning != ""; wasEverVersioned {
		response.GetKey().SourceVersionId = versionName(src)
	}
	return response, nil
}

// copiedMeta returns the source's metadata with the replacements from the request. As in AWS,
// the storage class is not copied: without one in the request, the copy is STANDARD.
func copiedMeta(r *ompb.CopyKey, src *ompb.KeyMeta) *ompb.KeyMeta {
	m := &ompb.KeyMeta{
		Metadata: src.GetMetadata(), Headers: src.GetHeaders(), Tags: src.GetTags(),
		StorageClass: r.Meta.GetStorageClass(),
	}
	if r.ReplaceMetadata {
		m.Metadata = r.Meta.GetMetadata()
		m.Headers = r.Meta.GetHeaders()
	}
	if r.ReplaceTags {
		m.Tags = r.Meta.GetTags()
	}
	return m
}
