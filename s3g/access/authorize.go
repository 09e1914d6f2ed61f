package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Package authz decides what a caller may do. This file collects what the decision needs. The gateway
// calls AllowOperation for each request. For everything else that their operation reads or
// changes, handlers call the functions below. In open mode everything is allowed and nothing is
// looked up. Handlers use the bucket and the object that were looked up here, so that the decision
// is about exactly the version that they read.

// AllowOperation returns an error unless the caller may perform the operation of r. It checks the operation's own
// policy action, and then the additional rights that some requests need.
func (a *Control) AllowOperation(r *request.Request, resource *request.Resource) error {
	if a.Secure && r.Header[request.BypassPolicyHeader] != nil && !bypassesPolicy(r) {
		return r.Deny("only root may bypass the bucket policy")
	}
	if strings.HasPrefix(r.Action, "admin:") {
		return a.allowAdmin(r)
	}
	if r.Op == "ListBuckets" || r.Op == "DescribeBuckets" {
		return a.allowBucketList(r, resource)
	}

	if err := a.Allow(r, resource, r.Action, r.KeyRef()); err != nil {
		return a.addRegionToHeadBucketError(r, resource, err)
	}
	if err := a.allowConditionalWrite(r, resource); err != nil {
		return err
	}

	switch r.Op {
	case "GetObjectAttributes":
		// This operation needs s3:GetObject besides its own action.
		return a.Allow(r, resource, "s3:GetObject", r.KeyRef())
	case "CreateMultipartUpload":
		// Anonymous callers cannot be told apart, so any of them could add parts to the upload. The bucket policy has
		// to opt in to that.
		isAnonymous := client.Caller(r.Context()) == ""
		if isAnonymous && !a.allowsAnonymousMultipart(r, resource) {
			return r.Deny("anonymous").With("Anonymous users cannot initiate multipart uploads.  Please authenticate.")
		}
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
		return a.allowUpload(r, resource)
	case "GetPart":
		return a.allowReadingUpload(r, resource)
	}
	return nil
}

// allowReadingUpload returns an error unless the caller could read the object that the addressed upload will create,
// with the owner, the ACL and the tags that it will have. As on AWS, that takes s3:GetObjectVersion if the object will
// be a version, and otherwise s3:GetObject.
func (a *Control) allowReadingUpload(r *request.Request, resource *request.Resource) error {
	upload, err := a.UploadOf(r, resource)
	if errors.Is(err, ozerr.NoSuchUpload) {
		return nil // as in allowUpload
	}
	if err != nil {
		return err
	}
	need := Need{Action: "s3:GetObject", Bucket: *resource.Bucket, Ref: r.CurrentRef()}
	if need.Bucket.Versioning == "Enabled" {
		need.Action = "s3:GetObjectVersion"
	}
	need.Object = &client.Object{
		Key: r.Key, Owner: upload.Owner, ACL: upload.ACL, Meta: upload.Meta, Bucket: need.Bucket,
	}
	return a.Decide(r, resource, need)
}

// bypassesPolicy reports whether r asks to bypass the bucket policy, and may do so. That gives root no new right,
// because root may always delete the policy, unless its credentials are limited.
func bypassesPolicy(r *request.Request) bool {
	signsHeaders := r.Auth.Kind == sigv4.HeaderV4 || r.Auth.Kind == sigv4.QueryV4 // a form does not
	return r.Header.Get(request.BypassPolicyHeader) == "true" && signsHeaders && r.IsRoot() && !r.Limited()
}

// allowConditionalWrite authorizes the If-Match and If-None-Match headers of a write or deletion. The outcome of such a
// request reveals whether the object has a certain ETag, so AllowETags requires the right to read the object.
func (a *Control) allowConditionalWrite(r *request.Request, resource *request.Resource) error {
	etags := request.Etags(slices.Concat(r.Header["If-Match"], r.Header["If-None-Match"]))
	if len(etags) == 0 {
		return nil
	}
	conditionalWrites := operationsWithKey("s3:if-match")
	if !slices.Contains(conditionalWrites, r.Op) {
		return nil
	}

	// A write compares the ETag of the current version. Only a deletion can address another version.
	ref := r.CurrentRef()
	if r.Op == "DeleteObject" {
		ref = r.KeyRef()
	}
	return a.AllowETags(r, resource, ref, etags)
}

// allowsAnonymousMultipart reports whether the bucket policy opts in to multipart uploads by anonymous callers. AWS
// refuses all such uploads, because any other anonymous caller could add parts.
//
// A policy opts in by letting anonymous callers abort an upload, as the policy of "mc anonymous set upload" does. In a
// policy that was written for MinIO, s3:PutObject is enough.
func (a *Control) allowsAnonymousMultipart(r *request.Request, on *request.Resource) bool {
	n := Need{Action: "s3:AbortMultipartUpload", minioAction: "s3:PutObject", Bucket: *on.Bucket, Ref: r.CurrentRef()}
	return a.Decide(r.Unrecorded(), on, n) == nil
}

// allowAdmin decides on an operation for administrators. Only the root credentials and IAM policies
// permit it; owning a resource is not enough. The actions use MinIO's names.
func (a *Control) allowAdmin(r *request.Request) error {
	q := &authz.Question{
		Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: r.Action, ARN: "arn:aws:s3:::" + r.Bucket,
		ConditionKeys: &ConditionKeys{R: r},
	}
	return a.enforce(r, q, q.Decide())
}

// allowUpload returns an error unless the caller may add parts to the addressed multipart upload, or complete it. In
// general, only the upload's owner may.
func (a *Control) allowUpload(r *request.Request, resource *request.Resource) error {
	upload, err := a.UploadOf(r, resource)
	if errors.Is(err, ozerr.NoSuchUpload) {
		// The handler reports the missing upload. It cannot appear meanwhile, because ids are never reused.
		return nil
	}
	if err != nil {
		return err
	}

	// Root may continue any upload, unless its credentials are limited, for example by a session policy.
	if r.IsRoot() && !r.Limited() {
		return nil
	}

	// Anonymous callers cannot be told apart, so they may continue an anonymous upload only if the bucket opts in.
	caller := client.Caller(r.Context()) // "" if anonymous
	ownerIsAnonymous := upload.Owner == "" || upload.Owner == identity.Anonymous
	bothAnonymous := caller == "" && ownerIsAnonymous
	if bothAnonymous && a.allowsAnonymousMultipart(r, resource) {
		return nil
	}

	if caller == "" || caller != upload.Owner {
		return r.Deny("another user initiated the upload")
	}
	// One owner can stand for several IAM users or sessions with different rights, unlike the anonymous callers above.
	// So check that this caller may also set the tags, ACL and locks with which the upload was created.
	return a.allowUploadProperties(r, resource, &upload)
}

// allowUploadProperties returns an error unless the caller may write an object with the tags, ACL and locks that were
// chosen when a multipart upload began.
//
// These properties were authorized for the upload's initiator. But an upload of an IAM user belongs to the whole
// account, so another IAM user, with fewer rights, can continue it.
func (a *Control) allowUploadProperties(r *request.Request, resource *request.Resource, upload *client.Upload) error {
	// Initiator is empty or viaShare if the owner is a user outside IAM. Only that same user can continue the upload.
	isInitiator := upload.Initiator == "" || upload.Initiator == viaShare || upload.Initiator == r.Initiator()

	// The initiator was checked when the upload began. But if the initiator now uses limited credentials, such as a
	// session with its own policy, those may have fewer rights than the credentials that were checked.
	if isInitiator && !r.Limited() {
		return nil
	}
	return a.AllowProperties(r, resource, upload.Meta.Tags, &upload.Protection)
}

// addRegionToHeadBucketError adds the region to the error of HeadBucket, as AWS does. goofys first sends
// HeadBucket unsigned, and signs further requests only if the error contains the region.
func (a *Control) addRegionToHeadBucketError(r *request.Request, on *request.Resource, err error) error {
	if r.Op != "HeadBucket" || on.Bucket == nil {
		return err
	}
	if e, ok := errors.AsType[*s3err.Error](err); ok {
		return e.WithHeader("X-Amz-Bucket-Region", a.RegionOf(*on.Bucket))
	}
	return err
}

// Need is a permission that a request needs, with the resource as om returned it.
type Need struct {
	Action        string
	Bucket        client.Bucket
	Ref           client.KeyRef
	Object        *client.Object      // nil: it does not exist, or does not matter for the action
	isNew         bool                // the request writes the object
	isCopySource  bool                // the object is the source of a copy
	aclShares     bool                // the value of authz.Question.ACLSharesObject
	everyKey      bool                // the value of authz.Question.EveryKey
	minioAction   string              // the value of authz.Question.MinIOAction
	NewProperties *request.Properties // nil: what the headers say
}

// Allow checks whether the caller may perform an action on the addressed bucket, or on the key ref in it. It returns
// AccessDenied if not, or the error of a failed lookup.
//
// Everything that Allow looks up is cached in resource, so that the handler works on exactly what was authorized.
func (a *Control) Allow(r *request.Request, resource *request.Resource, action string, ref client.KeyRef) error {
	if !a.Secure {
		return nil
	}
	if r.Target.Level == request.Service || action == "s3:CreateBucket" {
		return a.allowWithoutBucket(r, resource, action)
	}

	// The object comes first, because its lookup also brings the bucket, which saves a call to om.
	if authz.NeedsObject(action) && resource.Found == nil {
		if err := a.loadObject(r, resource, ref); err != nil {
			return err
		}
	}
	bucket, err := a.BucketOf(r, resource)
	if err != nil {
		return err
	}

	need := Need{Action: action, Bucket: bucket, Ref: ref, NewProperties: resource.NewProperties}
	objectExists := resource.Found != nil && resource.Found.Err == nil
	if authz.NeedsUpload(action) {
		if need.Object, err = a.uploadAsObject(r, resource, bucket.Owner); err != nil {
			return err
		}
	} else if objectExists {
		need.Object = &resource.Found.Object
	}
	return a.Decide(r, resource, need)
}

// allowWithoutBucket authorizes an action that concerns no existing bucket, so that no bucket policy or ACL applies.
func (a *Control) allowWithoutBucket(r *request.Request, resource *request.Resource, action string) error {
	question := &authz.Question{
		Caller:        client.Caller(r.Context()),
		Principal:     r.Principal(),
		Action:        action,
		Bucket:        authz.Bucket{Name: r.Bucket},
		ConditionKeys: &ConditionKeys{R: r, newProperties: resource.NewProperties},
	}
	return a.enforce(r, question, question.Decide())
}

// loadObject looks up an object, and caches the result in resource. It does not fail for a missing object, because only
// an authorized caller may learn of that. The error waits in resource.Found for the handler.
func (a *Control) loadObject(r *request.Request, resource *request.Resource, ref client.KeyRef) error {
	object, err := a.store.GetObject(r.Context(), ref, r.ExpectedOwner(resource))
	if err != nil && !storage.Absent(err) {
		return err
	}
	resource.Found = &request.Found{Object: object, Err: err}

	// om's response can include the bucket even if the object is absent.
	if object.Bucket.ID != 0 {
		resource.Bucket = &object.Bucket
	}
	return nil
}

// uploadAsObject returns a stand-in object with the key and the owner of the addressed multipart upload, which is the
// form in which access decisions expect an upload. It returns nil if the upload does not exist.
func (a *Control) uploadAsObject(r *request.Request, resource *request.Resource,
	bucketOwner string) (*client.Object, error) {
	upload, err := a.UploadOf(r, resource)
	if errors.Is(err, ozerr.NoSuchUpload) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if upload.Initiator == viaShare {
		upload.Owner = bucketOwner // the initiator has only the rights of the share, for as long as that lasts
	}
	return &client.Object{
		Key: upload.Key, Owner: upload.Owner, Bucket: client.Bucket{Owner: bucketOwner},
	}, nil
}

// AllowNew returns an error unless the caller has a permission, such as s3:PutObjectTagging, on the object that r is
// about to create. need names the action, and AllowNew fills in the bucket and the object.
func (a *Control) AllowNew(r *request.Request, resource *request.Resource, need Need) error {
	if !a.Secure {
		return nil
	}
	bucket, err := a.BucketOf(r, resource)
	if err != nil {
		return err
	}
	need.Bucket = bucket
	need.Ref = r.CurrentRef() // the key without a version id, because a write does not address an existing version

	// The object cannot be looked up yet, so describe it as it will be: new, and owned by the caller.
	need.isNew = true
	need.Object = &client.Object{Key: r.Key, Owner: r.CallerName(), Bucket: bucket}
	return a.Decide(r, resource, need)
}

// AllowSharing decides whether the caller may give the existing object o this ACL, after Allow
// has decided that the caller may change the ACL of o.
func (a *Control) AllowSharing(r *request.Request, on *request.Resource, o *client.Object, acl *client.ACL) error {
	if !sharesObject(acl, ObjectOwner(o), o.Bucket.Owner) {
		return nil
	}
	return a.Decide(r, on, Need{Action: r.Action, Bucket: o.Bucket, Ref: r.KeyRef(), Object: o, aclShares: true})
}

// sharesObject reports whether acl, on owner's object in bucketOwner's bucket,
// grants anything to other users.
func sharesObject(acl *client.ACL, owner, bucketOwner string) bool {
	ids := [...]string{identity.CanonicalID(owner), identity.CanonicalID(bucketOwner)}
	return slices.ContainsFunc(acl.Grants, func(g client.Grant) bool { return !slices.Contains(ids[:], g.ID) })
}

// MayRead reports whether the caller may perform a reading action on an object. Handlers use it to decide what to
// include in a response that is authorized already, such as the tags of each object in a listing. The decision is not
// recorded in the audit log.
func (a *Control) MayRead(r *request.Request, resource *request.Resource, action string, bucket client.Bucket,
	object *client.Object) (bool, error) {
	if !a.Secure {
		return true, nil
	}

	need := Need{Action: action, Bucket: bucket, Ref: refInResponse(r, object), Object: object}
	question := a.question(r, resource, need)
	policy, _, err := a.Policies.Of(r.Context(), bucket)
	if err != nil {
		return false, err
	}
	question.Bucket.Policy = policy
	return question.Decide().Allowed, nil
}

// refInResponse returns the reference under which an object in the response to r is authorized.
func refInResponse(r *request.Request, object *client.Object) client.KeyRef {
	if r.Key != "" { // the request is for this one object, and says itself which version it means
		return r.KeyRef()
	}

	// The object is an entry of a listing. In a virtual folder such as ".snapshot/monday/", Folder.Key adds the
	// folder's point in time.
	ref := r.Folder.Key(client.KeyRef{BucketRef: r.BucketRef(), Key: object.Key})
	// With a version id, the caller needs the right to read versions. A listing of current objects must not require it.
	if r.Op == "ListObjectVersions" {
		ref.VersionID = object.VersionID
	}
	return ref
}

// Decide returns AccessDenied if the caller lacks the permission.
func (a *Control) Decide(r *request.Request, on *request.Resource, need Need) error {
	if !a.Secure {
		return nil
	}
	if err := a.catchUpWithReads(r); err != nil {
		return err
	}
	question := a.question(r, on, need)
	var err error
	if question.Bucket.Policy, _, err = a.Policies.Of(r.Context(), need.Bucket); err != nil {
		return err
	}
	if err := a.enforce(r, question, question.Decide()); err != nil {
		return err
	}
	// A write takes effect only while the object is as this decision has seen it. A copy says itself how much it
	// depends on its source.
	if need.Object != nil && !need.isCopySource {
		aspects := client.OnAccess
		if question.ConditionKeys.(*ConditionKeys).usedObjectTags {
			aspects |= client.OnTags
		}
		client.DependOn(r.Context(), need.Ref, need.Object, aspects)
	}
	// The rights may change while the body arrives, so Confirm must be able to repeat the decision.
	isBodyPending := r.Incoming != nil && !r.BodyEnded
	if isBodyPending {
		on.Granted = append(on.Granted, a.newRecheck(need))
	}
	return nil
}

// AccessBucket returns what decisions need of a bucket.
func AccessBucket(b client.Bucket) authz.Bucket {
	q := authz.Bucket{
		Name: b.Name, Owner: b.Owner, Grants: grantsOf(b.ACL), Ownership: b.ObjectOwnership,
	}
	if p := b.PublicAccessBlock; p != nil {
		q.IgnorePublicACLs = p.IgnorePublicACLs
		q.RestrictPublicBuckets = p.RestrictPublicBuckets
	}
	return q
}

// AccessObject returns what decisions need of an existing object.
func AccessObject(o *client.Object) *authz.Object {
	return &authz.Object{Owner: ObjectOwner(o), Grants: grantsOf(o.ACL)}
}

// enforce records a decision for the audit log, and returns AccessDenied for a denial.
func (a *Control) enforce(r *request.Request, q *authz.Question, d authz.Decision) error {
	if !d.Allowed && r.Client.UntrustedProxy {
		d.Reason += " (the client's address is unknown, because its proxy is not in mini.s3g.proxies.trusted)"
	}
	r.Record.Decided(request.Verdict{Action: q.Action, Resource: q.Resource(), Decision: d})
	if !d.Allowed && d.Advice != "" {
		return s3err.AccessDenied.With(d.Advice)
	} else if !d.Allowed {
		return s3err.AccessDenied
	}
	// Only tests set this hook.
	if a.Granted != nil {
		a.Granted(r, q)
	}
	return nil
}

// MayBypass reports whether r asks to ignore locks in GOVERNANCE mode on a version of a key, and
// the caller may do so.
func (a *Control) MayBypass(r *request.Request, on *request.Resource, ref client.KeyRef) bool {
	if !strings.EqualFold(r.Header.Get("X-Amz-Bypass-Governance-Retention"), "true") {
		return false
	}
	return a.Allow(r.Unrecorded(), on, "s3:BypassGovernanceRetention", ref) == nil
}

// parsePolicy parses a stored policy, which was checked when it was set. If another version of
// the gateway stored a policy that this one cannot parse, everything is denied except changing
// the policy.
func parsePolicy(doc client.Document) (*authz.Policy, error) {
	if p, err := authz.Parse(doc.Content, ""); err == nil {
		p.Bind(doc.Principals)
		return p, nil
	}
	return authz.Unreadable(), nil
}
