package buckets

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetBucketACL handles GET ?acl of a bucket.
func (s *Service) GetBucketACL(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	return s.access.WriteACL(w, r, b.Owner, b.ACL, b)
}

// PutBucketACL handles PUT ?acl of a bucket.
func (s *Service) PutBucketACL(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return err
	}
	const noSecondOwner = "" // only the ACL of an object has a bucket owner besides its own owner
	acl, err := s.access.ReadACL(r, b.Owner, noSecondOwner, b)
	if err != nil {
		return err
	}
	if acl == nil { // the bucket ignores ACLs, and the request changes nothing
		return request.WriteEmpty(w)
	}
	return s.changeBucket(w, r, on, client.BucketChange{ACL: acl})
}

// GetOwnershipControls handles GET ?ownershipControls.
func (s *Service) GetOwnershipControls(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	if b.ObjectOwnership == "" {
		return s3err.OwnershipControlsNotFound.WithField("BucketName", r.Bucket)
	}
	rules := []s3xml.OwnershipRule{{ObjectOwnership: b.ObjectOwnership}}
	return request.WriteXML(w, &s3xml.OwnershipControls{Rules: rules})
}

// PutOwnershipControls handles PUT ?ownershipControls. ACLs cannot be disabled while the ACL of
// the bucket grants something to others.
func (s *Service) PutOwnershipControls(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc := new(s3xml.OwnershipControls)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	if len(doc.Rules) != 1 || !validOwnership(doc.Rules[0].ObjectOwnership) {
		return s3err.MalformedXML
	}
	setting := doc.Rules[0].ObjectOwnership
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return err
	}
	if setting == authz.BucketOwnerEnforced && access.GrantsOthers(b.ACL, b.Owner) {
		return s3err.InvalidBucketAclWithObjectOwnership
	}
	return s.changeBucket(w, r, on, client.BucketChange{ObjectOwnership: &setting})
}

// DeleteOwnershipControls handles DELETE ?ownershipControls. Writers then own their objects.
func (s *Service) DeleteOwnershipControls(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	return s.changeBucket(w, r, on, client.BucketChange{ObjectOwnership: new("")})
}

func validOwnership(setting string) bool {
	switch setting {
	case authz.BucketOwnerEnforced, authz.BucketOwnerPreferred, authz.ObjectWriter:
		return true
	}
	return false
}
