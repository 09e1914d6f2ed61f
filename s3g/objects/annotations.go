package objects

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// ListObjectAnnotations handles GET ?annotation. No object has annotations, so the list is empty. AWS's clients ask
// for it before they copy a large object with all its properties.
func (s *Service) ListObjectAnnotations(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	o, err := s.Access.Lookup(r, on)
	if err != nil {
		return err
	}
	if o.Bucket.Versioning != "" {
		w.Header().Set("X-Amz-Object-Version-Id", request.VersionName(o.VersionID))
	}
	return request.WriteXML(w, &s3xml.ListObjectAnnotationsOutput{
		Bucket:           r.Bucket,
		Key:              r.Folder.Prefix + r.Key, // as the client has named it, also below .snapshot/
		AnnotationPrefix: request.Text(r.Query.Get("annotation-prefix")),
	})
}
