package access

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// AllowFork returns an error unless the caller may fork the bucket source. The caller must be allowed to list the whole
// bucket, and to read all objects of the bucket's owner.
//
// The fork must not contain anything that the caller cannot read in source. So AllowFork changes options to leave out
// tags, or the objects of other owners, if the caller has no right to those.
func (a *Control) AllowFork(r *request.Request, resource *request.Resource, source client.Bucket,
	options *client.ForkOptions) error {
	ref := client.KeyRef{BucketRef: client.S3Bucket(source.Name), At: options.At}
	listAll := Need{Action: "s3:ListBucket", Bucket: source, Ref: ref, everyKey: true}
	if err := a.Decide(r, resource, listAll); err != nil {
		return err
	}

	// onObjectsOf returns the permission for an action on all objects of one owner, which a placeholder stands for.
	ref.Key = authz.AnyKey
	onObjectsOf := func(action, owner string) Need {
		placeholder := &client.Object{Key: ref.Key, Owner: owner, Bucket: source}
		return Need{Action: action, Bucket: source, Ref: ref, Object: placeholder, everyKey: true}
	}
	if err := a.Decide(r, resource, onObjectsOf("s3:GetObject", source.Owner)); err != nil {
		return err
	}

	// A denial of the remaining rights does not fail the request, so it stays out of the audit log.
	allowed := func(action, owner string) bool {
		return a.Decide(r.Unrecorded(), resource, onObjectsOf(action, owner)) == nil
	}
	limitForkToReadable(options, source.Owner, r.CallerName(), allowed)
	return nil
}

// limitForkToReadable changes options so that a fork leaves out the objects and tags that the caller may not read. The
// objects of bucketOwner are known to be readable. allowed reports whether the caller may perform an action on all
// objects of an owner.
func limitForkToReadable(options *client.ForkOptions, bucketOwner, caller string,
	allowed func(action, owner string) bool) {
	// The rules distinguish only three owners of an object: the bucket's owner, the caller, and anybody else. So one
	// name that no real user has can stand for all other users.
	const anybodyElse = "another user"
	readableOwners := []string{bucketOwner}
	if allowed("s3:GetObject", caller) {
		readableOwners = append(readableOwners, caller)
	}
	mayReadAnybodys := allowed("s3:GetObject", anybodyElse)
	if mayReadAnybodys {
		readableOwners = append(readableOwners, anybodyElse)
	}

	// A fork has either all tags or none, so the caller must be allowed to read the tags of each of these owners.
	hasUnreadableTags := func(owner string) bool { return !allowed("s3:GetObjectTagging", owner) }
	options.NoTags = options.NoTags || slices.ContainsFunc(readableOwners, hasUnreadableTags)

	// options.Owners can only list the owners to include, and cannot express "anybody else". So the fork is filtered by
	// owner only if the objects of other users are unreadable.
	if !mayReadAnybodys {
		// Objects that no individual user has written count as those of the bucket's owner.
		countAsBucketOwner := []string{"", identity.Anonymous, identity.Account}
		options.Owners = slices.Concat(readableOwners, countAsBucketOwner)
	}
}
