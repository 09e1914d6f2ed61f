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

// Explain decides whether a caller would be allowed to perform an action on a resource, and gives the reason. who is a
// user name, the ARN of a role, or "" for an anonymous caller. resource is "bucket", "bucket/key" or an ARN.
//
// There is no real request, so policies see only the condition keys of the caller, and the prefix of a listing.
func Explain(ctx context.Context, store Explainer, who, action, resource string) (authz.Decision, error) {
	question := &authz.Question{Action: action, ConditionKeys: &iam.Caller{}}
	if who != "" {
		caller, err := iam.NewDirectory(store, time.Now).Caller(ctx, who)
		if err != nil {
			return authz.Decision{}, err
		}
		question.Caller = caller.Owner
		question.Principal = caller.Principal
		question.ConditionKeys = caller
	}

	if err := describeResource(ctx, store, question, resource); err != nil {
		return authz.Decision{}, err
	}
	return question.Decide(), nil
}

// describeResource adds a resource to a question, and looks up its bucket and its object if the action depends on them.
// resource is "bucket", "bucket/key" or an ARN.
func describeResource(ctx context.Context, store Explainer, question *authz.Question, resource string) error {
	action := question.Action
	bucketName, key, _ := strings.Cut(strings.TrimPrefix(resource, "arn:aws:s3:::"), "/")
	question.Bucket.Name = bucketName
	if action == "s3:ListBucket" || action == "s3:ListBucketVersions" {
		// A listing acts on the bucket, so the rest of the resource is the prefix to list.
		question.ConditionKeys = authz.WithPrefix(question.ConditionKeys, key)
	} else {
		question.Key = key
	}

	if strings.HasPrefix(bucketName, "arn:") { // not a bucket after all, but a resource of another service, such as IAM
		question.ARN = resource
		return nil
	}
	if bucketName == "" || action == "s3:CreateBucket" { // there is no bucket to look up
		return nil
	}

	ref := client.S3Bucket(bucketName)
	if err := describeBucket(ctx, store, question, ref); err != nil {
		return err
	}
	if !authz.NeedsObject(action) {
		return nil
	}
	return describeObject(ctx, store, question, client.KeyRef{BucketRef: ref, Key: key})
}

// describeBucket looks up a bucket and its policy, if it has one, and adds them to a question.
func describeBucket(ctx context.Context, store Explainer, question *authz.Question, ref client.BucketRef) error {
	const anyOwner = ""
	bucket, err := store.GetBucket(ctx, ref, anyOwner)
	if err != nil {
		return err
	}
	question.Bucket = AccessBucket(bucket)

	doc, err := store.GetBucketDocument(ctx, ref, client.DocumentPolicy, anyOwner)
	if errors.Is(err, ozerr.DocumentNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	question.Bucket.Policy, err = parsePolicy(doc)
	return err
}

// describeObject looks up an object, and adds it to a question that is otherwise complete.
func describeObject(ctx context.Context, store Explainer, question *authz.Question, ref client.KeyRef) error {
	const anyOwner = ""
	object, err := store.GetObject(ctx, ref, anyOwner)
	if err == nil {
		question.Object = AccessObject(&object)
		return nil
	}
	if !storage.Absent(err) {
		return err
	}

	// People often test a Deny statement with a made-up key. The explanation would then only say that the object is
	// missing. Pretend that the object exists, so that the explanation names the statement.
	if matchesDeny := question.Denied(); matchesDeny {
		question.Object = &authz.Object{}
	}
	return nil
}
