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

// renameKey changes the name of the current version and keeps its dates. In a bucket with
// versioning, it creates a copy and a delete marker, so that no version is lost.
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

// rename adds the content of the current version of r.Key as a new version of r.To, and deletes r.Key, in one change.
func (c *call) rename(b *ompb.BucketInfo, r *ompb.RenameKey) (*ompb.Response, error) {
	if err := checkKey(r.To); err != nil {
		return nil, err
	}
	k, err := c.existingObject(b, r.Key, "")
	if err != nil {
		return nil, err
	}
	if err := precondition.Check(r.SourceCondition, k); err != nil {
		return nil, err
	}
	if r.To == r.Key {
		return keyResponse(b, k), nil
	}
	replaced := c.briefCurrent(b, r.To)
	if err := precondition.Check(r.Condition, replaced); err != nil {
		return nil, err
	}
	if replaced != nil && !r.Replace {
		return nil, ozerr.New(ozerr.KeyAlreadyExists, "key %q already exists", r.To)
	}
	renamed := asNewVersion(proto.CloneOf(k))
	renamed.Key = r.To
	// Origin identifies the content for undos. With 0, the renamed version gets a new one when it is stored.
	renamed.Origin = 0
	renamed.SetLocks(nil) // the locks stay with the old version
	renamed.Retention = b.ObjectLock.RetentionFrom(c.latestNow())
	deletion := edit{old: k, event: notification.RemovedDelete}
	if b.Versioning != "" {
		deletion = c.addNewest(b, c.newMarker(r.Key), notification.RemovedMarker)
	}
	return c.changeKey(b, byClient, c.addNewest(b, renamed, notification.CreatedCopy), deletion)
}

// tokenRow returns the key of the row in table.Completed that stores the response for a client token. The
// row key contains an empty object name, so it cannot collide with that of an upload.
func (c *call) tokenRow(b *ompb.BucketInfo, token string) []byte {
	sum := sha256.Sum256(append(table.AppendEscaped(nil, c.req.User), token...))
	return table.UploadKey(b.Id, "", sum[:table.UploadIDSize])
}

// renameDigest returns a digest of the client's request. It leaves out the generation of the
// source, which the gateway adds.
func renameDigest(r *ompb.RenameKey) []byte {
	r = proto.CloneOf(r)
	if r.SourceCondition != nil {
		r.SourceCondition.IfGeneration = 0
		if proto.Size(r.SourceCondition) == 0 {
			r.SourceCondition = nil
		}
	}
	raw, _ := proto.MarshalOptions{Deterministic: true}.Marshal(r) // cannot fail for a parsed message
	sum := sha256.Sum256(raw)
	return sum[:]
}
