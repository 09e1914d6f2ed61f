package buckets

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetBucketPolicyStatus handles GET ?policyStatus: whether the bucket is public, by its policy or
// its ACL.
func (s *Service) GetBucketPolicyStatus(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	public, err := s.access.PolicyStatus(r.Context(), b)
	if err != nil {
		return err
	}
	return request.WriteXML(w, &s3xml.PolicyStatus{IsPublic: public})
}

// GetPublicAccessBlock handles GET ?publicAccessBlock.
func (s *Service) GetPublicAccessBlock(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	p := b.PublicAccessBlock
	if p == nil {
		return s3err.NoSuchPublicAccessBlock.WithField("BucketName", r.Bucket)
	}
	return request.WriteXML(w, &s3xml.PublicAccessBlockConfiguration{
		BlockPublicAcls: p.BlockPublicACLs, IgnorePublicAcls: p.IgnorePublicACLs,
		BlockPublicPolicy: p.BlockPublicPolicy, RestrictPublicBuckets: p.RestrictPublicBuckets,
	})
}

// PutPublicAccessBlock handles PUT ?publicAccessBlock. Existing public ACLs and policies stay
// stored. IgnorePublicAcls and RestrictPublicBuckets disable them.
func (s *Service) PutPublicAccessBlock(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc := new(s3xml.PublicAccessBlockConfiguration)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	return s.changeBucket(w, r, on, client.BucketChange{PublicAccessBlock: &client.PublicAccessBlock{
		BlockPublicACLs: doc.BlockPublicAcls, IgnorePublicACLs: doc.IgnorePublicAcls,
		BlockPublicPolicy: doc.BlockPublicPolicy, RestrictPublicBuckets: doc.RestrictPublicBuckets,
	}})
}

// DeletePublicAccessBlock handles DELETE ?publicAccessBlock, with or without a configuration.
func (s *Service) DeletePublicAccessBlock(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	return s.changeBucket(w, r, on, client.BucketChange{NoPublicAccessBlock: true})
}
