package access

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Explainer is the part of the store that Explain reads.
type Explainer interface {
	iam.Store
	GetBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error)
}

// Explain decides whether a user, or the role with an ARN, may perform an action on "bucket" or
// "bucket/key". If who is "", the caller is anonymous. Since there is no request, the only
// condition keys are those of the caller, and the key as the prefix of a listing.
func Explain(ctx context.Context, store Explainer, who, action, resource string) (authz.Decision, error) {
	q := authz.Question{Action: action, ConditionKeys: &iam.Caller{}}
	if who != "" {
		caller, err := iam.NewDirectory(store, time.Now).Caller(ctx, who)
		if err != nil {
			return authz.Decision{}, err
		}
		q.Caller = caller.Owner
		q.Principal = caller.Principal
		q.ConditionKeys = caller
	}
	name, key, _ := strings.Cut(strings.TrimPrefix(resource, "arn:aws:s3:::"), "/")
	q.Key = key
	q.Bucket.Name = name
	if action == "s3:ListBucket" || action == "s3:ListBucketVersions" {
		q.Key = ""
		q.ConditionKeys = authz.WithPrefix(q.ConditionKeys, key)
	}
	if strings.HasPrefix(name, "arn:") { // a resource of another service, such as IAM
		q.ARN = resource
		return q.Decide(), nil
	}
	if name == "" || action == "s3:CreateBucket" { // there is no bucket to look up
		return q.Decide(), nil
	}
	ref := client.S3Bucket(name)
	b, err := store.GetBucket(ctx, ref, "")
	if err != nil {
		return authz.Decision{}, err
	}
	q.Bucket = AccessBucket(b)
	doc, err := store.GetBucketDocument(ctx, ref, client.DocumentPolicy, "")
	if err == nil {
		q.Bucket.Policy, err = parsePolicy(doc)
	}
	if err != nil && !errors.Is(err, ozerr.DocumentNotFound) {
		return authz.Decision{}, err
	}
	if !authz.NeedsObject(action) {
		return q.Decide(), nil
	}
	o, err := store.GetObject(ctx, client.KeyRef{BucketRef: ref, Key: key}, "")
	if err != nil && !storage.Absent(err) {
		return authz.Decision{}, err
	}
	if err == nil {
		q.Object = AccessObject(&o)
	} else if q.Denied() { // people try out a Deny with a name that they make up, and want to see it apply
		// A pretended object makes the reason name that Deny, instead of saying that the object is missing.
		q.Object = &authz.Object{}
	}
	return q.Decide(), nil
}
