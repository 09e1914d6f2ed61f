package buckets

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// PutBucketPolicy handles PUT ?policy. Owners cannot lock themselves out, so
// x-amz-confirm-remove-self-bucket-access has no effect.
func (s *Service) PutBucketPolicy(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return err
	}
	doc, err := request.ReadDocument(r, request.MaxXML)
	if err != nil {
		return err
	}
	doc = bytes.TrimLeft(doc, " \t\r\n") // AWS refuses white space here, but programs for MinIO send it
	policy, err := authz.Parse(doc, r.Bucket)
	if err == nil {
		err = cmp.Or(authz.CheckEncoding(doc), policy.CheckDenials())
	}
	if err != nil {
		return malformedPolicy(err)
	}
	change := &client.Document{Kind: client.DocumentPolicy, Content: doc}
	if s.access.Secure { // in open mode any name is accepted
		if change.Principals, err = s.access.IAM.Directory().Principals(r.Context(), policy); err != nil {
			return malformedPolicy(err)
		}
	}
	// If a user or role is deleted later, the policy shows its unique id instead, which may be longer. Allow for that.
	if err := authz.CheckSize(len(doc) + iam.GrowthByUniqueIDs(doc, change.Principals)); err != nil {
		return malformedPolicy(err)
	}
	blocksPublic := b.PublicAccessBlock != nil && b.PublicAccessBlock.BlockPublicPolicy
	if blocksPublic && policy.Public() {
		return s3err.AccessDenied
	}
	return s.changeBucket(w, r, on, client.BucketChange{Document: change})
}

// malformedPolicy converts an error of package authz to an S3 error.
func malformedPolicy(err error) error {
	if m, ok := errors.AsType[*authz.Malformed](err); ok {
		return s3err.MalformedPolicy.With(m.Message)
	}
	return err
}
