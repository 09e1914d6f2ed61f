// Package imported lets the gateway receive versions from another store, which keep their ids, dates and ETags.
// MinIO's replication and "ozone s3 import" send them, with the headers of package api.
package imported

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/objects"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Handlers adds imports to the operations on objects.
type Handlers struct{ *objects.Service }

// IsImport reports whether a request copies a version, or a change of it, from another store.
func IsImport(h http.Header) bool { return h.Get(api.ReplicationHeader) == "true" }

// isReplication reports whether an import comes from the bucket replication of a MinIO or a Mini Ozone, rather than
// from the command "ozone s3 import".
func isReplication(h http.Header) bool {
	// When MinIO completes a multipart upload, only its user agent tells.
	isMinIO := strings.Contains(h.Get("User-Agent"), "minio-replication-target")
	return isMinIO || h.Get("X-Amz-Replication-Status") == "REPLICA" || h.Get(api.ReplicaHeader) != ""
}

// markAsReplica notes in the context of r that its changes are copied from another store. om passes on those of an
// import, but not those of replication.
func markAsReplica(r *request.Request) {
	r.Request = r.WithContext(client.AsReplica(r.Context(), isReplication(r.Header)))
}

// original holds the properties of the original version that an imported version keeps.
type original struct {
	modified       time.Time
	etag           string
	version        string // "": the imported version gets an id of its own
	marker         bool   // it is a delete marker
	mustNotReplace bool   // it must not replace an existing version with its id
}

// originalKey is the key of the original in the context of requests that import a version.
type originalKey struct{}

// WithImport wraps the handler of a write, so that a version that is imported from another store keeps the id, the
// date and the ETag of its original. The wrapper passes these overrides to Store through the request's context.
// importAction is the additional permission that an import needs, such as s3:ReplicateObject.
func (s Handlers) WithImport(importAction string, next request.Handler) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) (err error) {
		if err := s.checkKeepsNullVersion(r, on); err != nil {
			return err
		}
		overrides := new(original) // the original's id, date and ETag; empty for an ordinary request
		if IsImport(r.Header) {
			if overrides, err = s.beginImport(r, on, importAction); err != nil {
				return err
			}
		}

		// An imported version replaces any version with the same id, which not every caller may do. An ordinary request
		// has no id of its own, but may complete a multipart upload that an import has begun. mayReplaceVersion then
		// takes the id from the upload.
		mayReplace, err := s.mayReplaceVersion(r, on, overrides.version)
		if err != nil {
			return err
		}
		overrides.mustNotReplace = !mayReplace

		if hasOverrides := *overrides != (original{}); hasOverrides {
			r.Request = r.WithContext(context.WithValue(r.Context(), originalKey{}, overrides))
		}
		return next(w, r, on)
	}
}

// beginImport authorizes a request that imports a version from another store, and marks the request as an import. It
// returns the properties of the original version.
func (s Handlers) beginImport(r *request.Request, on *request.Resource, importAction string) (*original, error) {
	// An import needs a permission of its own because it chooses the version's date. A date in the past can make
	// lifecycle rules delete the object, or end its default retention.
	if err := s.allowImport(r, on, importAction); err != nil {
		return nil, err
	}
	from, err := readOriginal(r)
	if err != nil {
		return nil, err
	}
	r.Imports = true
	markAsReplica(r)
	return from, nil
}

// mayReplaceVersion reports whether a write under the given version id may replace an existing version with that id.
// Replacing a version destroys it, so the caller needs the right to delete it.
func (s Handlers) mayReplaceVersion(r *request.Request, on *request.Resource, versionID string) (bool, error) {
	if !s.Access.Secure {
		return true, nil
	}
	if r.Op == "CompleteMultipartUpload" {
		upload, err := s.Access.UploadOf(r, on)
		if errors.Is(err, ozerr.NoSuchUpload) {
			return true, nil // the request cannot write anything, and its handler deals with the missing upload
		}
		if err != nil {
			return false, err
		}
		versionID = upload.VersionID // an upload keeps the id that it began with, whatever this request says
	}
	if versionID == "" {
		return true, nil // an ordinary write, for which the store chooses the id
	}

	ref := r.CurrentRef()
	ref.VersionID = versionID
	// The request goes on even after a denial, so Unrecorded keeps this decision out of the audit log.
	denial := s.Access.Allow(r.Unrecorded(), on, "s3:DeleteObject", ref)
	return denial == nil, nil
}

// maxClockSkew is how far the date of a copy may be ahead, as for signatures. Until that date, the copy hides the
// copies that follow it.
const maxClockSkew = 15 * time.Minute

// IsPlausibleDate reports whether an imported version may have this date.
func IsPlausibleDate(t time.Time) bool {
	return t.After(time.Unix(0, 0)) && !t.After(time.Now().Add(maxClockSkew))
}

// readOriginal reads the headers of an import.
func readOriginal(r *request.Request) (*original, error) {
	o := &original{
		etag: request.Text(request.Unquote(r.Header.Get(api.SourceETagHeader))), version: r.Query.Get("versionId"),
		marker: r.Header.Get(api.SourceMarkerHeader) == "true",
	}
	date := r.Header.Get(api.SourceDateHeader)
	if date == "" {
		return o, nil
	}
	var err error
	o.modified, err = time.Parse(time.RFC3339Nano, date)
	if err != nil || !IsPlausibleDate(o.modified) {
		return o, s3err.Argument("x-minio-source-mtime", request.Text(date),
			"The date must be in the past and in the format of RFC 3339.")
	}
	return o, nil
}

// allowImport decides whether the caller may import a version or a deletion. Besides action, the caller needs the
// rights for its side effects.
func (s Handlers) allowImport(r *request.Request, on *request.Resource, action string) error {
	if !s.Access.Secure {
		return nil
	}
	if err := s.Access.AllowNew(r, on, access.Need{Action: action}); err != nil {
		return err
	}
	b, err := s.Access.BucketOf(r, on)
	if err != nil {
		return err
	}
	hasDefaultRetention := b.ObjectLock != nil && b.ObjectLock.Mode != ""
	switch {
	case action == "s3:ReplicateDelete" && r.Header.Get(api.SourceMarkerHeader) == "true":
		// An imported delete marker hides the current version, like an ordinary deletion.
		return s.Access.Decide(r, on, access.Need{Action: "s3:DeleteObject", Bucket: b, Ref: r.CurrentRef()})
	case action == "s3:ReplicateObject" && hasDefaultRetention:
		// The default retention counts from the object's date, so a date in the past can end it.
		return s.Access.AllowNew(r, on, access.Need{Action: "s3:PutObjectRetention"})
	}
	return nil
}
