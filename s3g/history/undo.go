package history

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// changeSet is an entry of the response to ListChangeSets. The last three fields are the parameters of its undo.
type changeSet struct {
	Description   string
	Began         time.Time
	IsPart        bool
	At, Until, By string
}

// ListChangeSets handles GET ?ozone-accidents: who has deleted or overwritten what below the prefix, the latest first.
func (s *Service) ListChangeSets(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	// Change sets can be of any age, so the caller must be allowed to list the earliest point in time.
	oldest := client.KeyRef{BucketRef: r.BucketRef(), At: client.PointInTime{Index: 1}}
	if err := s.Access.Allow(r, on, "s3:ListBucket", oldest); err != nil {
		return err
	}
	o := client.UndoOptions{Prefix: r.Query.Get("prefix"), ExpectedOwner: r.ExpectedOwner(on)}
	found, err := s.Store.ListChangeSets(r.Context(), r.BucketRef(), o)
	if err != nil {
		return err
	}
	list := []changeSet{}
	for _, set := range found {
		list = append(list, changeSet{
			Description: set.Description, Began: set.Began, IsPart: set.IsPart,
			At: set.At.String(), Until: set.Until.String(), By: set.By,
		})
	}
	return request.WriteJSON(w, list)
}

// selection is the optional document of UndoChanges.
type selection struct {
	Only []string // the keys to undo; nil: all
	Skip []string
}

func (s *selection) has(key string) bool {
	included := s.Only == nil || slices.Contains(s.Only, key)
	return included && !slices.Contains(s.Skip, key)
}

// undoPage is the response to UndoChanges.
type undoPage struct {
	Changes           []change
	Next              string // the parameter "after" of the next page; "" on the last one
	Before, After, By string // an exact undo of this user's changes between these points in time reverts this page
	Began             string // of a preview: the parameter "until" that limits the undo to the changes shown
	Warnings          []warning
	Folders           []folder // on the last page
	bucketChanges
}

// change is a change of a key that is undone.
type change struct {
	Key    string
	Size   int64
	Change string // see client.UndoStep.Change
	Time   time.Time
	User   string
	Error  string `json:",omitempty"` // the code of the reason why it is not undone
}

// UndoChanges handles POST ?ozone-undo=POINT_IN_TIME: one page of an undo, or with dry-run, of its preview. The caller
// needs authz.Undo, and the permission to list the prefix at that time. Each object also needs the permissions of a
// copy from the past. An object that fails gets an error in its entry, and the others are restored.
func (s *Service) UndoChanges(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	o, selected, err := s.readUndo(r, on)
	if err != nil {
		return err
	}
	plan, err := s.Store.PlanUndo(r.Context(), r.BucketRef(), o)
	if err != nil {
		return err
	}
	plan.Steps = slices.DeleteFunc(plan.Steps, func(s client.UndoStep) bool {
		// A step with Resends only repeats a deletion at the targets of replication, which is for administrators.
		return !selected.has(s.Version.Key) || s.Resends
	})
	page := undoPage{
		Changes: make([]change, len(plan.Steps)), Next: base64.RawURLEncoding.EncodeToString(plan.Next),
		Warnings: s.describeWarnings(r, on, plan.Warnings, o.By), Began: plan.Began.String(),
		Folders: describeFolders(plan.Folders),
	}
	if page.bucketChanges, err = s.findBucketChanges(r, o); err != nil {
		return err
	}
	var allowed []client.UndoStep
	var results []*change // for each allowed step, its entry in the page
	for i, step := range plan.Steps {
		c := &page.Changes[i]
		*c = change{
			Key: step.Version.Key, Size: step.Version.Size,
			Change: step.Change(), Time: step.Changed, User: step.ChangedBy,
		}
		switch err := s.allowStep(r, on, o.At, &step); {
		case errors.Is(err, s3err.AccessDenied):
			c.Error = s3err.AccessDenied.Code
		case err != nil:
			return err
		case step.Refusal != nil:
			c.Error = request.Translate(r, step.Refusal).Code
		case !r.Query.Has("dry-run"):
			allowed = append(allowed, step)
			results = append(results, c)
		}
	}
	// In a preview, allowed is empty.
	done, err := s.Store.Restore(r.Context(), r.BucketRef(), allowed, r.ExpectedOwner(on))
	if err != nil {
		return err
	}
	for i, err := range done.Errs {
		if err != nil {
			results[i].Error = request.Translate(r, err).Code
		}
	}
	// With these three values, the client can undo this undo.
	page.Before = done.Before.String()
	page.After = done.After.String()
	page.By = done.By
	return request.WriteJSON(w, page)
}

// readUndo reads the parameters and the document of UndoChanges, and decides whether the caller may see that past. sel
// is the optional document, which limits the undo to some keys.
func (s *Service) readUndo(r *request.Request, on *request.Resource) (o client.UndoOptions, sel selection, err error) {
	q := r.Query
	o = client.UndoOptions{
		At: client.ParsePointInTime(q.Get("ozone-undo")), Until: client.ParsePointInTime(q.Get("until")),
		Prefix: q.Get("prefix"), By: q.Get("by"), DeletedBy: q.Get("deleted-by"),
		Exact: q.Has("exact"), LockFiles: q.Has("all"), AcceptIncomplete: true,
	}
	o.After, err = base64.RawURLEncoding.DecodeString(q.Get("after"))
	if err != nil || o.At.IsZero() {
		return o, sel, s3err.InvalidRequest.With(
			"An undo needs a time or a snapshot, and the token of its previous page.")
	}
	undoErr := s.Access.Allow(r, on, authz.Undo, r.KeyRef())
	listErr := s.Access.Allow(r, on, "s3:ListBucket", client.KeyRef{BucketRef: r.BucketRef(), At: o.At})
	if err := cmp.Or(undoErr, listErr); err != nil {
		return o, sel, err
	}
	if q.Has("deleted") { // the objects come from a deleted bucket with the same name
		deleted, err := s.findDeleted(r, q.Get("deleted"))
		if err != nil {
			return o, sel, err
		}
		if err := s.allowDeleted(r, on, deleted); err != nil {
			return o, sel, err
		}
		o.DeletedID = deleted.ID
	}
	o.ExpectedOwner = r.ExpectedOwner(on)
	if r.ContentLength != 0 {
		err = request.ReadJSON(r, &sel)
	}
	return o, sel, err
}

// allowStep authorizes one step of an undo. The caller needs the permissions to do the same by hand: to delete the
// object, or to copy its version from the point in time at.
func (s *Service) allowStep(r *request.Request, on *request.Resource, at client.PointInTime,
	step *client.UndoStep) error {
	if !s.Access.Secure {
		return nil
	}
	if err := r.Context().Err(); err != nil { // the client has gone, and decisions may take long
		return ozerr.Ended(r.Context(), "undo")
	}
	b, err := s.Access.BucketOf(r, on)
	if err != nil {
		return err
	}
	o := step.Version
	o.Bucket = b
	// Policies are evaluated for the PUT that would write this version.
	put := equivalentPut(r, &o, step.Replaces)
	if o.DeleteMarker || step.Deletes { // such a step is authorized as a DELETE
		ref := put.KeyRef()
		if step.Deletes && step.Noncurrent { // only one version is deleted, and not the key
			ref.VersionID = cmp.Or(o.VersionID, "null")
		}
		return s.Access.Allow(put, on, "s3:DeleteObject", ref)
	}
	return s.allowCopyFromPast(put, on, at, o)
}

// allowCopyFromPast decides whether the caller may read the version o at a point in time, and write it again with its
// tags, ACL and lock. put is the request that would write it. The result is the first denial.
func (s *Service) allowCopyFromPast(put *request.Request, on *request.Resource, at client.PointInTime,
	o client.Object) error {
	b := o.Bucket
	if b.ObjectOwnership == authz.BucketOwnerEnforced { // the ACL has no effect
		o.ACL = nil
	}
	if o.Retention != nil && o.Retention.Until.Before(put.Start) { // an expired retention needs no permission
		o.Retention = nil
	}
	read := access.Need{Action: "s3:GetObject", Bucket: b, Ref: put.KeyRef(), Object: &o}
	read.Ref.At = at
	return cmp.Or(
		s.Access.Decide(put, on, read),
		s.Access.Decide(put, on, access.Need{Action: "s3:PutObject", Bucket: b, Ref: put.KeyRef()}),
		s.Access.AllowProperties(put, on, o.Meta.Tags,
			&client.Protection{ACL: o.ACL, Retention: o.Retention, LegalHold: o.LegalHold}),
		access.CheckPublicACL(b, o.ACL))
}

// equivalentPut returns the PUT with which the caller of r would write o. The conditions of policies then see the
// object that an undo brings back, and not headers that the caller has chosen.
func equivalentPut(r *request.Request, o *client.Object, replaces bool) *request.Request {
	h := http.Header{"User-Agent": r.Header["User-Agent"], "Referer": r.Header["Referer"]}
	if !replaces { // this satisfies policies that forbid overwriting
		h.Set("If-None-Match", "*")
	}
	tags := url.Values{}
	for name, value := range o.Meta.Tags {
		tags.Set(name, value)
	}
	h.Set("X-Amz-Tagging", tags.Encode())
	h.Set("X-Amz-Storage-Class", o.Meta.StorageClass)
	request.SetEncryptionHeaders(h, o.Encryption)
	if o.Retention != nil {
		h.Set(request.LockModeHeader, o.Retention.Mode)
		h.Set(request.LockUntilHeader, o.Retention.Until.UTC().Format(request.LockTime))
	}
	h.Set(request.LegalHoldHeader, request.LegalHold(o))
	if o.ACL != nil {
		setACLHeaders(h, o)
	}
	put := *r
	put.Request = r.WithContext(r.Context()) // a copy, so that r keeps its headers
	put.Header = h
	put.Op = "PutObject"
	put.Key = o.Key
	put.Query = nil
	return &put
}

// setACLHeaders sets the headers for what the ACL of o grants to others than its owner: the canned ACL if there is
// one for a grant, or else the grant itself.
func setACLHeaders(h http.Header, o *client.Object) {
	canned := map[client.Grant]string{
		{URI: identity.AllUsers, Permission: authz.Read}:                          "public-read",
		{URI: identity.AllUsers, Permission: authz.Write}:                         "public-read-write",
		{URI: identity.AuthenticatedUsers, Permission: authz.Read}:                "authenticated-read",
		{ID: identity.CanonicalID(o.Bucket.Owner), Permission: authz.Read}:        "bucket-owner-read",
		{ID: identity.CanonicalID(o.Bucket.Owner), Permission: authz.FullControl}: "bucket-owner-full-control",
	}
	for _, g := range o.ACL.Grants {
		header := "X-Amz-Grant-" + strings.ReplaceAll(g.Permission, "_", "-")
		switch {
		case g.ID == identity.CanonicalID(access.ObjectOwner(o)):
			continue
		case canned[g] != "":
			h.Set("X-Amz-Acl", canned[g])
		case g.URI != "":
			h.Add(header, "uri="+g.URI)
		default:
			h.Add(header, "id="+g.ID)
		}
	}
}
