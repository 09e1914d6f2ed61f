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

// Possible returns those of the actions that the caller may be able to perform in a bucket, below a prefix.
func (a *Control) Possible(r *request.Request, b authz.Bucket, prefix string, actions []string) []string {
	possible := []string{}
	for _, action := range actions {
		q := authz.Question{
			Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: action,
			ConditionKeys: &ConditionKeys{R: r}, Budget: r.Budget,
		}
		// Each kind of action has its own resource. AnyKey stands for "some user" or "some new bucket".
		switch service, _, _ := strings.Cut(action, ":"); {
		case service == "admin":
			q.ARN = "arn:aws:s3:::" + b.Name
		case service == "iam":
			q.ARN = "arn:aws:iam::" + authz.AnyKey
			q.OwnAccessKeys = strings.Contains(action, "AccessKey")
		case action == "s3:CreateBucket":
			q.Bucket.Name = authz.AnyKey
		default:
			q.Bucket = b
		}
		if !a.Secure || q.MayBeAllowed(prefix) {
			possible = append(possible, action)
		}
	}
	return possible
}
