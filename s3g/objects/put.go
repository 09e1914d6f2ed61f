package objects

import (
	"cmp"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// PutObject handles PUT of an object.
func (s *Service) PutObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	if err := requireLength(r.Request); err != nil {
		return err
	}
	if r.Header.Get(request.WriteOffsetHeader) != "" {
		return s.appendObject(w, r, on)
	}
	if _, err := s.storeObject(w.Header(), r, on, payload.Options{MaxSize: request.MaxObject}); err != nil {
		return err
	}
	return request.WriteEmpty(w)
}

// storeObject stores the body of r as an object, with the properties in the request's headers. It describes the new
// object in the response headers. r is a PUT request, or was converted from a POST form.
func (s *Service) storeObject(response http.Header, r *request.Request, resource *request.Resource,
	bodyOptions payload.Options) (client.Object, error) {
	options, err := s.putOptions(r, resource)
	if err != nil {
		return client.Object{}, err
	}
	if err := s.Access.HandOver(r, resource, &options.Protection); err != nil {
		return client.Object{}, err
	}
	encrypter, err := s.Encryption.WriteEncrypter(r, resource)
	if err != nil {
		return client.Object{}, err
	}

	bodyOptions.Algorithm = cmp.Or(bodyOptions.Algorithm, request.DefaultChecksum) // every object gets a checksum
	bodyOptions.SkipMD5 = encryption.HasRandomETag(encrypter.Encryption())
	body, err := r.OpenBody(bodyOptions)
	if err != nil {
		return client.Object{}, err
	}
	defer func() { _ = body.Close() }()
	if err := s.checkBucketBeforeLargeBody(r, resource, body.Size()); err != nil {
		return client.Object{}, err
	}

	object, err := s.putBody(r, resource, body, encrypter, options)
	if err != nil {
		return object, err
	}
	r.Record.Transferred(object.Size) // for the logs

	response["Etag"] = []string{request.Quote(object.ETag)}
	request.SetNewVersionHeader(response, &object)
	s.Buckets.SetExpiration(response, r, &object)
	setChecksumHeaders(response, object.Checksums)
	request.SetEncryptionHeaders(response, object.Encryption)
	return object, nil
}

// checkBucketBeforeLargeBody makes sure that the bucket exists before a large body is received. om would report a
// missing bucket only when the object is committed, after the whole transfer. bodySize is negative if it is unknown.
func (s *Service) checkBucketBeforeLargeBody(r *request.Request, resource *request.Resource, bodySize int64) error {
	const largeBody = 1 << 20
	if isSmall := bodySize >= 0 && bodySize < largeBody; isSmall {
		return nil // om's error comes soon enough, so save the lookup
	}
	_, err := s.Access.BucketOf(r, resource)
	return err
}

// putBody streams a body through encrypter to the store, and commits it as the object that r addresses.
func (s *Service) putBody(r *request.Request, resource *request.Resource, body *payload.Body,
	encrypter *encryption.Encrypter, options client.PutOptions) (client.Object, error) {
	options.ExpectedOwner = r.ExpectedOwner(resource)
	options.Size = body.Size()
	options.Encryption = encrypter.Encryption()
	options.Content = &r.Kept.Content
	// The store calls Finish after the last byte, and commits the object only if Finish succeeds.
	options.Finish = func(int64) (client.Digests, error) { return encrypter.Digests(body) }
	return s.Store.PutObject(r.Context(), r.KeyRef(), encrypter.Reader(body), options)
}

// putOptions reads and checks the headers of a PUT, except those about encryption.
func (s *Service) putOptions(r *request.Request, on *request.Resource) (o client.PutOptions, err error) {
	if o.Meta, err = request.ParseMeta(r); err != nil {
		return o, err
	}
	if o.Protection, err = s.protection(r, on); err != nil {
		return o, err
	}
	if err := requireLockDigest(r, &o.Protection); err != nil {
		return o, err
	}
	if err := s.Access.AllowProperties(r, on, o.Meta.Tags, &o.Protection); err != nil {
		return o, err
	}
	if o.Condition, err = request.WriteCondition(r.Header); err != nil {
		return o, err
	}
	o.Storage = s.Classes.config(o.Meta.StorageClass)
	o.Post = r.Op == "PostObject"
	o.WriteOffset, err = writeOffset(r.Header)
	return o, err
}

// requireLength refuses an HTTP/1 request that does not specify the length of its body. Otherwise
// the gateway would store an empty object without an error.
func requireLength(r *http.Request) error {
	lacksLength := r.ContentLength == 0 && r.Header["Content-Length"] == nil
	if lacksLength && r.ProtoMajor == 1 {
		return s3err.MissingContentLength
	}
	return nil
}

// protection reads the ACL and the lock of a new object from the headers x-amz-acl, x-amz-grant-*
// and x-amz-object-lock-*.
func (s *Service) protection(r *request.Request, on *request.Resource) (p client.Protection, err error) {
	if p.ACL, err = s.Access.HeaderACL(r, on); err != nil {
		return p, err
	}
	err = request.HeaderLock(r, &p)
	return p, err
}
