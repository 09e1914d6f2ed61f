package imported

import (
	"maps"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// WithPropertyImport wraps the handler of CopyObject, so that another store can update a version that it sent earlier.
//
// When the tags or the lock of a version change there, the other store sends a CopyObject request that is marked as an
// import, and whose source and target are the same version. Such a request copies nothing, and changes the version in
// place. All other requests go to copyObject.
func (s Handlers) WithPropertyImport(copyObject request.Handler) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		source, err := request.CopySource(r.Header)
		if err != nil || !IsImport(r.Header) {
			return copyObject(w, r, on) // which also reports an invalid source
		}
		target := r.KeyRef()
		sameKey := source.BucketRef == target.BucketRef && source.Key == target.Key
		sameVersion := target.VersionID == "" || target.VersionID == source.VersionID
		if !sameKey || !sameVersion {
			return copyObject(w, r, on)
		}
		r.Imports = true
		return s.changeImported(w, r, on, source)
	}
}

// changeImported updates the tags and the locks of an imported version, at the request of the store that has the
// original. The version's content, metadata and date stay as they are.
func (s Handlers) changeImported(w http.ResponseWriter, r *request.Request, on *request.Resource,
	ref client.KeyRef) error {
	// The request has the form of a CopyObject from the version onto itself, with the new values in its headers.
	requested, err := s.CopyOptions(r, on)
	if err != nil {
		return err
	}

	// So far, the request has been authorized only as an ordinary CopyObject. Changing a version in place on behalf
	// of another store takes an additional permission.
	if err := s.Access.AllowNew(r, on, access.Need{Action: "s3:ReplicateTags"}); err != nil {
		return err
	}
	markAsReplica(r)

	current, err := s.Store.GetObject(r.Context(), ref, r.ExpectedOwner(on))
	if err != nil {
		return s.TranslateCopyError(ref, r, err)
	}
	client.DependOn(r.Context(), ref, &current, client.OnContent|client.OnTags)
	for _, condition := range []client.Condition{requested.Condition, requested.SourceCondition} {
		if failed := request.FailedCondition(condition, &current); failed != "" {
			return s3err.PreconditionFailed.WithField("Condition", failed)
		}
	}
	if !maps.Equal(current.Meta.Tags, requested.Meta.Tags) {
		if err := s.replaceTags(r, on, ref, &current, requested.Meta.Tags); err != nil {
			return err
		}
	}
	for _, change := range s.lockChanges(r, on, ref, &current, requested.Protection) {
		if err := s.changeLock(r, on, ref, &current, change); err != nil {
			return err
		}
	}

	request.SetVersionHeader(w.Header(), &current)
	result := &s3xml.CopyObjectResult{LastModified: current.Modified, ETag: request.Quote(current.ETag)}
	return request.WriteXML(w, result)
}

// replaceTags sets the tags of the version at ref, if the caller may do so. current is that version before the change.
func (s Handlers) replaceTags(r *request.Request, on *request.Resource, ref client.KeyRef, current *client.Object,
	tags map[string]string) error {
	need := access.Need{
		Action: "s3:PutObjectTagging", Bucket: current.Bucket, Ref: ref, Object: current,
		NewProperties: &request.Properties{Tags: tags},
	}
	if err := s.Access.Decide(r, on, need); err != nil {
		return err
	}
	if _, err := s.Store.SetObjectTags(r.Context(), ref, tags, r.ExpectedOwner(on)); err != nil {
		return s.Access.ChangeError(r, on, err)
	}
	return nil
}

// lockChanges returns the changes that give the version current the requested retention and legal hold. A lock that the
// request does not mention is left alone.
func (s Handlers) lockChanges(r *request.Request, on *request.Resource, ref client.KeyRef, current *client.Object,
	requested client.Protection) []client.LockChange {
	var changes []client.LockChange
	if wanted := requested.Retention; wanted != nil {
		if current.Retention == nil || *current.Retention != *wanted {
			bypass := s.Access.MayBypass(r, on, ref) // needed to shorten a retention in governance mode
			changes = append(changes, client.LockChange{Retention: wanted, BypassGovernance: bypass})
		}
	}

	mentionsLegalHold := r.Header.Get(request.LegalHoldHeader) != ""
	if mentionsLegalHold && requested.LegalHold != current.LegalHold {
		changes = append(changes, client.LockChange{LegalHold: requested.LegalHold})
	}
	return changes
}

// changeLock sets either the retention or the legal hold of the version at ref, if the caller may do so. current is
// that version before the change.
func (s Handlers) changeLock(r *request.Request, on *request.Resource, ref client.KeyRef, current *client.Object,
	change client.LockChange) error {
	action := "s3:PutObjectLegalHold"
	if change.Retention != nil {
		action = "s3:PutObjectRetention"
	}
	need := access.Need{
		Action: action, Bucket: current.Bucket, Ref: ref, Object: current,
		NewProperties: &request.Properties{Lock: &change},
	}
	if err := s.Access.Decide(r, on, need); err != nil {
		return err
	}
	if _, err := s.Store.SetObjectLock(r.Context(), ref, change, r.ExpectedOwner(on)); err != nil {
		return s.Access.ChangeError(r, on, err)
	}
	return nil
}
