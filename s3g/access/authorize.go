package access

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Package authz decides what a caller may do. This file collects what the decision needs. The gateway
// calls AllowOperation for each request. For everything else that their operation reads or
// changes, handlers call the functions below. In open mode everything is allowed and nothing is
// looked up. Handlers use the bucket and the object that were looked up here, so that the decision
// is about exactly the version that they read.

// AllowOperation decides whether the caller may use the operation of r.
func (a *Control) AllowOperation(r *request.Request, on *request.Resource) error {
	if strings.HasPrefix(r.Action, "admin:") {
		return a.allowAdmin(r)
	}
	if r.Op == "ListBuckets" || r.Op == "DescribeBuckets" {
		return a.allowBucketList(r, on)
	}
	if err := a.Allow(r, on, r.Action, r.KeyRef()); err != nil {
		return a.withBucketRegion(r, on, err)
	}
	// A conditional write reveals whether the object has a certain ETag, so it needs the right to read.
	etags := request.Etags(slices.Concat(r.Header["If-Match"], r.Header["If-None-Match"]))
	if len(etags) > 0 && slices.Contains(operationsWith("s3:if-match"), r.Op) {
		// A write compares the ETag of the current version. Only a deletion can address another version.
		ref := r.CurrentRef()
		if r.Op == "DeleteObject" {
			ref = r.KeyRef()
		}
		if err := a.AllowETags(r, on, ref, etags); err != nil {
			return err
		}
	}
	switch r.Op {
	case "GetObjectAttributes":
		// This operation needs s3:GetObject besides its own action.
		return a.Allow(r, on, "s3:GetObject", r.KeyRef())
	case "CreateMultipartUpload":
		// Other anonymous callers could add parts to the upload, so the bucket policy must be meant for such uploads.
		if client.Caller(r.Context()) == "" && !a.invitesUploads(r, on) {
			return r.Deny("anonymous").With("Anonymous users cannot initiate multipart uploads.  Please authenticate.")
		}
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
		return a.allowUpload(r, on)
	}
	return nil
}

// invitesUploads reports whether the policy of the bucket is meant for uploads in parts by anonymous callers: it lets
// them abort one, as that of "mc anonymous set upload" does, or it is in MinIO's language. AWS refuses them all,
// because other anonymous callers could add parts.
func (a *Control) invitesUploads(r *request.Request, on *request.Resource) bool {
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

// allowUpload decides whether the caller may add parts to the addressed upload, or complete it.
func (a *Control) allowUpload(r *request.Request, on *request.Resource) error {
	up, err := a.UploadOf(r, on)
	// The handler reports a missing upload. It cannot appear meanwhile, because ids are never used again.
	if errors.Is(err, ozerr.NoSuchUpload) {
		return nil
	}
	if err != nil {
		return err
	}
	caller := client.Caller(r.Context())
	bothAnonymous := caller == "" && cmp.Or(up.Owner, identity.Anonymous) == identity.Anonymous
	switch {
	case r.IsRoot() && !r.Limited():
		return nil
	case bothAnonymous && a.invitesUploads(r, on):
		return nil
	case caller == "" || caller != up.Owner:
		return r.Deny("another user initiated the upload")
	}
	// All users of IAM share one owner, the account, so the caller may not be the user who began the upload. The object
	// gets the ACL, tags and lock of CreateMultipartUpload. Another user needs the rights to set these, and so do
	// limited credentials, which may do less than their user.
	isInitiator := up.Initiator == "" || up.Initiator == r.Initiator()
	if isInitiator && !r.Limited() {
		return nil
	}
	return a.AllowProperties(r, on, up.Meta.Tags, &up.Protection)
}

// withBucketRegion adds the region to the error of HeadBucket, as AWS does. goofys first sends
// HeadBucket unsigned, and signs further requests only if the error contains the region.
func (a *Control) withBucketRegion(r *request.Request, on *request.Resource, err error) error {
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
	Action      string
	Bucket      client.Bucket
	Ref         client.KeyRef
	Object      *client.Object // nil: it does not exist, or does not matter for the action
	isNew       bool           // the request writes the object
	copied      bool           // the object is the source of a copy
	shares      bool           // the value of authz.Question.Shares
	everyKey    bool           // the value of authz.Question.EveryKey
	minioAction string         // the value of authz.Question.Alias
	Gives       *request.Gives // nil: what the headers say
}

// Allow decides on an action on the addressed bucket, or on a key in it. The error is AccessDenied, or that of a failed
// lookup. What it looks up is kept in on, so that the handler uses exactly what was authorized.
func (a *Control) Allow(r *request.Request, on *request.Resource, action string, ref client.KeyRef) error {
	if !a.Secure {
		return nil
	}
	if r.Target.Level == request.Service || action == "s3:CreateBucket" { // there is no bucket to look up
		q := &authz.Question{
			Caller:        client.Caller(r.Context()),
			Principal:     r.Principal(),
			Action:        action,
			Bucket:        authz.Bucket{Name: r.Bucket},
			ConditionKeys: &ConditionKeys{R: r, gives: on.Gives},
		}
		return a.enforce(r, q, q.Decide())
	}
	if authz.NeedsObject(action) && on.Found == nil {
		o, err := a.store.GetObject(r.Context(), ref, r.ExpectedOwner(on))
		if err != nil && !storage.Absent(err) {
			return err
		}
		on.Found = &request.Found{Object: o, Err: err}
		if o.Bucket.ID != 0 { // the response includes the bucket, which saves BucketOf a call
			on.Bucket = &o.Bucket
		}
	}
	b, err := a.BucketOf(r, on)
	if err != nil {
		return err
	}
	n := Need{Action: action, Bucket: b, Ref: ref, Gives: on.Gives}
	switch {
	case authz.NeedsUpload(action):
		up, err := a.UploadOf(r, on)
		if err != nil && !errors.Is(err, ozerr.NoSuchUpload) {
			return err
		}
		if err == nil {
			// The decision needs the owner of the upload, and expects it in the form of an object.
			n.Object = &client.Object{ObjectInfo: client.ObjectInfo{Key: up.Key, Owner: up.Owner},
				Bucket: client.Bucket{Owner: b.Owner}}
		}
	case on.Found != nil && on.Found.Err == nil:
		n.Object = &on.Found.Object
	}
	return a.Decide(r, on, n)
}

// AllowNew decides on an action on the object that r writes.
func (a *Control) AllowNew(r *request.Request, on *request.Resource, n Need) error {
	if !a.Secure {
		return nil
	}
	b, err := a.BucketOf(r, on)
	if err != nil {
		return err
	}
	n.Bucket = b
	n.Ref = r.CurrentRef()
	n.isNew = true
	n.Object = &client.Object{ObjectInfo: client.ObjectInfo{Key: r.Key, Owner: r.CallerName()}, Bucket: b}
	return a.Decide(r, on, n)
}

// AllowSharing decides whether the caller may give the existing object o this ACL, after Allow
// has decided that the caller may change the ACL of o.
func (a *Control) AllowSharing(r *request.Request, on *request.Resource, o *client.Object, acl *client.ACL) error {
	if !sharesObject(acl, ObjectOwner(o), o.Bucket.Owner) {
		return nil
	}
	return a.Decide(r, on, Need{Action: r.Action, Bucket: o.Bucket, Ref: r.KeyRef(), Object: o, shares: true})
}

// sharesObject reports whether acl, on owner's object in bucketOwner's bucket,
// grants anything to other users.
func sharesObject(acl *client.ACL, owner, bucketOwner string) bool {
	ids := [...]string{identity.CanonicalID(owner), identity.CanonicalID(bucketOwner)}
	return slices.ContainsFunc(acl.Grants, func(g client.Grant) bool { return !slices.Contains(ids[:], g.ID) })
}

// AllowSource decides whether the caller may read o, the source of a copy, or may learn that it does not exist.
// lookupErr is the error of looking it up. With copiesTags, the caller must also be allowed to read the tags of o and
// give them to the copy.
func (a *Control) AllowSource(r *request.Request, on *request.Resource, src client.KeyRef, o *client.Object,
	lookupErr error, copiesTags bool) error {
	lookupFailed := lookupErr != nil && !storage.Absent(lookupErr) // the handler returns that error
	if !a.Secure || lookupFailed {
		return nil
	}
	if lookupErr != nil {
		// The source does not exist, so its bucket needs a lookup of its own.
		b, err := a.store.GetBucket(r.Context(), src.BucketRef, "")
		if err != nil {
			return request.SourceError(src, r, err)
		}
		return a.Decide(r, on, Need{Action: "s3:GetObject", Bucket: b, Ref: src, copied: true})
	}
	read := Need{Action: "s3:GetObject", Bucket: o.Bucket, Ref: src, Object: o, copied: true}
	if err := a.Decide(r, on, read); err != nil {
		return err
	}
	if !copiesTags || len(o.Meta.Tags) == 0 {
		return nil
	}
	read.Action = "s3:GetObjectTagging"
	read.minioAction = "s3:GetObject"
	if err := a.Decide(r, on, read); err != nil {
		return err
	}
	// Conditions on the request's tags must also hold for inherited tags, so s3:PutObject is decided again with them.
	copied := &request.Gives{Tags: o.Meta.Tags}
	if err := a.AllowNew(r, on, Need{Action: "s3:PutObject", Gives: copied}); err != nil {
		return err
	}
	return a.AllowNew(r, on, Need{Action: "s3:PutObjectTagging", minioAction: "s3:PutObject", Gives: copied})
}

// question returns the question that Decide answers, without the policy of the bucket. Actions on a
// specific version have their own names.
func (a *Control) question(r *request.Request, on *request.Resource, n Need) *authz.Question {
	q := &authz.Question{
		Caller: client.Caller(r.Context()), Principal: r.Principal(), Action: n.Action, Key: n.Ref.Key,
		Bucket: AccessBucket(n.Bucket), Shares: n.shares, Budget: r.Budget, Alias: n.minioAction, EveryKey: n.everyKey,
	}
	if !n.Ref.At.IsZero() {
		q.Past = a.pastOf(r, n)
	}
	// For an earlier state of the bucket, authz checks the actions on versions itself.
	if n.Ref.VersionID != "" && q.Past == nil {
		q.Action = authz.WithVersion(n.Action)
	}
	// The point in time has selected a version, whose id the condition key s3:VersionId must show.
	if q.Past != nil && n.Object != nil {
		n.Ref.VersionID = request.VersionName(n.Object.VersionID)
	}
	keys := &ConditionKeys{R: r, ref: n.Ref, object: n.Object, gives: n.Gives, isSource: n.copied}
	if n.Object == nil && authz.NeedsObject(n.Action) { // a missing object has no tags, not those of the request
		keys.object = new(client.Object)
	}
	switch r.Op {
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload": // these take some condition keys from their upload
		keys.upload = func() (client.Upload, error) { return a.UploadOf(r, on) }
	}
	addMinIOExceptions(q, r, n.Action)
	q.ConditionKeys = keys
	if o := n.Object; o != nil {
		q.Object = &authz.Object{Owner: ObjectOwner(o), Grants: grantsOf(o.ACL), New: n.isNew}
	}
	return q
}

// addMinIOExceptions notes in q how MinIO authorizes the operation of r, for the policies in MinIO's language. q.Alias
// is the action that MinIO asks for in place of action. q.OrAlias is a second one that MinIO also accepts.
func addMinIOExceptions(q *authz.Question, r *request.Request, action string) {
	switch r.Op {
	case "HeadBucket":
		q.OrAlias = "s3:HeadBucket"
	case "ListObjectVersions":
		isListingItself := action == r.Action // and not a decision about a listed object
		if isListingItself && q.Past == nil {
			q.OrAlias = "s3:ListBucket"
		}
	case "GetObjectAttributes":
		// MinIO usually asks for s3:GetObject instead of s3:GetObjectVersion, but not in this operation.
		q.Alias = q.Action
	case "ListObjectAnnotations": // MinIO lacks it
		q.Alias = "s3:GetObject"
	case "PostObject":
		// MinIO refuses anonymous forms whatever its policies say.
		q.NotOnMinIO = q.Caller == ""
	}
}

// pastOf describes the earlier state of the bucket that n reads, for the decision.
func (a *Control) pastOf(r *request.Request, n Need) *authz.Past {
	// beforeCaller reports whether both the bucket and its requested state are older than the caller.
	beforeCaller := func() bool {
		// If the time is unknown, at stays zero, which errs towards a denial. That happens for a position in om's log,
		// and if the snapshot cannot be looked up.
		at := n.Ref.At.Time
		if name := n.Ref.At.Snapshot; name != "" {
			all, _ := a.store.ListSnapshots(r.Context(), n.Ref.BucketRef)
			if i := slices.IndexFunc(all, func(s client.Snapshot) bool { return s.Name == name }); i >= 0 {
				at = all[i].Time
			}
		}
		// IAM records only the second of the creation, so the end of that second is assumed.
		callerCreated := r.Caller.Created.Truncate(time.Second).Add(time.Second)
		return n.Bucket.Created.Before(callerCreated) && at.Before(callerCreated)
	}
	return &authz.Past{Folder: cmp.Or(r.Folder.Prefix, r.SourceFolder.Prefix), BeforeCaller: beforeCaller}
}

// MayRead reports whether the caller may perform an action on o, whose data is part of a larger
// response. The audit log does not contain this decision, only the one on the request.
func (a *Control) MayRead(r *request.Request, on *request.Resource, action string, b client.Bucket,
	o *client.Object) (bool, error) {
	if !a.Secure {
		return true, nil
	}
	// In a virtual folder such as ".snapshot/monday/", the reference also gets the point in time.
	ref := r.Folder.Key(client.KeyRef{BucketRef: r.BucketRef(), Key: o.Key})
	// A version id makes the decision require the right to versions. Other listings show current versions, and omit the
	// id.
	if r.Op == "ListObjectVersions" {
		ref.VersionID = o.VersionID
	} else if r.Key != "" {
		// The request is about one object, and says itself which version it means.
		ref = r.KeyRef()
	}
	q := a.question(r, on, Need{Action: action, Bucket: b, Ref: ref, Object: o})
	var err error
	if q.Bucket.Policy, _, err = a.Policies.Of(r.Context(), b); err != nil {
		return false, err
	}
	return q.Decide().Allowed, nil
}

// Decide returns AccessDenied if the caller lacks the permission.
func (a *Control) Decide(r *request.Request, on *request.Resource, n Need) error {
	if !a.Secure {
		return nil
	}
	q := a.question(r, on, n)
	var err error
	if q.Bucket.Policy, _, err = a.Policies.Of(r.Context(), n.Bucket); err != nil {
		return err
	}
	if err := a.enforce(r, q, q.Decide()); err != nil {
		return err
	}
	// The rights may change while the body arrives, so Confirm must be able to repeat the decision.
	if r.Incoming != nil && !r.BodyEnded {
		on.Granted = append(on.Granted, a.repetition(n))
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
	if !d.Allowed {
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
