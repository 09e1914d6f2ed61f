package access

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// AllowSource returns an error if the caller may not read the source of a copy. copiesTags says whether the copy
// inherits the source's tags, which takes further permissions.
//
// source and lookupErr are the results of looking up ref. Handlers call AllowSource first and check lookupErr
// afterwards, because not every caller may learn that the source is missing.
func (a *Control) AllowSource(r *request.Request, resource *request.Resource, ref client.KeyRef, source *client.Object,
	lookupErr error, copiesTags bool) error {
	if !a.Secure {
		return nil
	}
	if lookupErr != nil {
		if storage.Absent(lookupErr) {
			return a.allowMissingSource(r, resource, ref)
		}
		return nil // there is nothing to authorize: the handler goes on to fail with lookupErr
	}

	read := Need{Action: "s3:GetObject", Bucket: source.Bucket, Ref: ref, Object: source, isCopySource: true}
	if err := a.Decide(r, resource, read); err != nil {
		return err
	}
	if copiesTags && len(source.Meta.Tags) > 0 {
		return a.allowCopyOfTags(r, resource, ref, source)
	}
	return nil
}

// allowMissingSource returns an error unless the caller may learn that ref, the source of a copy, does not exist.
func (a *Control) allowMissingSource(r *request.Request, resource *request.Resource, ref client.KeyRef) error {
	const anyOwner = ""
	bucket, err := a.store.GetBucket(r.Context(), ref.BucketRef, anyOwner)
	if err != nil {
		return request.SourceError(ref, r, err)
	}
	// A read without an Object is decided by the rules for missing objects.
	return a.Decide(r, resource, Need{Action: "s3:GetObject", Bucket: bucket, Ref: ref, isCopySource: true})
}

// allowCopyOfTags returns an error unless the caller may read the tags of source, and set them on the copy that r
// creates.
//
// MinIO has no separate permissions for this. So each check of tags also names a minioAction: the plain read or write,
// which is enough in a policy that was written for MinIO.
func (a *Control) allowCopyOfTags(r *request.Request, resource *request.Resource, ref client.KeyRef,
	source *client.Object) error {
	readTags := Need{
		Action: "s3:GetObjectTagging", minioAction: "s3:GetObject",
		Bucket: source.Bucket, Ref: ref, Object: source, isCopySource: true,
	}
	if err := a.Decide(r, resource, readTags); err != nil {
		return err
	}

	// The write was authorized before the tags were known. Policies can have conditions on them, so check it again.
	inherited := &request.Properties{Tags: source.Meta.Tags}
	if err := a.AllowNew(r, resource, Need{Action: "s3:PutObject", NewProperties: inherited}); err != nil {
		return err
	}

	writeTags := Need{Action: "s3:PutObjectTagging", minioAction: "s3:PutObject", NewProperties: inherited}
	return a.AllowNew(r, resource, writeTags)
}
