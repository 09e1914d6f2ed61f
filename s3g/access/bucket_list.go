package access

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// In MinIO's language, a user without s3:ListAllMyBuckets sees the buckets that it may list or locate. The request is
// refused only if there is none.

// allowBucketList decides whether the caller may list buckets. In MinIO's language, a right to one bucket is enough.
// on.SomeBuckets then limits the list to the buckets that the caller may see.
func (a *Control) allowBucketList(r *request.Request, on *request.Resource) error {
	deniedFullList := r.Principal() != nil && a.Allow(r.Unrecorded(), on, r.Action, r.KeyRef()) != nil
	if !deniedFullList {
		return a.Allow(r, on, r.Action, r.KeyRef()) // records the decision for the audit log
	}
	// Look for one bucket that the caller may see.
	after := ""
	for {
		page, more, err := a.store.ListBuckets(r.Context(), client.ListBucketsOptions{After: after, Limit: 1000})
		if err != nil {
			return err
		}
		for _, b := range page {
			if q := bucketInList(r, b.Name); q.Decide().Allowed {
				on.SomeBuckets = true
				return a.enforce(r, q, q.Decide())
			}
			after = b.Name
		}
		if !more {
			break
		}
	}
	// This time, the decision about all buckets is recorded for the audit log.
	return a.Allow(r, on, r.Action, r.KeyRef())
}

// bucketInList returns the question whether the list shows a bucket. For statements in AWS's language it is the
// question about all buckets.
func bucketInList(r *request.Request, name string) *authz.Question {
	return &authz.Question{
		Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: r.Action, ARN: "arn:aws:s3:::",
		Alias: "s3:ListBucket", OrAlias: "s3:GetBucketLocation", Bucket: authz.Bucket{Name: name},
		ConditionKeys: &ConditionKeys{R: r, ref: client.KeyRef{BucketRef: client.S3Bucket(name)}}, Budget: r.Budget,
	}
}

// ListBuckets returns the next buckets that the caller may see, and whether there may be more. The page is empty
// only at the end.
func (a *Control) ListBuckets(r *request.Request, on *request.Resource, prefix,
	after string) ([]client.Bucket, bool, error) {
	o := client.ListBucketsOptions{Owner: a.OwnBuckets(r), Prefix: prefix, After: after, Limit: 1000}
	for {
		page, more, err := a.store.ListBuckets(r.Context(), o)
		// SomeBuckets means that the caller lacks s3:ListAllMyBuckets, and sees only the buckets to which it has
		// rights.
		needsFilter := on.SomeBuckets && len(page) > 0
		if err != nil || !needsFilter {
			return page, more, err
		}
		o.After = page[len(page)-1].Name
		page = slices.DeleteFunc(page, func(b client.Bucket) bool { return !bucketInList(r, b.Name).Decide().Allowed })
		if len(page) > 0 || !more {
			return page, more, nil
		}
	}
}
