package objects

import (
	"net/http"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// lookupInLockBucket looks up an object for an operation that requires a bucket with object lock. If the bucket has no
// object lock and the object is missing too, the error about the bucket wins, as it does in om.
func (s *Service) lookupInLockBucket(r *request.Request, on *request.Resource) (client.Object, error) {
	o, lookupErr := s.Access.Lookup(r, on)
	if lookupErr != nil && !storage.Absent(lookupErr) {
		return o, lookupErr
	}
	b := o.Bucket
	if lookupErr != nil { // the object is missing, so o.Bucket is not filled in
		var err error
		if b, err = s.Access.BucketOf(r, on); err != nil {
			return o, err
		}
	}
	if b.ObjectLock == nil {
		return o, s3err.NoObjectLock
	}
	return o, lookupErr
}

// GetObjectRetention handles GET ?retention.
func (s *Service) GetObjectRetention(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	o, err := s.lookupInLockBucket(r, on)
	if err != nil {
		return err
	}
	if o.Retention == nil {
		return s3err.NoSuchObjectLockConfiguration.WithField("Key", r.Key)
	}
	return request.WriteXML(w, &s3xml.Retention{Mode: o.Retention.Mode,
		RetainUntilDate: o.Retention.Until.UTC().Format(request.LockTime)})
}

// PutObjectRetention handles PUT ?retention. An empty document removes the retention. om decides
// whether the existing one may be shortened.
func (s *Service) PutObjectRetention(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	if err := request.FitRetention(r, "RetainUntilDate", on.NewProperties.Lock.Retention); err != nil {
		return err
	}
	on.NewProperties.Lock.BypassGovernance = s.Access.MayBypass(r, on, r.KeyRef())
	return s.SetLock(w, r, on)
}

// ReadRetention reads the document of PUT ?retention. The result is not nil even with an error, because the request is
// authorized before the error is reported.
func ReadRetention(r *request.Request) (*request.Properties, error) {
	change := &client.LockChange{}
	doc := new(s3xml.Retention)
	if err := request.ReadDigested(r, doc); err != nil {
		return &request.Properties{Lock: change}, err
	}
	var err error
	change.Retention, err = parseRetention(doc, r.Start)
	return &request.Properties{Lock: change}, err
}

// parseRetention checks and converts the document of PUT ?retention.
func parseRetention(doc *s3xml.Retention, now time.Time) (*client.Retention, error) {
	if doc.Mode == "" && doc.RetainUntilDate == "" { // an empty document removes the retention
		return new(client.Retention), nil
	}
	until, err := time.Parse(time.RFC3339, doc.RetainUntilDate)
	if err != nil || !request.IsRetentionMode(doc.Mode) {
		return nil, s3err.MalformedXML
	}
	if !until.After(now) {
		return nil, s3err.Argument("RetainUntilDate", doc.RetainUntilDate,
			"The retain until date must be in the future!")
	}
	return &client.Retention{Mode: doc.Mode, Until: until}, nil
}

// GetObjectLegalHold handles GET ?legal-hold.
func (s *Service) GetObjectLegalHold(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	o, err := s.lookupInLockBucket(r, on)
	if err != nil {
		return err
	}
	status := request.LegalHold(&o)
	if status == "" {
		return s3err.NoSuchObjectLockConfiguration.WithField("Key", r.Key)
	}
	return request.WriteXML(w, &s3xml.LegalHold{Status: status})
}

// ReadLegalHold reads the document of PUT ?legal-hold.
func ReadLegalHold(r *request.Request) (*request.Properties, error) {
	doc := new(s3xml.LegalHold)
	err := request.ReadDigested(r, doc)
	validStatus := doc.Status == request.HoldOn || doc.Status == request.HoldOff
	if err == nil && !validStatus {
		err = s3err.MalformedXML
	}
	return &request.Properties{Lock: &client.LockChange{LegalHold: doc.Status == request.HoldOn}}, err
}

// SetLock changes the lock of a version as the document says.
func (s *Service) SetLock(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	change := *on.NewProperties.Lock
	if _, err := s.Store.SetObjectLock(r.Context(), r.KeyRef(), change, r.ExpectedOwner(on)); err != nil {
		return s.Access.ChangeError(r, on, err)
	}
	return request.WriteEmpty(w)
}

// requireLockDigest refuses to write a locked object unless the request has a digest that verifies the body. An object
// that is damaged in transit could not be replaced once it is locked.
func requireLockDigest(r *request.Request, protection *client.Protection) error {
	if isLocked := protection.Retention != nil || protection.LegalHold; !isLocked {
		return nil
	}
	if r.Method != http.MethodPut {
		return nil // a browser's POST form cannot carry a digest
	}
	if payload.HasDigest(r.Header) {
		return nil
	}

	// Unlike on AWS, a signature that covers the body is enough, because minio-go sends nothing else.
	switch r.Header.Get("X-Amz-Content-Sha256") {
	case "", "UNSIGNED-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER": // the body is not signed
		return s3err.InvalidRequest.With("Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object " +
			"requests with Object Lock parameters")
	}
	return nil
}

// setLockHeaders sets the response headers about the lock of o. As on AWS and MinIO, the retention and the legal hold
// are each omitted if the caller may not read them.
func (s *Service) setLockHeaders(h http.Header, r *request.Request, on *request.Resource, o *client.Object) error {
	if o.Retention != nil {
		may, err := s.Access.MayRead(r, on, "s3:GetObjectRetention", o.Bucket, o)
		if err != nil {
			return err
		}
		if may {
			h[request.LockModeHeader] = []string{o.Retention.Mode}
			h[request.LockUntilHeader] = []string{o.Retention.Until.UTC().Format(request.LockTime)}
		}
	}
	status := request.LegalHold(o)
	if status == "" {
		return nil
	}
	may, err := s.Access.MayRead(r, on, "s3:GetObjectLegalHold", o.Bucket, o)
	if may {
		h[request.LegalHoldHeader] = []string{status}
	}
	return err
}
