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

// AllowOperation returns an error unless the caller may perform the operation of r. It checks the operation's own
// policy action, and then the additional rights that some requests need.
func (a *Control) AllowOperation(r *request.Request, resource *request.Resource) error {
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
	}
	return nil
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

// allowsAnonymousMultipart reports whether the policy of the bucket is meant for uploads in parts by anonymous callers:
// it lets them abort one, as that of "mc anonymous set upload" does, or it is in MinIO's language. AWS refuses them
// all, because other anonymous callers could add parts.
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

	caller := client.Caller(r.Context()) // "" if anonymous
	ownerIsAnonymous := upload.Owner == "" || upload.Owner == identity.Anonymous
	bothAnonymous := caller == "" && ownerIsAnonymous
	switch {
	case r.IsRoot() && !r.Limited():
		return nil
	case bothAnonymous && a.allowsAnonymousMultipart(r, resource):
		return nil
	case caller == "" || caller != upload.Owner:
		return r.Deny("another user initiated the upload")
	}

	// All IAM users write on behalf of one owner, the account. Only upload.Initiator says which of them began the
	// upload, and was then authorized to set the ACL, tags and lock that the object will get.
	isInitiator := upload.Initiator == "" || upload.Initiator == r.Initiator()
	if isInitiator && !r.Limited() {
		return nil
	}
	// Any other user needs those rights too. So do limited credentials, which have fewer rights than their user.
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
	aclShares     bool                // the value of authz.Question.Shares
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
	return &client.Object{
		ObjectInfo: client.ObjectInfo{Key: upload.Key, Owner: upload.Owner},
		Bucket:     client.Bucket{Owner: bucketOwner},
	}, nil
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
	return a.Decide(r, on, Need{Action: r.Action, Bucket: o.Bucket, Ref: r.KeyRef(), Object: o, aclShares: true})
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
		return a.Decide(r, on, Need{Action: "s3:GetObject", Bucket: b, Ref: src, isCopySource: true})
	}
	read := Need{Action: "s3:GetObject", Bucket: o.Bucket, Ref: src, Object: o, isCopySource: true}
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
	copied := &request.Properties{Tags: o.Meta.Tags}
	if err := a.AllowNew(r, on, Need{Action: "s3:PutObject", NewProperties: copied}); err != nil {
		return err
	}
	return a.AllowNew(r, on, Need{Action: "s3:PutObjectTagging", minioAction: "s3:PutObject", NewProperties: copied})
}

// question translates a permission that r needs into a question for package authz. The bucket policy is left out, and
// must be added before the question is decided.
func (a *Control) question(r *request.Request, resource *request.Resource, need Need) *authz.Question {
	question := &authz.Question{
		Caller:        client.Caller(r.Context()),
		Principal:     r.Principal(),
		Action:        need.Action,
		MinIOAction:   need.minioAction,
		Bucket:        AccessBucket(need.Bucket),
		Key:           need.Ref.Key,
		EveryKey:      need.everyKey,
		Shares:        need.aclShares,
		ConditionKeys: a.conditionKeys(r, resource, &need),
		Budget:        r.Budget,
	}
	if object := need.Object; object != nil {
		question.Object = &authz.Object{Owner: ObjectOwner(object), Grants: grantsOf(object.ACL), New: need.isNew}
	}

	switch {
	case !need.Ref.At.IsZero():
		// The request reads the bucket as it was at an earlier time. authz has its own rules for that, which also cover
		// access to versions.
		question.Past = a.pastOf(r, need)
	case need.Ref.VersionID != "":
		// Access to a specific version is a separate action, such as s3:GetObjectVersion instead of s3:GetObject.
		question.Action = authz.WithVersion(need.Action)
	}
	addMinIOExceptions(question, r, need.Action)
	return question
}

// conditionKeys returns the values that the conditions of policies see when they decide on a permission for r.
func (a *Control) conditionKeys(r *request.Request, resource *request.Resource, need *Need) *ConditionKeys {
	keys := &ConditionKeys{
		R: r, ref: need.Ref, object: need.Object, newProperties: need.NewProperties, isSource: need.isCopySource,
	}

	// A read from the bucket's history selects a version by time. s3:VersionId must still show that version's id.
	readsHistory := !need.Ref.At.IsZero()
	if readsHistory && need.Object != nil {
		keys.ref.VersionID = request.VersionName(need.Object.VersionID)
	}

	// An empty object stands in for a missing one. With nil, conditions on the object's tags could fall back to the
	// tags in the request.
	if need.Object == nil && authz.NeedsObject(need.Action) {
		keys.object = new(client.Object)
	}

	switch r.Op {
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
		// Conditions on encryption see the settings with which the upload was created.
		keys.upload = func() (client.Upload, error) { return a.UploadOf(r, resource) }
	}
	return keys
}

// addMinIOExceptions adjusts a question for the operations that MinIO authorizes differently from AWS, so that policies
// written for MinIO keep their meaning. It sets the action that MinIO checks instead (MinIOAction), or an alternative
// that MinIO accepts as well (SecondMinIOAction). neededAction is the permission that the question is about.
func addMinIOExceptions(question *authz.Question, r *request.Request, neededAction string) {
	switch r.Op {
	case "HeadBucket":
		question.SecondMinIOAction = "s3:HeadBucket"
	case "ListObjectVersions":
		// On MinIO, the right to list objects includes their versions. That does not extend to questions about the
		// listed objects, nor to listings of the bucket's history.
		isAboutListing := neededAction == r.Action
		readsHistory := question.Past != nil
		if isAboutListing && !readsHistory {
			question.SecondMinIOAction = "s3:ListBucket"
		}
	case "GetObjectAttributes":
		// Left empty, MinIOAction would default to s3:GetObject for s3:GetObjectVersion. But in this operation MinIO
		// checks the same action as AWS.
		question.MinIOAction = question.Action
	case "ListObjectAnnotations":
		// MinIO lacks this operation, so it counts as a read of the object.
		question.MinIOAction = "s3:GetObject"
	case "PostObject":
		// MinIO refuses anonymous form uploads whatever its policies say.
		question.NotOnMinIO = question.Caller == ""
	}
}

// pastOf returns what authz must know to decide on a read from the bucket's history.
func (a *Control) pastOf(r *request.Request, need Need) *authz.Past {
	return &authz.Past{
		// The virtual folder, such as ".snapshot/monday/", is in the URL or else in the source of a copy.
		Folder:       cmp.Or(r.Folder.Prefix, r.SourceFolder.Prefix),
		BeforeCaller: func() bool { return a.mayPredateCaller(r, need) },
	}
}

// mayPredateCaller reports whether the past state of the bucket that is being read may be older than the calling user.
// If so, authz withholds rights that depend on the user's name: a new user "ann" must not read what an earlier "ann"
// kept in home/${aws:username}/.
func (a *Control) mayPredateCaller(r *request.Request, need Need) bool {
	// stateTime stays zero if the state is given as a position in om's log, or if its snapshot cannot be looked up.
	// The zero time is before every user, which is the safe answer.
	stateTime := need.Ref.At.Time
	if name := need.Ref.At.Snapshot; name != "" {
		snapshots, _ := a.store.ListSnapshots(r.Context(), need.Ref.BucketRef)
		for _, snapshot := range snapshots {
			if snapshot.Name == name {
				stateTime = snapshot.Time
				break
			}
		}
	}

	// IAM records only the second in which a user was created, so assume the end of that second.
	callerCreated := r.Caller.Created.Truncate(time.Second).Add(time.Second)
	// A bucket that is younger than the user has no older states, even if stateTime is unknown.
	return need.Bucket.Created.Before(callerCreated) && stateTime.Before(callerCreated)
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
		on.Granted = append(on.Granted, a.newRecheck(n))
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
