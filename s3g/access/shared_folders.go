package access

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// viaShare is the Initiator of a multipart upload that a user outside IAM has begun in a shared folder. Such a user
// otherwise has none, and could list and abort the upload even after the share has ended.
const viaShare = "(shared folder)"

// HandOver gives the object that r creates to the bucket's owner, if the caller writes into a folder that is shared
// with it. The owner is stored in the ACL, so it outlasts the share. HandOver must follow AllowProperties, because the
// caller has not asked for that ACL and needs no permission for it.
func (a *Control) HandOver(r *request.Request, on *request.Resource, protection *client.Protection) error {
	_, err := a.handOver(r, on, protection)
	return err
}

// HandOverUpload is HandOver for a multipart upload.
func (a *Control) HandOverUpload(r *request.Request, on *request.Resource, options *client.UploadOptions) error {
	isShared, err := a.handOver(r, on, &options.Protection)
	if isShared && options.Initiator == "" {
		options.Initiator = viaShare
	}
	return err
}

func (a *Control) handOver(r *request.Request, on *request.Resource, p *client.Protection) (isShared bool, _ error) {
	if !a.Secure {
		return false, nil
	}
	bucket, err := a.BucketOf(r, on)
	if err != nil {
		return false, err
	}
	policy, _, err := a.Policies.Of(r.Context(), bucket)
	if err != nil || !policy.HasShares() {
		return false, err
	}
	question := a.question(r, on, Need{Action: "s3:PutObject", Bucket: bucket, Ref: r.CurrentRef()})
	question.Bucket.Policy = policy
	// With the request's budget used up, no share would match, and the writer would keep the object.
	question.Budget = nil
	if !question.IsInSharedFolder() {
		return false, nil
	}

	acl := client.HandedTo(bucket.Owner)
	if p.ACL != nil {
		// Grants to third parties have been authorized. The writer's own would outlast the share.
		writer := OwnersACL(r.CallerName()).Grants[0].ID
		isReplaced := func(g client.Grant) bool { return g.ID == writer || g.ID == acl.Grants[0].ID }
		acl.Grants = append(acl.Grants, slices.DeleteFunc(slices.Clone(p.ACL.Grants), isReplaced)...)
	}
	p.ACL = acl

	// Every stored ACL has a decision. This one gives nothing away, so not even a Deny of ACLs stops the upload.
	question.Action = "s3:PutObjectAcl"
	decision := authz.Decision{Allowed: true, Reason: "the object passes to the bucket's owner"}
	return true, a.enforce(r, question, decision)
}

// SharedFolders returns the folders of a bucket that are shared with the caller.
func (a *Control) SharedFolders(r *request.Request, b client.Bucket) ([]string, error) {
	bucket, err := a.WithPolicy(r.Context(), b)
	if err != nil {
		return nil, err
	}
	question := authz.Question{
		Caller: client.Caller(r.Context()), Principal: r.Principal(), Bucket: bucket,
		ConditionKeys: &ConditionKeys{R: r}, Budget: r.Budget,
	}
	return question.SharedFolders(), nil
}
