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

	approvedStep *client.UndoStep // undoes the change; nil if that is denied or refused
}

// UndoChanges handles POST ?ozone-undo=POINT_IN_TIME, which returns objects to their state at that time. Each request
// undoes one page of changes or, with dry-run, only previews them. A change that cannot be undone gets an error in its
// entry of the response, and does not affect the others.
func (s *Service) UndoChanges(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	options, keyFilter, err := s.readAndAuthorizeUndo(r, on)
	if err != nil {
		return err
	}
	plan, err := s.Store.PlanUndo(r.Context(), r.BucketRef(), options)
	if err != nil {
		return err
	}
	steps := keyFilter.filterSteps(plan.Steps) // the user may have picked only some of the keys

	page := undoPage{
		Next:     base64.RawURLEncoding.EncodeToString(plan.Next),
		Warnings: s.describeWarnings(r, on, plan.Warnings, options.By),
		Began:    plan.Began.String(),
		Folders:  describeFolders(plan.Folders),
	}
	// This undo covers only objects. Tell the user if the bucket itself has changed too, for example its policy.
	if page.bucketChanges, err = s.checkBucketChanges(r, options); err != nil {
		return err
	}

	if page.Changes, err = s.authorizeSteps(r, on, options.At, steps); err != nil {
		return err
	}
	if err := s.undoApprovedChanges(r, on, &page); err != nil {
		return err
	}
	return request.WriteJSON(w, page)
}

// filterSteps returns the steps of an undo plan that change one of the selected keys. It modifies the slice.
func (s *selection) filterSteps(steps []client.UndoStep) []client.UndoStep {
	return slices.DeleteFunc(steps, func(step client.UndoStep) bool {
		// Some steps change nothing in this store, and only send a deletion to the replication targets again. Those
		// steps are left to administrators.
		onlyAffectsReplicas := step.Resends
		return !s.has(step.Version.Key) || onlyAffectsReplicas
	})
}

// authorizeSteps decides which steps of an undo may be carried out. It returns an entry of the response for each step,
// which is either approved or has an error code. undoTo is the point in time to which the undo goes back.
func (s *Service) authorizeSteps(r *request.Request, on *request.Resource, undoTo client.PointInTime,
	steps []client.UndoStep) ([]change, error) {
	entries := make([]change, 0, len(steps))
	for _, step := range steps {
		entry := change{
			Key: step.Version.Key, Size: step.Version.Size,
			Change: step.Change(), Time: step.Changed, User: step.ChangedBy,
		}
		switch err := s.allowStep(r, on, undoTo, &step); {
		case errors.Is(err, s3err.AccessDenied):
			entry.Error = s3err.AccessDenied.Code
		case err != nil:
			return nil, err
		case step.Refusal != nil: // the plan already says that om would refuse the step
			entry.Error = request.Translate(r, step.Refusal).Code
		default:
			entry.approvedStep = &step
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// undoApprovedChanges carries out the approved steps of page.Changes, and records the outcome in page. In a preview
// (dry-run), it carries out none of them.
func (s *Service) undoApprovedChanges(r *request.Request, on *request.Resource, page *undoPage) error {
	var steps []client.UndoStep
	var entryOfStep []*change
	if !r.Query.Has("dry-run") {
		steps, entryOfStep = page.approvedSteps()
	}

	// Without steps, Restore does nothing, and returns the empty outcome that a preview reports.
	outcome, err := s.Store.Restore(r.Context(), r.BucketRef(), steps, r.ExpectedOwner(on))
	if err != nil {
		return err
	}
	for i, stepErr := range outcome.Errs {
		if stepErr != nil {
			entryOfStep[i].Error = request.Translate(r, stepErr).Code
		}
	}

	// Tell the client when and by whom the steps were carried out, so that it can undo this undo.
	page.Before = outcome.Before.String()
	page.After = outcome.After.String()
	page.By = outcome.By
	return nil
}

// approvedSteps returns the steps of the page that may be carried out. entries[i] is the entry of the response that
// describes steps[i].
func (p *undoPage) approvedSteps() (steps []client.UndoStep, entries []*change) {
	for i, entry := range p.Changes {
		if entry.approvedStep != nil {
			steps = append(steps, *entry.approvedStep)
			entries = append(entries, &p.Changes[i])
		}
	}
	return steps, entries
}

// readAndAuthorizeUndo parses a request for an undo. It checks that the caller may undo changes in the bucket, and may
// list the bucket as it was at the requested time. selected comes from the optional request body, which limits the undo
// to some keys.
func (s *Service) readAndAuthorizeUndo(r *request.Request,
	on *request.Resource) (options client.UndoOptions, selected selection, err error) {
	if options, err = parseUndoOptions(r); err != nil {
		return options, selected, err
	}

	undoErr := s.Access.Allow(r, on, authz.Undo, r.KeyRef())
	listErr := s.Access.Allow(r, on, "s3:ListBucket", client.KeyRef{BucketRef: r.BucketRef(), At: options.At})
	if err := cmp.Or(undoErr, listErr); err != nil {
		return options, selected, err
	}

	// The objects may come from a deleted bucket with the same name. The caller then needs the permissions there too.
	if r.Query.Has("deleted") {
		deleted, err := s.findDeleted(r, r.Query.Get("deleted"))
		if err != nil {
			return options, selected, err
		}
		if err := s.allowHistoryOfDeleted(r, on, deleted); err != nil {
			return options, selected, err
		}
		options.DeletedID = deleted.ID
	}
	options.ExpectedOwner = r.ExpectedOwner(on)

	if r.ContentLength != 0 {
		err = request.ReadJSON(r, &selected)
	}
	return options, selected, err
}

// parseUndoOptions reads the options of an undo from the query parameters of r.
func parseUndoOptions(r *request.Request) (client.UndoOptions, error) {
	undoTo := client.ParsePointInTime(r.Query.Get("ozone-undo"))
	// An undo proceeds in pages. The first page has an empty token, which decodes without an error.
	pageToken, err := base64.RawURLEncoding.DecodeString(r.Query.Get("after"))
	if err != nil || undoTo.IsZero() {
		return client.UndoOptions{}, s3err.InvalidRequest.With(
			"An undo needs a time or a snapshot, and the token of its previous page.")
	}
	return client.UndoOptions{
		At:        undoTo,
		After:     pageToken,
		Until:     client.ParsePointInTime(r.Query.Get("until")),
		Prefix:    r.Query.Get("prefix"),
		By:        r.Query.Get("by"),
		DeletedBy: r.Query.Get("deleted-by"),
		Exact:     r.Query.Has("exact"),
		// An undo skips the lock files and temporary files of applications, unless the caller asks for all objects.
		LockFiles: r.Query.Has("all"),
		// If the history has lost some versions, restore the rest instead of failing.
		AcceptIncomplete: true,
	}, nil
}

// allowStep authorizes one step of an undo. The caller needs the permissions to do the same by hand: either to delete
// the object, or to copy an earlier version of it. undoTo is the point in time to which the undo goes back.
func (s *Service) allowStep(r *request.Request, on *request.Resource, undoTo client.PointInTime,
	step *client.UndoStep) error {
	if !s.Access.Secure {
		return nil
	}
	if r.Context().Err() != nil { // evaluating policies can take long, so stop once the client has gone
		return ozerr.Ended(r.Context(), "undo")
	}
	bucket, err := s.Access.BucketOf(r, on)
	if err != nil {
		return err
	}
	version := step.Version
	version.Bucket = bucket

	// Policies must see the key and the properties of this version, and not the headers of the undo request.
	keyExists := step.Replaces
	standIn := standInRequest(r, &version, keyExists)

	switch {
	case step.Deletes && step.Noncurrent: // deletes a single version
		target := standIn.KeyRef()
		target.VersionID = cmp.Or(version.VersionID, "null")
		return s.Access.Allow(standIn, on, "s3:DeleteObject", target)
	case step.Deletes, version.DeleteMarker: // deletes the key, directly or by bringing back a delete marker
		return s.Access.Allow(standIn, on, "s3:DeleteObject", standIn.KeyRef())
	default:
		return s.allowCopyFromPast(standIn, on, undoTo, version)
	}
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

// standInRequest returns the PUT with which the caller of r would write o. The conditions of policies then see the
// object that an undo brings back, and not headers that the caller has chosen.
func standInRequest(r *request.Request, o *client.Object, replaces bool) *request.Request {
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

// setACLHeaders expresses an object's ACL as the headers of a PUT, so that the conditions of policies can test it.
// X-Amz-Acl has only one value, so it names the widest canned ACL that applies. If that leaves out a grant, a PUT by
// hand would have to list all grants in X-Amz-Grant-*, so those headers are set too.
func setACLHeaders(h http.Header, o *client.Object) {
	// The owner's own access needs no header.
	isForOwner := func(g client.Grant) bool { return g.ID == identity.CanonicalID(access.ObjectOwner(o)) }
	grants := slices.DeleteFunc(slices.Clone(o.ACL.Grants), isForOwner)

	canned, covered := widestCannedACL(grants, identity.CanonicalID(o.Bucket.Owner))
	if canned != "" {
		h.Set("X-Amz-Acl", canned)
	}
	isLeftOut := func(g client.Grant) bool { return !slices.Contains(covered, g) }
	if !slices.ContainsFunc(grants, isLeftOut) {
		return
	}
	for _, g := range grants {
		header := "X-Amz-Grant-" + strings.ReplaceAll(g.Permission, "_", "-")
		if g.URI != "" {
			h.Add(header, "uri="+g.URI)
		} else {
			h.Add(header, "id="+g.ID)
		}
	}
}

// widestCannedACL returns the most permissive canned ACL that corresponds to one of the grants, and all grants that it
// stands for. name is "" if there is none.
func widestCannedACL(grants []client.Grant, bucketOwnerID string) (name string, covered []client.Grant) {
	publicWrite := client.Grant{URI: identity.AllUsers, Permission: authz.Write}
	publicRead := client.Grant{URI: identity.AllUsers, Permission: authz.Read}
	authenticatedRead := client.Grant{URI: identity.AuthenticatedUsers, Permission: authz.Read}
	bucketOwnerControl := client.Grant{ID: bucketOwnerID, Permission: authz.FullControl}
	bucketOwnerRead := client.Grant{ID: bucketOwnerID, Permission: authz.Read}
	switch {
	case slices.Contains(grants, publicWrite):
		return "public-read-write", []client.Grant{publicRead, publicWrite}
	case slices.Contains(grants, publicRead):
		return "public-read", []client.Grant{publicRead}
	case slices.Contains(grants, authenticatedRead):
		return "authenticated-read", []client.Grant{authenticatedRead}
	case slices.Contains(grants, bucketOwnerControl):
		return "bucket-owner-full-control", []client.Grant{bucketOwnerControl}
	case slices.Contains(grants, bucketOwnerRead):
		return "bucket-owner-read", []client.Grant{bucketOwnerRead}
	}
	return "", nil
}
