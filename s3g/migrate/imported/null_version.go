package imported

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// checkKeepsNullVersion evaluates the condition api.KeepNullHeader. What it reads becomes premises of the write, so the
// check is repeated if the owner suspends versioning during the upload.
func (s Handlers) checkKeepsNullVersion(r *request.Request, on *request.Resource) error {
	if r.Header.Get(api.KeepNullHeader) != "true" {
		return nil
	}
	bucket, err := s.Access.BucketOf(r, on)
	if err != nil || bucket.Versioning == "Enabled" {
		return err
	}
	null := client.KeyRef{BucketRef: r.BucketRef(), Key: r.Key, VersionID: "null"}
	_, err = s.Store.GetObject(r.Context(), null, r.ExpectedOwner(on))
	switch {
	case storage.Absent(err):
		client.DependOn(r.Context(), null, nil, client.OnExistence)
		return nil
	case err != nil:
		return err
	}
	return s3err.PreconditionFailed.WithField("Condition", api.KeepNullHeader)
}
