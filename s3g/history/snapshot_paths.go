// Package history gives S3 clients and the web console the past of buckets: the folders below .snapshot/
// (snapshot_paths.go, store.go), undo (undo.go), snapshots (snapshots.go) and deleted buckets (deleted_buckets.go).
package history

import (
	"context"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Service handles these requests.
type Service struct {
	Store  storage.Store
	Access *access.Control
	// DefaultOwnership is the object ownership of new buckets.
	DefaultOwnership string
}

// Locate translates a read below .snapshot/ into a read of the past. For example, .snapshot/monday/a.txt becomes the
// key a.txt, and r.Folder names the snapshot monday. The sources of copies and the prefixes of listings are recognised
// too. Locate runs before the authorization, so that policies and logs see the real key and the point in time.
// Websites and archives are not translated, so they never show the past.
func (s *Service) Locate(r *request.Request) (err error) {
	switch {
	case r.Target.Copy:
		src, parseErr := request.CopySource(r.Header)
		if parseErr == nil { // otherwise the handler reports it
			r.SourceFolder, err = snapshotpath.Of(r.Context(), s.Store, src.BucketRef, src.Key)
		}
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		return nil // Store refuses writes to the past
	case r.Target.Level == request.Object && r.Op != "ListParts":
		r.Folder, err = snapshotpath.Of(r.Context(), s.Store, r.BucketRef(), r.Key)
		// A path such as .snapshot/monday/ names no object in the snapshot, so it stays an ordinary key.
		if r.Key == r.Folder.Prefix {
			r.Folder = snapshotpath.Folder{}
		}
		r.Key = r.Key[len(r.Folder.Prefix):] // .snapshot/monday/a.txt becomes a.txt
	case r.Op == "ListObjects", r.Op == "ListObjectsV2":
		err = s.locateListing(r)
	}
	return err
}

// locateListing decides how Store answers the listing of r: with the index of snapshots, with the keys at one point in
// time, or as an ordinary listing. It sets r.Folder for the authorization, and passes the lister on in the context.
func (s *Service) locateListing(r *request.Request) error {
	prefix := r.Query.Get("prefix")
	// The index is the listing of .snapshot/ itself. Clients send start-after in version 2 of a listing, and marker in
	// version 1, so the concatenation is whichever is present.
	isIndex, err := snapshotpath.IsIndex(r.Context(), s.Store, r.BucketRef(), client.ListOptions{
		Prefix: prefix, Delimiter: r.Query.Get("delimiter"), After: r.Query.Get("start-after") + r.Query.Get("marker"),
	})
	if err != nil {
		return err
	}
	if isIndex {
		// The index needs the permissions for the past of the whole bucket.
		r.Folder = snapshotpath.Folder{Prefix: prefix, At: client.PointInTime{Time: r.Start}}
		if r.Query.Get("delimiter") == "" { // the listing shows the keys of snapshots of any age
			r.Folder.At = client.PointInTime{Index: 1} // the earliest that there can be
		}
		useLister(r, snapshotpath.Index)
		return nil
	}
	r.Folder, err = snapshotpath.Of(r.Context(), s.Store, r.BucketRef(), prefix)
	if err != nil {
		return err
	}
	if r.Folder.At.IsZero() { // an ordinary prefix
		return nil
	}
	useLister(r, r.Folder.List)
	return nil
}

// useLister makes Store answer the listing of r with list.
func useLister(r *request.Request, list lister) {
	r.Request = r.WithContext(context.WithValue(r.Context(), listerKey{}, list))
}
