package access

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// WithPolicy returns all that decisions need of a bucket.
func (a *Control) WithPolicy(ctx context.Context, b client.Bucket) (bucket authz.Bucket, err error) {
	bucket = AccessBucket(b)
	bucket.Policy, _, err = a.Policies.Of(ctx, b)
	return bucket, err
}

// Possible returns those of the actions that the caller may be able to perform on at least one resource. Actions on
// objects are considered for the keys below prefix in the bucket. The result informs people, and authorizes nothing.
func (a *Control) Possible(r *request.Request, bucket authz.Bucket, prefix string, actions []string) []string {
	const anyName = authz.AnyKey // makes MayBeAllowed ask whether the action is allowed for at least one name

	possible := []string{}
	for _, action := range actions {
		question := authz.Question{
			Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: action,
			ConditionKeys: &ConditionKeys{R: r}, Budget: r.Budget,
		}

		// The resource depends on the kind of action.
		service, _, _ := strings.Cut(action, ":")
		switch {
		case service == "admin":
			// Some of MinIO's admin actions, such as setting a quota, can be granted for a single bucket.
			question.ARN = "arn:aws:s3:::" + bucket.Name
		case service == "iam":
			question.ARN = "arn:aws:iam::" + anyName
			// For an action on access keys, the best case is the caller's own keys, which may need no policy.
			question.OwnAccessKeys = strings.Contains(action, "AccessKey")
		case action == "s3:CreateBucket":
			question.Bucket.Name = anyName
		default:
			question.Bucket = bucket
		}

		if !a.Secure || question.MayBeAllowed(prefix) {
			possible = append(possible, action)
		}
	}
	return possible
}
