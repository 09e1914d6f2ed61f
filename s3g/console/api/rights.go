package api

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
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
	// PolicyETag is that of the policy on which the proposal is based.
	PolicyETag string

	ToKey       authz.Rights // to the key that equals the prefix
	ByObjectACL bool         // the prefix is the key of an object, whose ACL makes more public
	ObjectACLs  bool         // the ACLs of other objects can make more public than this response says
}

// GetPublicAccess handles GET ?ozone-public of a bucket. It reports what anonymous callers may do below the parameter
// "prefix". The optional parameter "propose" lists some of the rights Read, List and Write. The response then also has
// the bucket policy that would make those rights public.
func (c *Service) GetPublicAccess(w http.ResponseWriter, r *request.Request, stored client.Bucket) error {
	bucket, err := c.Access.WithPolicy(r.Context(), stored)
	if err != nil {
		return err
	}

	prefix := r.Query.Get("prefix")
	budget := r.Budget // limits the work that one request spends on evaluating policies
	response := PublicAccess{
		PublicAccess: bucket.PublicAccess(prefix, budget),
		Folders:      bucket.PublicFolders(prefix, budget),
		ByACL:        hasPublicBucketACL(bucket, budget),
		OpenMode:     !c.Access.Secure,
		PolicyETag:   buckets.SettingETag(stored, bucketsetting.Named(client.DocumentPolicy)),
		ToKey:        bucket.PublicRightsToKey(prefix, budget),
	}
	if err := c.describeObjectACLs(r, bucket, prefix, &response); err != nil {
		return err
	}

	if r.Query.Has("propose") {
		if response.Policy, err = c.proposePolicy(r, prefix); err != nil {
			return err
		}
	}
	return request.WriteJSON(w, response)
}

// hasPublicBucketACL reports whether the bucket's ACL gives anonymous callers any right.
func hasPublicBucketACL(bucket authz.Bucket, budget *authz.Budget) bool {
	// Whatever is public even without the policy must come from the ACL.
	withoutPolicy := bucket
	withoutPolicy.Policy = nil
	return withoutPolicy.PublicAccess(wholeBucket, budget).Any()
}

// describeObjectACLs adds two facts to response: whether objects in the bucket could be public through their
// own ACLs, and whether the object whose key is exactly prefix actually is.
func (c *Service) describeObjectACLs(r *request.Request, bucket authz.Bucket, prefix string,
	response *PublicAccess) error {
	// This is only a warning that public ACLs would take effect. The objects below prefix are not examined.
	response.ObjectACLs = bucket.HonorsPublicACLs()

	// If the prefix is the key of a single object, its ACL gives a definite answer.
	isPublicObject, err := c.namesPublicObject(r, bucket, prefix)
	if err != nil {
		return err
	}
	if isPublicObject {
		response.ByObjectACL = true
		// response.Rights does not cover the object's ACL, so flag that more is public than it lists.
		response.More = true
	}
	return nil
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

// proposePolicy returns an edited copy of the bucket policy that gives everyone certain rights below prefix. The rights
// are listed in the parameter "propose". Nothing is stored.
func (c *Service) proposePolicy(r *request.Request, prefix string) (string, error) {
	// A policy would read a wildcard in the folder's name as a pattern. This check cannot be left to
	// SetPublicRights, which follows MinIO's client and would take the name "logs*" for "logs".
	if authz.IsPattern(prefix) {
		return "", s3err.InvalidRequest.With(authz.PatternRefusal)
	}

	const anyOwner = ""
	stored, err := c.Store.GetBucketDocument(r.Context(), r.BucketRef(), client.DocumentPolicy, anyOwner)
	if err != nil && !errors.Is(err, ozerr.DocumentNotFound) { // without a policy, start from an empty one
		return "", err
	}

	// Users may have been renamed or deleted since the policy was stored. Update their names, so that the proposal
	// still refers to the same users when the console saves it.
	current, err := c.Access.IAM.Directory().PolicyWithCurrentNames(r.Context(), stored.Content, stored.Principals)
	if err != nil {
		return "", err
	}

	isProposed := func(right string) bool { return strings.Contains(r.Query.Get("propose"), right) }
	rights := authz.Rights{Read: isProposed("Read"), List: isProposed("List"), Write: isProposed("Write")}
	proposal, err := authz.SetPublicRights(current, r.Bucket, prefix, rights)
	return string(proposal), err
}

// ListOwnRights handles GET ?ozone-rights, with which the web console finds out which actions to offer. The query names
// some actions, and optionally a bucket and a prefix. The response lists the actions that may be allowed to the caller.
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
