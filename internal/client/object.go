package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Digests holds the properties of a body that are known only after its last byte.
type Digests struct {
	ETag      string
	Checksums []Checksum
	Size      int64 // of the plain bytes, if PutOptions.Encryption is set
}

// PutOptions are the options of PutObject and PutPart.
type PutOptions struct {
	// Size is the expected size of the body in bytes, before encryption. It only serves to reserve less memory for a
	// short body. A value below 1 means that the size is unknown.
	Size          int64
	Meta          Meta
	Condition     Condition
	ExpectedOwner string // required owner of the bucket; "" for any
	// Storage overrides the bucket's settings. A scheme that is set here stays even if the bucket's scheme changes.
	Storage ReplicationConfig
	Post    bool // the object was uploaded with an HTML form; for events
	// Modified is the original date, if the object is a copy from another store. The zero time means now.
	Modified  time.Time
	VersionID string // of that version; "": a new one
	Protection
	// WriteOffset, if it is set, appends body to the object, which must have this size. With 0, the
	// object may also be new. An existing object keeps its Meta and Protection.
	WriteOffset *uint64
	// Seed stands for a file of a seed. If om has seen this value before, the error is ozerr.PreconditionFailed.
	Seed string
	// Encryption describes the encryption of body, if it is encrypted. PutPart uses only the Salt.
	Encryption *Encryption
	// Finish is called once, after all of body is on the datanodes and before the key becomes
	// visible. It returns the ETag and the checksums to store. If it returns an error, nothing
	// is stored. nil: no ETag is stored.
	Finish func(size int64) (Digests, error)
	// Content, if it is not nil, keeps the stored body after ozerr.PremiseFailed. The next call with this Content then
	// only commits: it ignores its body, Encryption and Finish. The caller must call Discard in the end.
	Content *Content
}

// Content is a body that is on the datanodes.
type Content struct {
	Digests Digests

	blocks      []*commonpb.Block
	size        uint64
	replication string
	encryption  *Encryption
	keptBy      *Client // nil unless the blocks wait for another commit
}

// Discard gives back the blocks that wait for another commit, if any.
func (k *Content) Discard() {
	if k.keptBy != nil {
		k.keptBy.release(k.blocks)
		k.keptBy = nil
	}
}

// checkNewKey refuses a key that S3 could neither read nor delete. Existing objects with such keys stay accessible.
func checkNewKey(key string) error {
	if !objectkey.Valid(key) {
		return ozerr.New(ozerr.InvalidKeyName, "%.200q: %s", key, objectkey.Rule)
	}
	return nil
}

// PutObject stores body under ref, and returns the new object without its blocks. It does not read body after
// returning.
//
// On success, the data is on stable storage on every replica that was written, and the object is in om's log. After
// an error that leaves the outcome of the commit unknown, such as ozerr.Timeout or ozerr.Unavailable (see
// commitFailed), the object may or may not exist. After any other error, nothing of the write is visible.
//
// Errors from body and from om's CommitKey, such as ozerr.InvalidWriteOffset, are passed on. If too few datanodes
// could be written to, the error is ozerr.Unavailable.
func (c *Client) PutObject(ctx context.Context, ref KeyRef, body io.Reader, o PutOptions) (Object, error) {
	if err := checkNewKey(ref.Key); err != nil {
		return Object{}, err
	}
	content, err := c.store(ctx, ref.BucketRef, body, o)
	if err != nil {
		return Object{}, err
	}
	failpoint.Hit("client/before-commit")
	req := ompb.New(&ompb.CommitKey{
		Ref:           bucketRefTo(ref.BucketRef),
		Key:           ref.Key,
		Size:          content.size,
		Etag:          content.Digests.ETag,
		Meta:          metaTo(o.Meta),
		Checksums:     mapSlice(content.Digests.Checksums, checksumTo),
		Blocks:        content.blocks,
		Condition:     conditionTo(o.Condition),
		ExpectedOwner: o.ExpectedOwner,
		Replication:   content.replication,
		Acl:           aclTo(o.ACL),
		Retention:     retentionTo(o.Retention),
		LegalHold:     o.LegalHold,
		Encryption:    encryptionTo(content.encryption),
		Post:          o.Post,
		ModifiedNs:    toNS(o.Modified),
		VersionId:     o.VersionID,
		WriteOffset:   o.WriteOffset,
	})
	req.Seed = []byte(o.Seed)
	resp, err := c.commit(ctx, content, o, req)
	if err != nil {
		return Object{}, err
	}
	failpoint.Hit("client/after-commit")
	return objectFrom(resp.GetKey()), nil
}

// GetObject looks up an object's metadata; pass the result to ReadObject to read its bytes. An empty expectedOwner
// accepts any bucket owner. For a delete marker, GetObject returns both the marker and ozerr.KeyNotFound.
func (c *Client) GetObject(ctx context.Context, ref KeyRef, expectedOwner string) (Object, error) {
	if !ref.At.IsZero() {
		return c.getPast(ctx, ref, expectedOwner)
	}
	op := &ompb.GetKey{
		Ref:           bucketRefTo(ref.BucketRef),
		Key:           ref.Key,
		VersionId:     ref.VersionID,
		ExpectedOwner: expectedOwner,
		Paged:         true, // long lists of blocks and parts are fetched only when they are used
	}
	object, err := c.lookUp(ctx, op)
	if err != nil {
		return Object{}, err
	}

	if object.blocks.hasTokens() {
		// The blocks' access tokens may expire during a long read. Save a request that the reader can then send to get
		// new tokens. It names the version that was found, because the key may have a newer version by then.
		object.blocks.renewalRequest = &ompb.GetKey{
			Ref:           op.Ref,
			Key:           op.Key,
			VersionId:     cmp.Or(object.VersionID, "null"), // S3's id for an unversioned object
			ExpectedOwner: op.ExpectedOwner,
			Paged:         true,
		}
	}
	if object.DeleteMarker {
		return object, ozerr.New(ozerr.KeyNotFound, "version %q of the key is a delete marker", object.VersionID)
	}
	return object, nil
}

// lookUp returns an object with its lists of blocks and parts. op is a GetKey or a GetUploadPart.
func (c *Client) lookUp(ctx context.Context, op proto.Message) (Object, error) {
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return Object{}, err
	}
	r := resp.GetKey()
	o := objectFrom(r)
	k := r.GetKey()
	o.stored = k
	o.Parts = c.partListOf(k, o.Encryption)
	o.blocks = blockList{
		c: c, blocks: k.GetBlocks(), locations: r.GetLocations(), layout: k.GetLayout(),
		keptFor: time.Duration(r.GetKeptNs()),
	}
	return o, nil
}

// StatObject returns the current version of an object, like GetObject, but without parts and
// blocks. So ReadObject cannot read it. Its cost does not depend on the size and the number of
// parts.
func (c *Client) StatObject(ctx context.Context, ref KeyRef, expectedOwner string) (Object, error) {
	op := &ompb.GetKey{
		Ref:           bucketRefTo(ref.BucketRef),
		Key:           ref.Key,
		ExpectedOwner: expectedOwner,
		Brief:         true, // leaves parts and blocks out of the response
		Paged:         true, // keeps om from loading long lists where Brief alone does not, as in a new fork
	}
	resp, err := c.submit(ctx, ompb.New(op))
	o := objectFrom(resp.GetKey())
	o.stored = resp.GetKey().GetKey()
	if err == nil && o.DeleteMarker {
		err = ozerr.New(ozerr.KeyNotFound, "version %q of the key is a delete marker", o.VersionID)
	}
	return o, err
}

// DeleteKey is one key for DeleteObjects.
type DeleteKey struct {
	Key       string
	Condition Condition
	MustExist bool
	// VersionID "" deletes the key. With versioning, this adds a delete marker.
	VersionID        string
	BypassGovernance bool
	Modified         time.Time // of the delete marker that is added, as in PutOptions
	MarkerID         string    // of the delete marker that is added, as PutOptions.VersionID
}

// DeleteResult is the result of DeleteObjects for one key.
type DeleteResult struct {
	Key     string
	Existed bool
	Err     error
	// VersionID is the version that was removed, or the delete marker that was added.
	VersionID    string
	DeleteMarker bool // a marker was removed or added
	MarkerAdded  bool
}

// DeleteObjects deletes up to 1000 keys. om does this in one step, or in several if the keys are
// large. The results are in the same order as keys. An error means that no key was deleted, or that the
// outcome is unknown for all of them. The failure of a single key is in its result.
func (c *Client) DeleteObjects(ctx context.Context, ref BucketRef, keys []DeleteKey,
	expectedOwner string) ([]DeleteResult, error) {
	done, err := c.deleteBatch(ctx, ref, keys, expectedOwner)
	if err != nil {
		return nil, err
	}
	for len(done) < len(keys) {
		rest := keys[len(done):]
		more, err := c.deleteBatch(ctx, ref, rest, expectedOwner)
		if err != nil {
			// The earlier keys have their results, so the error belongs only to the rest.
			for _, k := range rest {
				done = append(done, DeleteResult{Key: k.Key, Err: err})
			}
			return done, nil
		}
		done = append(done, more...)
	}
	return done, nil
}

// deleteBatch sends om one request to delete keys. om limits the work of a request, so it may handle only the first few
// keys. deleteBatch returns the results for those keys, at least one, and the caller must send the rest again.
func (c *Client) deleteBatch(ctx context.Context, ref BucketRef, keys []DeleteKey,
	expectedOwner string) ([]DeleteResult, error) {
	op := &ompb.DeleteKeys{Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner}
	for _, key := range keys {
		op.Keys = append(op.Keys, &ompb.KeyToDelete{
			Key:              key.Key,
			Condition:        conditionTo(key.Condition),
			MustExist:        key.MustExist,
			VersionId:        key.VersionID,
			BypassGovernance: key.BypassGovernance,
			ModifiedNs:       toNS(key.Modified),
			MarkerId:         key.MarkerID,
		})
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	if err != nil {
		return nil, err
	}
	failpoint.Hit("client/after-delete")

	handled := handledDeletes(keys, resp)
	if len(handled) == 0 && len(keys) > 0 {
		return nil, ozerr.New(ozerr.Internal, "the metadata server gave no result for %d keys to delete", len(keys))
	}
	return handled, nil
}

// handledDeletes pairs the keys of a delete request with the results in om's response. It stops at the first key that
// om has put off, so that the caller can send the remaining keys again.
func handledDeletes(keys []DeleteKey, resp *ompb.Response) (handled []DeleteResult) {
	results := resp.GetDeletes().GetResults()
	for i, result := range results[:min(len(results), len(keys))] {
		// om answers Unavailable for the keys that it did not get to. For the very first key we accept that error as
		// final, or the caller could repeat the same request forever.
		err := ozerr.FromProto(result.GetError())
		if i > 0 && errors.Is(err, ozerr.Unavailable) {
			break
		}
		handled = append(handled, DeleteResult{
			Key:          keys[i].Key,
			Existed:      result.GetExisted(),
			Err:          err,
			VersionID:    result.GetVersionId(),
			DeleteMarker: result.GetDeleteMarker(),
			MarkerAdded:  result.GetMarkerAdded(),
		})
	}
	return handled
}

// CopyOptions are the options of CopyObject.
type CopyOptions struct {
	SourceCondition     Condition
	Condition           Condition
	ReplaceMetadata     bool // use the Metadata and Headers of Meta, not those of the source
	ReplaceTags         bool
	Meta                Meta // its StorageClass is always used if it is set
	ExpectedOwner       string
	SourceExpectedOwner string
	Protection
	// Encryption replaces that of the source. It must have the same data key, wrapped again.
	// VersionID or SourceCondition.IfGeneration must identify the source. nil keeps the
	// encryption.
	Encryption *Encryption
	// Checksums replace those of the source, which must be identified in the same way. nil keeps them.
	Checksums []Checksum
}

// WeakerThan reports whether the object is stored with less redundancy than a new object in target would get. If so,
// copying the object to target must rewrite its bytes, instead of sharing them as CopyObject does.
func (o *Object) WeakerThan(target *Bucket) bool {
	return o.toleratedFailures() < target.toleratedFailures()
}

// toleratedFailures returns how many datanodes may fail without the loss of the object.
func (o *Object) toleratedFailures() int {
	// An object that was written with a single replica tolerates no failure. The exception is a bucket that has been
	// given an erasure coding scheme, because om then re-encodes such objects with that scheme.
	bucketHasScheme := o.Bucket.Scheme != "" && o.Bucket.Scheme != SchemeNone
	if o.Replication == One && !bucketHasScheme {
		return 0
	}
	return o.Bucket.toleratedFailures()
}

// CopyObject creates the object dst with the content of src. Both share the stored bytes, so the copy has the
// redundancy of src: see Object.WeakerThan.
func (c *Client) CopyObject(ctx context.Context, src, dst KeyRef, o CopyOptions) (Object, error) {
	if err := checkNewKey(dst.Key); err != nil {
		return Object{}, err
	}
	op := &ompb.CopyKey{
		Source:              bucketRefTo(src.BucketRef),
		SourceKey:           src.Key,
		SourceCondition:     conditionTo(o.SourceCondition),
		Ref:                 bucketRefTo(dst.BucketRef),
		Key:                 dst.Key,
		Condition:           conditionTo(o.Condition),
		ReplaceMetadata:     o.ReplaceMetadata,
		ReplaceTags:         o.ReplaceTags,
		Meta:                metaTo(o.Meta),
		ExpectedOwner:       o.ExpectedOwner,
		SourceExpectedOwner: o.SourceExpectedOwner,
		SourceVersionId:     src.VersionID,
		Acl:                 aclTo(o.ACL),
		Retention:           retentionTo(o.Retention),
		LegalHold:           o.LegalHold,
		Encryption:          encryptionTo(o.Encryption),
		Checksums:           mapSlice(o.Checksums, checksumTo),
		SourceAt:            pointInTimeTo(src.At),
	}
	if op.SourceAt != nil {
		op.SourceVersionId = "" // the point in time names the version
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return objectFrom(resp.GetKey()), err
}

// RenameOptions are the options of RenameObject.
type RenameOptions struct {
	Replace         bool      // an object that has the new key; otherwise the error is ozerr.KeyAlreadyExists
	Condition       Condition // for the new key
	SourceCondition Condition
	ExpectedOwner   string
	// Token identifies the request: for a day, repetitions by the same user succeed without any
	// effect. "": none.
	Token string
}

// RenameObject gives an object another key in the same bucket.
func (c *Client) RenameObject(ctx context.Context, ref KeyRef, to string, o RenameOptions) error {
	if err := checkNewKey(to); err != nil {
		return err
	}
	op := &ompb.RenameKey{
		Ref: bucketRefTo(ref.BucketRef), Key: ref.Key, To: to, Replace: o.Replace, Condition: conditionTo(o.Condition),
		SourceCondition: conditionTo(o.SourceCondition), ExpectedOwner: o.ExpectedOwner, Token: o.Token,
	}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// SetObjectTags replaces the tags of a version.
func (c *Client) SetObjectTags(ctx context.Context, ref KeyRef, tags map[string]string,
	expectedOwner string) (Object, error) {
	op := &ompb.SetKeyTags{
		Ref: bucketRefTo(ref.BucketRef), Key: ref.Key, VersionId: ref.VersionID,
		Tags: tags, ExpectedOwner: expectedOwner,
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return objectFrom(resp.GetKey()), err
}
