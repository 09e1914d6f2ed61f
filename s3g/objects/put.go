package objects

import (
	"cmp"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// checkBucketSize is the size of bodies from which storeObject checks that the bucket exists
// before it reads the body. For smaller ones om returns that error soon enough.
const checkBucketSize = 1 << 20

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

// storeObject stores the body of r with the properties in its headers, and sets the response
// headers in h. r is a PUT request, or corresponds to a POST form.
func (s *Service) storeObject(h http.Header, r *request.Request, on *request.Resource,
	limits payload.Options) (client.Object, error) {
	options, err := s.putOptions(r, on)
	if err != nil {
		return client.Object{}, err
	}
	encrypter, err := s.Encryption.WriteEncrypter(r, on)
	if err != nil {
		return client.Object{}, err
	}
	limits.Algorithm = cmp.Or(limits.Algorithm, request.DefaultChecksum)
	body, err := r.OpenBody(limits)
	if err != nil {
		return client.Object{}, err
	}
	defer func() { _ = body.Close() }()
	// om reports a missing bucket only at the commit, which is too late for a body that is large or of unknown size.
	if n := body.Size(); n < 0 || n >= checkBucketSize {
		if _, err := s.Access.BucketOf(r, on); err != nil {
			return client.Object{}, err
		}
	}
	options.Encryption = encrypter.Encryption()
	options.ExpectedOwner = r.ExpectedOwner(on)
	options.Size = body.Size()
	appends := options.WriteOffset != nil
	// The store calls Finish between the last byte and the commit. An append is authorized again then, because another
	// user may have created the object while the body arrived.
	options.Finish = func(int64) (client.Digests, error) {
		digests, err := encrypter.Digests(body)
		if err == nil && appends {
			err = s.reauthorizeAppend(r, on)
		}
		return digests, err
	}
	o, err := s.Store.PutObject(r.Context(), r.KeyRef(), encrypter.Reader(body), options)
	if err != nil {
		return o, err
	}
	r.Record.Transferred(o.Size)
	h["Etag"] = []string{request.Quote(o.ETag)}
	request.SetNewVersionHeader(h, &o)
	s.Buckets.SetExpiration(h, r, &o)
	setChecksumHeaders(h, o.Checksums)
	request.SetEncryptionHeaders(h, options.Encryption)
	return o, nil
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
