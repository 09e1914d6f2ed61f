package buckets

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetBucketVersioning handles GET ?versioning. The Status element is absent if the bucket has
// never been versioned.
func (s *Service) GetBucketVersioning(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	doc := new(s3xml.VersioningConfiguration)
	if b.Versioning != "" {
		doc.Status = &b.Versioning
	}
	return request.WriteXML(w, doc)
}

// PutBucketVersioning handles PUT ?versioning.
func (s *Service) PutBucketVersioning(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	status, err := readVersioning(r)
	if err != nil {
		return err
	}
	err = s.changeBucket(w, r, on, client.BucketChange{Versioning: status})
	if errors.Is(err, ozerr.InvalidBucketState) {
		return s3err.InvalidBucketState.With(
			"An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.").
			Wrap(err)
	}
	return err
}

// readVersioning reads the status, Enabled or Suspended. Multi-factor authentication is not
// supported, so MFA delete is refused as on AWS without a device.
func readVersioning(r *request.Request) (string, error) {
	doc := new(s3xml.VersioningConfiguration)
	if err := request.ReadXML(r, doc); err != nil {
		return "", err
	}
	if mfa := cmp.Or(doc.MFADelete, doc.MinIOMFA); mfa != nil {
		switch *mfa {
		case "Disabled": // as it always is
		case "Enabled":
			return "", s3err.AccessDenied.With("Mfa Authentication must be used for this request")
		default:
			return "", s3err.MalformedXML
		}
	}
	switch {
	case doc.Status == nil:
		return "", s3err.IllegalVersioningConfiguration
	case *doc.Status != "Enabled" && *doc.Status != "Suspended":
		return "", s3err.MalformedXML
	}
	return *doc.Status, nil
}
