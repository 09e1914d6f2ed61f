package state

import (
	"bytes"
	"crypto/sha256"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/precondition"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// renameKey renames an object, and makes the request idempotent if it has a client token.
//
// The work is done by rename, which keeps the object's dates. In a bucket with versioning, it creates a copy and a
// delete marker, so that no version is lost.
func (c *call) renameKey(b *ompb.BucketInfo, r *ompb.RenameKey) (*ompb.Response, error) {
	if r.Token == "" {
		return c.rename(b, r)
	}
	// A retry with the same client token gets the first response, which is stored like that of a completed upload.
	row := c.tokenRow(b, r.Token)
	digest := renameDigest(r)
	if done := table.Completed.Get(c.tx, row); done != nil {
		if !bytes.Equal(done.CompletedDigest, digest) {
			return nil, ozerr.New(ozerr.TokenReused, "another request has used the client token")
		}
		return keyResponse(b, done.CompletedKey), nil
	}
	response, err := c.rename(b, r)
	if err == nil {
		c.keepCompleted(row, &ompb.UploadInfo{CompletedDigest: digest, CompletedKey: response.GetKey().Key})
	}
	return response, err
}

// rename moves the current object of r.Key to the key r.To. It adds the new key and deletes the old one atomically.
func (c *call) rename(bucket *ompb.BucketInfo, r *ompb.RenameKey) (*ompb.Response, error) {
	if err := checkKey(r.To); err != nil {
		return nil, err
	}
	source, err := c.existingObject(withBlocks, bucket, r.Key, "" /* version id */)
	if err != nil {
		return nil, err
	}
	if err := precondition.Check(r.SourceCondition, source); err != nil {
		return nil, err
	}

	if r.To == r.Key {
		return keyResponse(bucket, source), nil
	}
	if err := c.checkRenameDestination(bucket, r); err != nil {
		return nil, err
	}

	renamed := c.renamedVersion(bucket, source, r.To)
	deletion := edit{old: source, event: notification.RemovedDelete}
	if bucket.Versioning != "" { // with versioning, a key is deleted by adding a delete marker
		deletion = c.editToAddNewest(bucket, c.newMarker(r.Key), notification.RemovedMarker)
	}
	addition := c.editToAddNewest(bucket, renamed, notification.CreatedCopy)
	return c.changeKey(bucket, byClient, addition, deletion)
}

// checkRenameDestination returns an error if the key r.To fails the request's condition, or has an object that the
// request may not replace.
func (c *call) checkRenameDestination(bucket *ompb.BucketInfo, r *ompb.RenameKey) error {
	existing := c.briefCurrent(bucket, r.To) // without its blocks, which no condition needs
	if err := precondition.Check(r.Condition, existing); err != nil {
		return err
	}
	if existing != nil && !r.Replace {
		return ozerr.New(ozerr.KeyAlreadyExists, "key %q already exists", r.To)
	}
	return nil
}

// renamedVersion returns a new, unstored version of newKey with the content and the dates of source.
func (c *call) renamedVersion(bucket *ompb.BucketInfo, source *ompb.KeyInfo, newKey string) *ompb.KeyInfo {
	renamed := asNewVersion(proto.CloneOf(source))
	renamed.Key = newKey

	// Origin identifies the upload that a version stems from, and lets an undo recognize content that it has restored.
	// A rename counts as a new upload. With 0, the version gets a fresh Origin when it is stored.
	renamed.Origin = 0

	// Like any new upload, the version starts with the bucket's default retention. The source keeps its own locks.
	renamed.SetLocks(nil)
	renamed.Retention = bucket.ObjectLock.RetentionFrom(c.latestNow()) // the clock's upper bound: never too short
	return renamed
}

// tokenRow returns the key of the row in table.Completed that stores the response for a client token. The
// row key contains an empty object name, so it cannot collide with that of an upload.
func (c *call) tokenRow(b *ompb.BucketInfo, token string) []byte {
	sum := sha256.Sum256(append(table.AppendEscaped(nil, c.req.User), token...))
	return table.UploadKey(b.Id, "", sum[:table.UploadIDSize])
}

// renameDigest returns a hash of a rename request, by which a retry is told from another request with the same token.
func renameDigest(r *ompb.RenameKey) []byte {
	// Hash only what the client has sent. Below PremiseLevel, gateways added IfGeneration, which could differ
	// from one attempt to the next.
	r = proto.CloneOf(r)
	if r.SourceCondition != nil {
		r.SourceCondition.IfGeneration = 0
		if proto.Size(r.SourceCondition) == 0 { // an empty condition would be encoded differently from none
			r.SourceCondition = nil
		}
	}

	raw, _ := proto.MarshalOptions{Deterministic: true}.Marshal(r) // cannot fail for a parsed message
	sum := sha256.Sum256(raw)
	return sum[:]
}
