package imported

import (
	"maps"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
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

// changeImported changes the tags and the lock of the version src. Its content, metadata and date
// remain unchanged.
func (s Handlers) changeImported(w http.ResponseWriter, r *request.Request, on *request.Resource,
	src client.KeyRef) error {
	requested, err := s.CopyOptions(r, on)
	if err != nil {
		return err
	}
	if err := s.Access.AllowNew(r, on, access.Need{Action: "s3:ReplicateTags"}); err != nil {
		return err
	}
	r.Request = r.WithContext(client.AsReplica(r.Context(), isReplication(r.Header)))
	current, err := s.Store.GetObject(r.Context(), src, r.ExpectedOwner(on))
	if err != nil {
		return s.TranslateCopyError(src, r, err)
	}
	allowChange := func(action string, to request.Properties) error {
		return s.Access.Decide(r, on,
			access.Need{Action: action, Bucket: current.Bucket, Ref: src, Object: &current, NewProperties: &to})
	}
	if !maps.Equal(current.Meta.Tags, requested.Meta.Tags) {
		if err := allowChange("s3:PutObjectTagging", request.Properties{Tags: requested.Meta.Tags}); err != nil {
			return err
		}
		if _, err := s.Store.SetObjectTags(r.Context(), src, requested.Meta.Tags, r.ExpectedOwner(on)); err != nil {
			return s.Access.ChangeError(r, on, err)
		}
	}
	var locks []client.LockChange
	if wanted := requested.Retention; wanted != nil {
		if current.Retention == nil || *current.Retention != *wanted {
			bypass := s.Access.MayBypass(r, on, src)
			locks = append(locks, client.LockChange{Retention: wanted, BypassGovernance: bypass})
		}
	}
	if r.Header.Get(request.LegalHoldHeader) != "" && requested.LegalHold != current.LegalHold {
		locks = append(locks, client.LockChange{LegalHold: requested.LegalHold})
	}
	for _, lock := range locks {
		action := "s3:PutObjectLegalHold"
		if lock.Retention != nil {
			action = "s3:PutObjectRetention"
		}
		if err := allowChange(action, request.Properties{Lock: &lock}); err != nil {
			return err
		}
		if _, err := s.Store.SetObjectLock(r.Context(), src, lock, r.ExpectedOwner(on)); err != nil {
			return s.Access.ChangeError(r, on, err)
		}
	}
	request.SetVersionHeader(w.Header(), &current)
	result := &s3xml.CopyObjectResult{LastModified: current.Modified, ETag: request.Quote(current.ETag)}
	return request.WriteXML(w, result)
}
