package state

import (
	"cmp"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keyResponse returns the response to a change of a key. It clears some fields of k; see brief.
func keyResponse(b *ompb.BucketInfo, k *ompb.KeyInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Key{Key: &ompb.KeyResult{Bucket: briefBucket(b), Key: brief(k)}}}
}

// changeKey applies the edits, and returns a response that describes the new version of the first edit.
func (c *call) changeKey(b *ompb.BucketInfo, why cause, edits ...edit) (*ompb.Response, error) {
	if err := c.change(b, why, edits...); err != nil {
		return nil, err
	}
	return keyResponse(b, edits[0].new), nil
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

// brief clears the internal and the potentially large fields of k, because responses are stored as rows.
func brief(k *ompb.KeyInfo) *ompb.KeyInfo {
	k.Blocks = nil
	k.Parts = nil
	k.Acl = nil
	k.Appends = nil
	k.LockChanges = nil
	k.Latest = false
	k.Imported = false
	k.Replicated = false
	k.Writer = ""
	k.AddedBy = ""
	k.ByUndo = false
	k.OrderNs = 0
	k.Origin = 0
	k.WrittenIndex = 0
	k.WrittenNs = 0
	k.AddedIndex = 0
	k.CurrentSince = 0
	k.MetadataBytes = 0
	k.LabelChanges = nil
	return k
}

// commitKey finishes a PUT. The client has already written the blocks to the datanodes, and commitKey stores them as a
// new version of the key. With r.WriteOffset, it appends them to the existing object instead.
func (c *call) commitKey(bucket *ompb.BucketInfo, r *ompb.CommitKey) (*ompb.Response, error) {
	if r.WriteOffset != nil {
		response, err := c.appendKey(bucket, r)
		if response != nil || err != nil {
			return response, err
		}
		// appendKey has found no object to append to, so create one.
	}
	if err := c.checkCommitKey(bucket, r); err != nil {
		return nil, err
	}

	version := &ompb.KeyInfo{
		Key: r.Key, Size: r.Size, Etag: r.Etag, Owner: cmp.Or(r.Acl.GetOwner(), c.req.User), Meta: r.Meta,
		Checksums: r.Checksums, Blocks: r.Blocks, Replication: r.Replication, Encryption: r.Encryption,
		Acl: r.Acl, Retention: r.Retention, LegalHold: r.LegalHold,
	}
	return c.writeVersion(bucket, write{
		version: version, condition: r.Condition, event: createdEvent(r),
		// An object that is copied from another store keeps the id and the date that it had there.
		original: original{id: r.VersionId, modifiedNs: r.ModifiedNs},
	})
}

// checkCommitKey validates the attributes, the blocks and the locks of the object that r creates.
func (c *call) checkCommitKey(bucket *ompb.BucketInfo, r *ompb.CommitKey) error {
	err := errors.Join(checkMeta(r.Meta), checkDigests(r.Etag, r.Checksums), checkReplication(r.Replication),
		checkEncryption(bucket, r.Encryption))
	if err != nil {
		return err
	}
	if err := c.checkBlocks(r.Blocks, storedSize(r.Encryption, r.Size), false /* mayShareBlocks */); err != nil {
		return err
	}
	return c.checkProtection(bucket, r.Acl, r.Retention, r.LegalHold)
}

func createdEvent(r *ompb.CommitKey) string {
	if r.Post {
		return notification.CreatedPost
	}
	return notification.CreatedPut
}
