package state

import (
	"cmp"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keyResponse returns the response to a change, and makes k brief.
func keyResponse(b *ompb.BucketInfo, k *ompb.KeyInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Key{Key: &ompb.KeyResult{Bucket: briefBucket(b), Key: brief(k)}}}
}

// briefBucket returns b without its ACL, to keep stored responses small.
func briefBucket(b *ompb.BucketInfo) *ompb.BucketInfo {
	if b.Acl == nil {
		return b
	}
	b = proto.CloneOf(b)
	b.Acl = nil
	return b
}

// brief removes what can be large from k, because responses are stored as rows, and what only om needs.
func brief(k *ompb.KeyInfo) *ompb.KeyInfo {
	k.Blocks, k.Parts, k.Acl, k.Appends = nil, nil, nil, nil
	k.Latest, k.Imported, k.Replicated, k.CurrentSince, k.WrittenIndex, k.Writer = false, false, false, 0, 0, ""
	return k
}

// putKey stores a new version of a key, whose blocks and locks must have been checked. If
// it is a copy from another store, modified is the date of the original, else 0. The default
// retention of the bucket also counts from that date.
func (c *call) putKey(b *ompb.BucketInfo, k *ompb.KeyInfo, old previous, modified int64) {
	k.CreatedNs = cmp.Or(modified, c.now())
	k.ModifiedNs, k.Imported, k.Replicated = k.CreatedNs, modified != 0, c.req.Replicated
	k.Retention = retentionFor(b, k.Retention, cmp.Or(modified, c.latest()))
	c.putNewest(b, k, old)
}

func (c *call) commitKey(b *ompb.BucketInfo, r *ompb.CommitKey) (*ompb.Response, error) {
	if r.WriteOffset != nil {
		if response, err := c.appendKey(b, r); response != nil || err != nil {
			return response, err
		}
	}
	old, err := c.checkReplace(b, r.Key, r.Condition)
	if err != nil {
		return nil, err
	}
	if old.imported, err = c.placeImported(b, r.Key, r.VersionId, r.ModifiedNs, r.Condition); err != nil {
		return nil, err
	}
	err = errors.Join(checkMeta(r.Meta), checkDigests(r.Etag, r.Checksums), checkReplication(r.Replication),
		checkEncryption(b, r.Encryption))
	if err != nil {
		return nil, err
	}
	if err := c.checkBlocks(r.Blocks, storedSize(r.Encryption, r.Size), false); err != nil {
		return nil, err
	}
	k := &ompb.KeyInfo{
		Key: r.Key, Size: r.Size, Etag: r.Etag, Owner: cmp.Or(r.Acl.GetOwner(), c.req.User), Meta: r.Meta,
		Checksums: r.Checksums, Blocks: r.Blocks, Replication: r.Replication, Encryption: r.Encryption,
		Acl: r.Acl, Retention: r.Retention, LegalHold: r.LegalHold,
	}
	if err := errors.Join(checkProtection(b, k, c.earliest()),
		c.checkQuota(b, sizeOf(k).minus(old.freed()))); err != nil {
		return nil, err
	}
	c.putKey(b, k, old, r.ModifiedNs)
	c.emit(b, createdEvent(r), k)
	return keyResponse(b, k), nil
}

func createdEvent(r *ompb.CommitKey) string {
	if r.Post {
		return notification.CreatedPost
	}
	return notification.CreatedPut
}
