package access

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// WriteACL writes the document of an ACL. Without an ACL, or if the bucket ignores ACLs, the
// owner has full control.
func (a *Control) WriteACL(w http.ResponseWriter, r *request.Request, owner string, acl *client.ACL,
	b client.Bucket) error {
	who := a.Owners(r)(owner)
	grants := []client.Grant{{ID: who.ID, Permission: authz.FullControl}}
	if acl != nil && b.ObjectOwnership != authz.BucketOwnerEnforced {
		grants = acl.Grants
	}
	doc := &s3xml.AccessControlPolicy{Owner: &who, AccessControlList: &s3xml.AccessControlList{}}
	names := map[string]string{who.ID: who.DisplayName}
	for _, grant := range grants {
		to := &s3xml.Grantee{Type: "Group", URI: grant.URI}
		if grant.URI == "" {
			name, err := a.displayName(r, grant.ID, names)
			if err != nil {
				return err
			}
			to = &s3xml.Grantee{Type: "CanonicalUser", ID: grant.ID, DisplayName: name}
		}
		doc.AccessControlList.Grants = append(doc.AccessControlList.Grants,
			s3xml.Grant{Grantee: to, Permission: grant.Permission})
	}
	return request.WriteXML(w, doc)
}

// ReadACL returns the ACL that a PUT ?acl request sets on a bucket or an object. The request must give the ACL either
// in headers or as an XML document. If the bucket has ACLs disabled, there is nothing to store, and the ACL is nil.
//
// owner owns the bucket or object that gets the ACL. parentOwner is the grantee of canned ACLs such as
// bucket-owner-read: for an object the owner of its bucket, and for a bucket "".
func (a *Control) ReadACL(r *request.Request, owner, parentOwner string, bucket client.Bucket) (*client.ACL, error) {
	doc, err := readACLDocument(r)
	if err != nil {
		return nil, err
	}

	hasHeaders := hasACLHeaders(r.Header)
	switch {
	case hasHeaders && doc != nil:
		return nil, s3err.UnexpectedContent
	case doc != nil:
		acl, err := a.documentACL(r, doc, owner)
		if err != nil {
			return nil, err
		}
		return aclToStore(acl, bucket)
	case hasHeaders:
		return a.headerACLToStore(r, owner, parentOwner, bucket)
	}
	return nil, s3err.MissingSecurityHeader.WithField("MissingHeaderName", "x-amz-acl")
}

// aclToStore checks a requested ACL against the settings of the bucket, and returns the ACL to store, if any.
func aclToStore(acl *client.ACL, bucket client.Bucket) (*client.ACL, error) {
	if bucket.ObjectOwnership != authz.BucketOwnerEnforced {
		return acl, CheckPublicACL(bucket, acl)
	}
	// ACLs are disabled. The only acceptable ACL gives the bucket's owner full control, which changes nothing.
	if !slices.Equal(acl.Grants, OwnersACL(bucket.Owner).Grants) {
		return nil, s3err.AccessControlListNotSupported
	}
	return nil, nil
}

// headerACLToStore checks the ACL in the headers of r against the settings of the bucket, and returns the ACL to store,
// if any. owner owns the resource that gets the ACL, and parentOwner is the grantee of the canned ACLs bucket-owner-*.
func (a *Control) headerACLToStore(r *request.Request, owner, parentOwner string,
	bucket client.Bucket) (*client.ACL, error) {
	if bucket.ObjectOwnership == authz.BucketOwnerEnforced {
		// ACLs are disabled. Only bucket-owner-full-control is acceptable, which changes nothing.
		return nil, requireOwnersACL(r.Header)
	}
	acl, err := a.readACLHeaders(r, owner, parentOwner)
	if err != nil {
		return nil, err
	}
	return acl, CheckPublicACL(bucket, acl)
}

// readACLDocument returns the document of the request, nil if it has no body.
func readACLDocument(r *request.Request) (*s3xml.AccessControlPolicy, error) {
	raw, err := request.ReadDocument(r, request.MaxXML)
	empty := err == nil && len(raw) == 0
	if empty || errors.Is(err, s3err.MissingContentLength) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	doc := new(s3xml.AccessControlPolicy)
	if err := s3xml.Unmarshal(raw, doc); err != nil {
		malformed := s3err.MalformedACLError.Wrap(err)
		if cause, ok := errors.AsType[*s3err.Error](err); ok {
			malformed = malformed.With(cause.Message)
		}
		return nil, malformed
	}
	return doc, nil
}

// documentACL converts the ACL document of a bucket or object that belongs to owner.
func (a *Control) documentACL(r *request.Request, doc *s3xml.AccessControlPolicy, owner string) (*client.ACL, error) {
	hasOwner := doc.Owner != nil && doc.Owner.ID != ""
	if !hasOwner || doc.AccessControlList == nil {
		return nil, s3err.MalformedACLError
	}
	namedOwner, err := a.canonicalID(r, doc.Owner.ID)
	if err != nil {
		return nil, err
	}
	if namedOwner != identity.CanonicalID(owner) { // an ACL cannot change the owner
		return nil, s3err.AccessDenied
	}
	if len(doc.AccessControlList.Grants) > maxGrants {
		return nil, tooManyGrants()
	}
	var grants []authz.Grant
	for _, item := range doc.AccessControlList.Grants {
		if item.Grantee == nil || !authz.IsPermission(item.Permission) {
			return nil, s3err.MalformedACLError
		}
		grant, err := a.documentGrantee(r, item.Grantee)
		if err != nil {
			return nil, err
		}
		grant.Permission = item.Permission
		grants = append(grants, grant)
	}
	return aclWith(grants), nil
}

func (a *Control) documentGrantee(r *request.Request, to *s3xml.Grantee) (authz.Grant, error) {
	switch {
	case to.Type == "CanonicalUser" && to.ID != "":
		return a.grantee(r, "id", to.ID)
	case to.Type == "Group" && to.URI != "":
		return a.grantee(r, "uri", to.URI)
	case to.Type == "AmazonCustomerByEmail" && to.EmailAddress != "":
		return a.grantee(r, "emailAddress", to.EmailAddress)
	}
	return authz.Grant{}, s3err.MalformedACLError
}

type grantHeader struct{ name, permission string }

// grantHeaders are the headers that grant permissions.
var grantHeaders = []grantHeader{
	{"X-Amz-Grant-Full-Control", authz.FullControl},
	{"X-Amz-Grant-Read", authz.Read},
	{"X-Amz-Grant-Read-Acp", authz.ReadACP},
	{"X-Amz-Grant-Write", authz.Write},
	{"X-Amz-Grant-Write-Acp", authz.WriteACP},
}

const cannedHeader = "X-Amz-Acl"

// hasACLHeaders reports whether the headers contain an ACL.
func hasACLHeaders(h http.Header) bool {
	return h.Get(cannedHeader) != "" || slices.ContainsFunc(grantHeaders,
		func(g grantHeader) bool { return h.Get(g.name) != "" })
}

// HeaderACL returns the ACL that the headers x-amz-acl or x-amz-grant-* give to the bucket or object that r creates. It
// returns nil if there is no ACL to store.
func (a *Control) HeaderACL(r *request.Request, resource *request.Resource) (*client.ACL, error) {
	if !hasACLHeaders(r.Header) {
		return nil, nil
	}
	if createsBucket := r.Key == ""; createsBucket {
		const noParentOwner = "" // only an object has a second owner to grant rights to, that of its bucket
		return a.readACLHeaders(r, r.CallerName(), noParentOwner)
	}
	return a.newObjectACL(r, resource)
}

// newObjectACL reads the ACL headers of a request that creates an object, and checks them against the settings of the
// bucket. It returns the ACL to store with the object, or nil if there is none to store.
func (a *Control) newObjectACL(r *request.Request, resource *request.Resource) (*client.ACL, error) {
	bucket, err := a.BucketOf(r, resource)
	if err != nil {
		return nil, err
	}
	if bucket.ObjectOwnership == authz.BucketOwnerEnforced {
		// ACLs are disabled. Only those are acceptable that change nothing: bucket-owner-full-control, and the owner's
		// own "private", which rclone sends by default.
		if r.Header.Get(cannedHeader) == "private" && r.CallerName() == bucket.Owner {
			_, err := a.readACLHeaders(r, bucket.Owner, bucket.Owner) // refuses grants beside the canned ACL
			return nil, err
		}
		return nil, requireOwnersACL(r.Header)
	}

	// The writer owns the object, unless the writer offers it to a bucket owner who prefers to own it.
	owner := r.CallerName()
	givesBucketOwnerControl := r.Header.Get(cannedHeader) == bucketOwnerFullControl
	if bucket.ObjectOwnership == authz.BucketOwnerPreferred && givesBucketOwnerControl {
		owner = bucket.Owner
	}
	acl, err := a.readACLHeaders(r, owner, bucket.Owner)
	if err != nil {
		return nil, err
	}
	acl.Owner = owner

	// Applications that come from MinIO send public-read without having the right to, because MinIO ignores the
	// header. If the bucket ignores public ACLs anyway, such an upload succeeds without its ACL.
	if a.dropsPublicACL(r, resource, bucket, acl) {
		return nil, nil
	}
	return acl, CheckPublicACL(bucket, acl)
}

// dropsPublicACL reports whether the public ACL in x-amz-acl is silently dropped from a new object, instead of failing
// the upload. That is so if the bucket ignores public ACLs anyway, and the caller may not set them. Applications that
// come from MinIO send such ACLs, which had no effect there.
func (a *Control) dropsPublicACL(r *request.Request, on *request.Resource, b client.Bucket, acl *client.ACL) bool {
	ignoresPublicACLs := b.PublicAccessBlock != nil && b.PublicAccessBlock.IgnorePublicACLs
	enforcesPermissions := a.Secure
	if !enforcesPermissions || !ignoresPublicACLs {
		return false
	}
	hasPublicCannedACL := r.Header.Get(cannedHeader) != "" && authz.PublicGrants(grantsOf(acl))
	if !hasPublicCannedACL {
		return false
	}
	// Ask whether the caller may set an ACL that shares the object with others. A denial does not fail the request, so
	// Unrecorded keeps it out of the audit log.
	denial := a.AllowNew(r.Unrecorded(), on, Need{Action: "s3:PutObjectAcl", aclShares: true})
	return denial != nil
}

const bucketOwnerFullControl = "bucket-owner-full-control"

// requireOwnersACL accepts the only canned ACL that a bucket without ACLs allows: it grants the
// owner of the bucket the control that the owner has anyway.
func requireOwnersACL(h http.Header) error {
	canned := h.Get(cannedHeader)
	// Without the canned ACL, hasACLHeaders finds only the x-amz-grant-* headers.
	h = h.Clone()
	h.Del(cannedHeader)
	if canned == bucketOwnerFullControl && !hasACLHeaders(h) {
		return nil
	}
	return s3err.AccessControlListNotSupported
}

// grantsOf converts the grants of an ACL to the type of package authz.
func grantsOf(acl *client.ACL) []authz.Grant {
	if acl == nil {
		return nil
	}
	out := make([]authz.Grant, len(acl.Grants))
	for i, g := range acl.Grants {
		out[i] = authz.Grant(g)
	}
	return out
}

// OwnersACL returns the ACL that grants full control to the owner, and nothing to others.
func OwnersACL(owner string) *client.ACL {
	return &client.ACL{Grants: []client.Grant{{ID: identity.CanonicalID(owner), Permission: authz.FullControl}}}
}

func aclWith(grants []authz.Grant) *client.ACL {
	acl := &client.ACL{Grants: make([]client.Grant, len(grants))}
	for i, g := range grants {
		acl.Grants[i] = client.Grant(g)
	}
	return acl
}

// readACLHeaders returns the ACL in the headers for a resource of owner. bucketOwner is the owner
// of the bucket if the resource is an object, "" otherwise.
func (a *Control) readACLHeaders(r *request.Request, owner, bucketOwner string) (*client.ACL, error) {
	grants, err := a.headerGrants(r)
	if err != nil {
		return nil, err
	}
	canned := r.Header.Get(cannedHeader)
	switch {
	case canned != "" && grants != nil:
		return nil, s3err.InvalidRequest.With("Specifying both Canned ACLs and Header Grants is not allowed")
	case grants != nil:
		return aclWith(grants), nil
	}
	bucketOwnerID := ""
	if bucketOwner != "" {
		bucketOwnerID = identity.CanonicalID(bucketOwner)
	}
	grants, ok := authz.Canned(canned, identity.CanonicalID(owner), bucketOwnerID)
	if !ok {
		return nil, s3err.Argument("x-amz-acl", request.Text(canned), "")
	}
	return aclWith(grants), nil
}

// headerGrants reads the x-amz-grant-* headers: lists of id="…", uri="…" and emailAddress="…".
func (a *Control) headerGrants(r *request.Request) ([]authz.Grant, error) {
	var grants []authz.Grant
	for _, header := range grantHeaders {
		value := strings.Join(r.Header[header.name], ",")
		if value == "" {
			continue
		}
		for item := range strings.SplitSeq(value, ",") {
			kind, who, ok := strings.Cut(strings.TrimSpace(item), "=")
			if !ok {
				return nil, s3err.Argument(strings.ToLower(header.name), request.Text(value),
					"Argument format not recognized")
			}
			grant, err := a.grantee(r, kind, strings.Trim(who, `"`))
			if err != nil {
				return nil, err
			}
			grant.Permission = header.permission
			grants = append(grants, grant)
			if len(grants) > maxGrants {
				return nil, tooManyGrants()
			}
		}
	}
	return grants, nil
}

// maxGrants is the largest number of grants in an ACL.
const maxGrants = 100

func tooManyGrants() error {
	return s3err.InvalidRequest.Withf("The request contained more than the maximum of %d grants", maxGrants)
}

// GrantsOthers reports whether an ACL grants anything to users other than owner.
func GrantsOthers(acl *client.ACL, owner string) bool {
	id := identity.CanonicalID(owner)
	return acl != nil && slices.ContainsFunc(acl.Grants, func(g client.Grant) bool { return g.ID != id })
}
