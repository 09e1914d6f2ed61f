package buckets

import (
	"errors"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// changeBucket changes the addressed bucket and sends an empty response.
func (s *Service) changeBucket(w http.ResponseWriter, r *request.Request, on *request.Resource,
	change client.BucketChange) error {
	if _, err := s.store.SetBucket(r.Context(), r.BucketRef(), change, r.ExpectedOwner(on)); err != nil {
		return err
	}
	if expectsNoContent(r) {
		return request.WriteNoContent(w)
	}
	return request.WriteEmpty(w)
}

// expectsNoContent reports whether the client expects 204, rather than 200, after a change of a bucket's settings. AWS
// sends 204 for every DELETE, and for changes of the policy or the tags.
func expectsNoContent(r *request.Request) bool {
	switch {
	case r.Method == http.MethodDelete:
		return true
	case r.Target.Level == request.Control: // the S3 Control API, which this gateway offers only for tags
		return true
	case r.Target.Sub == "tagging": // minio-js accepts only MinIO's 200, and other clients only 204
		return !strings.Contains(r.UserAgent(), "minio-js/")
	}
	return r.Target.Sub == "policy"
}

// GetDocument returns the handler that sends the bucket's document of that kind, or the error ifMissing.
func (s *Service) GetDocument(kind string, contentType []string, ifMissing *s3err.Error) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		doc, err := s.document(r, on, kind, ifMissing)
		if err != nil {
			return err
		}
		return request.WriteDocument(w, http.StatusOK, contentType, doc)
	}
}

// PutDocument returns the handler that sets the bucket's document of that kind. parse checks the document
// of the request, which is at most limit bytes long.
func PutDocument[T interface{ Marshal() []byte }](
	s *Service, kind string, limit int64, parse func([]byte) (T, error),
) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		doc, err := request.ReadDocument(r, limit)
		if err != nil {
			return err
		}
		parsed, err := parse(doc)
		if err != nil {
			return err
		}
		return s.setDocument(w, r, on, kind, parsed.Marshal())
	}
}

// DeleteDocument returns the handler that deletes the bucket's document of that kind, if there is
// one.
func (s *Service) DeleteDocument(kind string) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		return s.setDocument(w, r, on, kind, nil)
	}
}

// setDocument sets the bucket's document of that kind.
func (s *Service) setDocument(w http.ResponseWriter, r *request.Request, on *request.Resource, kind string,
	doc []byte) error {
	return s.changeBucket(w, r, on, client.BucketChange{Document: &client.Document{Kind: kind, Content: doc}})
}

// document returns the content of the bucket's document of that kind. If there is no document, it returns
// ifMissing, which may be nil.
func (s *Service) document(r *request.Request, on *request.Resource, kind string,
	ifMissing *s3err.Error) ([]byte, error) {
	doc, err := s.store.GetBucketDocument(r.Context(), r.BucketRef(), kind, r.ExpectedOwner(on))
	if errors.Is(err, ozerr.DocumentNotFound) {
		if ifMissing == nil {
			return nil, nil
		}
		return nil, ifMissing.WithField("BucketName", r.Bucket)
	}
	if err != nil {
		return nil, err
	}
	// A policy is bound to the permanent ids of the users and roles in it, whose names may have changed since.
	if namesIdentities := len(doc.Principals) > 0; namesIdentities {
		return s.access.IAM.Directory().PolicyWithCurrentNames(r.Context(), doc.Content, doc.Principals)
	}
	return doc.Content, nil
}

// FixedConfiguration returns the handler of GET for a configuration that is the same for all buckets.
func (s *Service) FixedConfiguration(doc any) request.Handler {
	return s.access.WithBucket(func(w http.ResponseWriter, _ *request.Request, _ client.Bucket) error {
		return request.WriteXML(w, doc)
	})
}
