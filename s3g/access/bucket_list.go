package access

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// In MinIO's language, a user without s3:ListAllMyBuckets sees the buckets that it may list or locate. The request is
// refused only if there is none.

// allowBucketList returns an error unless the caller may list buckets.
//
// That normally takes s3:ListAllMyBuckets. But policies written for MinIO also let a user without that right list the
// buckets that the user has access to. If there is such a bucket, the request is allowed, and resource.SomeBuckets
// tells the handler to filter the list.
func (a *Control) allowBucketList(r *request.Request, resource *request.Resource) error {
	// Only callers with IAM policies can get a filtered list. Their first check is a probe that stays out of the audit
	// log, because its denial is not final.
	hasIAMPolicies := r.Principal() != nil
	if hasIAMPolicies && a.Allow(r.Unrecorded(), resource, r.Action, r.KeyRef()) != nil {
		// The full list is denied. Look for one bucket that the caller has access to. The result is the authorization
		// question that succeeded for that bucket, or nil.
		question, err := a.findVisibleBucket(r)
		if err != nil {
			return err
		}
		if question != nil {
			resource.SomeBuckets = true
			return a.enforce(r, question, question.Decide()) // records the permission in the audit log
		}
	}

	// The decision about the full list is final, and goes into the audit log.
	return a.Allow(r, resource, r.Action, r.KeyRef())
}

// findVisibleBucket searches for a bucket that the caller may see in a list of buckets. It returns the access question
// that was allowed for the first such bucket, or nil if there is none.
func (a *Control) findVisibleBucket(r *request.Request) (*authz.Question, error) {
	after := ""
	for {
		page, more, err := a.store.ListBuckets(r.Context(), client.ListBucketsOptions{After: after, Limit: 1000})
		if err != nil {
			return nil, err
		}
		for _, bucket := range page {
			if question := bucketInList(r, bucket.Name); question.Decide().Allowed {
				return question, nil
			}
			after = bucket.Name
		}
		if !more {
			return nil, nil
		}
	}
}

// bucketInList returns the question whether the list shows a bucket. For statements in AWS's language it is the
// question about all buckets.
func bucketInList(r *request.Request, name string) *authz.Question {
	return &authz.Question{
		Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: r.Action, ARN: "arn:aws:s3:::",
		MinIOAction: "s3:ListBucket", SecondMinIOAction: "s3:GetBucketLocation", Bucket: authz.Bucket{Name: name},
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
