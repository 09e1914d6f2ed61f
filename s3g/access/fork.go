package access

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// AllowFork decides whether the caller may fork source. The policies must let the caller list all of it, and read every
// key. If that does not include tags, or the objects of other owners, it changes o so that the fork leaves them out.
func (a *Control) AllowFork(r *request.Request, on *request.Resource, source client.Bucket,
	o *client.ForkOptions) error {
	ref := client.KeyRef{BucketRef: client.S3Bucket(source.Name), At: o.At}
	if err := a.Decide(r, on, Need{Action: "s3:ListBucket", Bucket: source, Ref: ref, everyKey: true}); err != nil {
		return err
	}
	ref.Key = authz.AnyKey
	decide := func(r *request.Request, action, owner string) error {
		object := &client.Object{ObjectInfo: client.ObjectInfo{Key: ref.Key, Owner: owner}, Bucket: source}
		return a.Decide(r, on, Need{Action: action, Bucket: source, Ref: ref, Object: object, everyKey: true})
	}
	if err := decide(r, "s3:GetObject", source.Owner); err != nil {
		return err
	}
	// Rights to an object depend on its owner: the bucket's owner, the caller, or any other user.
	const stranger = "another user" // stands for all other users; no user has this name
	readable := []string{source.Owner}
	for _, owner := range []string{r.CallerName(), stranger} {
		if decide(r.Unrecorded(), "s3:GetObject", owner) == nil {
			readable = append(readable, owner)
		}
	}
	for _, owner := range readable {
		o.NoTags = o.NoTags || decide(r.Unrecorded(), "s3:GetObjectTagging", owner) != nil
	}
	readsAllOwners := readable[len(readable)-1] == stranger
	if !readsAllOwners {
		// The fork gets only the objects of these owners. Objects of nobody, of anonymous callers and of the account
		// count as those of the bucket's owner.
		o.Owners = append(readable, "", identity.Anonymous, identity.Account)
	}
	return nil
}
