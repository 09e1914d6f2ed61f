package api

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// PublicAccess is the response to GET ?ozone-public.
type PublicAccess struct {
	authz.PublicAccess
	Folders  []authz.PublicAccess // below the prefix
	ByACL    bool                 // the ACL of the bucket makes something public
	OpenMode bool                 // the store enforces none of this
	Policy   string               // the proposed bucket policy; "": none

	ByObjectACL bool // the prefix is the key of an object, whose ACL makes more public
	ObjectACLs  bool // the ACLs of other objects can make more public than this response says
}

// GetPublicAccess handles GET ?ozone-public of a bucket: what callers without a signature may do below "prefix". With
// "propose", a list of the rights Read, List and Write, the response also has the policy that would give these rights.
func (c *Service) GetPublicAccess(w http.ResponseWriter, r *request.Request, stored client.Bucket) error {
	b, err := c.Access.WithPolicy(r.Context(), stored)
	if err != nil {
		return err
	}
	prefix := r.Query.Get("prefix")
	// What is public even without the policy must come from the bucket's ACL.
	withoutPolicy := b
	withoutPolicy.Policy = nil
	response := PublicAccess{
		PublicAccess: b.PublicAccess(prefix, r.Budget), Folders: b.PublicFolders(prefix, r.Budget),
		ByACL: withoutPolicy.PublicAccess("", r.Budget).Any(), OpenMode: !c.Access.Secure,
		ObjectACLs: b.HonorsPublicACLs(),
	}
	if response.ByObjectACL, err = c.namesPublicObject(r, b, prefix); err != nil {
		return err
	}
	response.More = response.More || response.ByObjectACL
	if r.Query.Has("propose") {
		if response.Policy, err = c.proposePolicy(r, prefix); err != nil {
			return err
		}
	}
	return request.WriteJSON(w, response)
}

// namesPublicObject reports whether prefix is the key of an object that its own ACL makes public.
func (c *Service) namesPublicObject(r *request.Request, b authz.Bucket, prefix string) (bool, error) {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return false, nil
	}
	o, err := c.Store.GetObject(r.Context(), client.KeyRef{BucketRef: r.BucketRef(), Key: prefix}, "")
	if storage.Absent(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return b.PublicByACL(prefix, access.AccessObject(&o), r.Budget), nil
}

// proposePolicy returns the bucket policy that would give everyone the rights in the parameter "propose" below prefix.
func (c *Service) proposePolicy(r *request.Request, prefix string) (string, error) {
	// SetPublicRights would drop a final *, as mc does. In the console, that * is a part of the folder's name.
	if authz.IsPattern(prefix) {
		return "", s3err.InvalidRequest.With(authz.PatternRefusal)
	}
	doc, err := c.Store.GetBucketDocument(r.Context(), r.BucketRef(), client.DocumentPolicy, "")
	if err != nil && !errors.Is(err, ozerr.DocumentNotFound) {
		return "", err
	}
	// The proposal will be stored, so it must name renamed and deleted users as they are now.
	present, err := c.Access.IAM.Directory().PresentPolicy(r.Context(), doc.Content, doc.Principals)
	if err != nil {
		return "", err
	}
	has := func(right string) bool { return strings.Contains(r.Query.Get("propose"), right) }
	rights := authz.Rights{Read: has("Read"), List: has("List"), Write: has("Write")}
	policy, err := authz.SetPublicRights(present, r.Bucket, prefix, rights)
	return string(policy), err
}

// ListOwnRights handles GET ?ozone-rights: those of "actions" that the caller may be able to perform in "bucket",
// below "prefix". The console does not offer the others.
func (c *Service) ListOwnRights(w http.ResponseWriter, r *request.Request, _ *request.Resource) error {
	if c.Access.Secure && client.Caller(r.Context()) == "" {
		return r.Deny("anonymous")
	}
	var b authz.Bucket
	if name := r.Query.Get("bucket"); name != "" {
		stored, err := c.Store.StatBucket(r.Context(), client.S3Bucket(name), "")
		if err != nil {
			return err
		}
		if b, err = c.Access.WithPolicy(r.Context(), stored); err != nil {
			return err
		}
	}
	return request.WriteJSON(w, c.Access.Possible(r, b, r.Query.Get("prefix"), askedActions(r)))
}

var actionName = regexp.MustCompile(`^[A-Za-z0-9:]{1,64}$`)

// askedActions returns the first words of the parameter "actions" that can be actions. A response may repeat them for
// each bucket.
func askedActions(r *request.Request) []string {
	const most = 64
	actions := strings.Fields(r.Query.Get("actions"))
	actions = slices.DeleteFunc(actions, func(word string) bool { return !actionName.MatchString(word) })
	return actions[:min(len(actions), most)]
}
