package objects

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// appendObject handles PUT with x-amz-write-offset-bytes, as S3 Express One Zone does: it adds the
// body to the end of an object, and with offset 0 it also creates one.
func (s *Service) appendObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	o, err := s.Store.StatObject(r.Context(), r.KeyRef(), r.ExpectedOwner(on))
	switch {
	case storage.Absent(err):
		o, err = s.storeObject(w.Header(), r, on, payload.Options{MaxSize: request.MaxPart})
	case err == nil:
		o, err = s.extendObject(w.Header(), r, on, &o)
	}
	if err != nil {
		return err
	}
	w.Header()["X-Amz-Object-Size"] = []string{strconv.FormatInt(o.Size, 10)}
	return request.WriteEmpty(w)
}

// writeOffset returns the offset of an append, nil for other requests.
func writeOffset(h http.Header) (*uint64, error) {
	v := h.Get(request.WriteOffsetHeader)
	if v == "" {
		return nil, nil
	}
	n, err := strconv.ParseUint(v, 10, 63) // sizes are int64
	if err != nil {
		return nil, s3err.Argument(strings.ToLower(request.WriteOffsetHeader), request.Text(v),
			"The write offset must be a number of bytes.")
	}
	return &n, nil
}

// extendObject adds the body of r to o, and sets the response headers in h. The checksum in the
// response is that of the body.
func (s *Service) extendObject(h http.Header, r *request.Request, on *request.Resource,
	o *client.Object) (client.Object, error) {
	options, err := s.putOptions(r, on)
	if err != nil {
		return *o, err
	}
	if err := s.allowAppend(r, on, o); err != nil {
		return *o, err
	}
	// om checks the offset at the commit. Checking it here too saves receiving a large body in vain.
	// A request with If-Match is left to om, because its error may be the failed condition instead.
	if uint64(o.Size) != *options.WriteOffset && options.Condition.IfMatch == nil {
		return *o, s3err.InvalidWriteOffset
	}
	encrypter, err := s.appendEncrypter(r, o)
	if err != nil {
		return *o, err
	}
	// Whatever checksum the client sends, om needs a CRC of the new bytes to extend the CRC of the object.
	body, err := r.OpenBody(payload.Options{
		MaxSize:   min(request.MaxPart, request.MaxObject-o.Size),
		Algorithm: crcOf(o),
		Always:    true,
	})
	if err != nil {
		return *o, err
	}
	defer func() { _ = body.Close() }()
	var digests client.Digests
	options.Storage = s.Classes.config(o.Meta.StorageClass)
	options.Encryption = encrypter.Encryption()
	options.Size = body.Size()
	options.ExpectedOwner = r.ExpectedOwner(on)
	// The new bytes get the redundancy of the old ones. Only a single copy is not inherited, because the bucket may
	// require more.
	if o.Replication != client.One {
		options.Storage.Replication = o.Replication
	}
	options.Finish = func(int64) (_ client.Digests, err error) {
		digests, err = encrypter.Digests(body) // kept for the response headers
		if err != nil {
			return digests, err
		}
		return digests, s.allowAppendNow(r, on)
	}
	extended, err := s.Store.PutObject(r.Context(), r.KeyRef(), encrypter.Reader(body), options)
	if err != nil {
		return extended, err
	}
	r.Record.Transferred(extended.Size)
	h["Etag"] = []string{request.Quote(extended.ETag)}
	setChecksumHeaders(h, digests.Checksums[:1]) // a second one is the CRC that was computed only for om
	delete(h, "X-Amz-Checksum-Type")
	request.SetEncryptionHeaders(h, options.Encryption)
	s.Buckets.SetExpiration(h, r, &extended)
	return extended, nil
}

// allowAppend decides whether the caller may add bytes to o, which get its tags and its ACL.
func (s *Service) allowAppend(r *request.Request, on *request.Resource, o *client.Object) error {
	return s.Access.AllowProperties(r, on, o.Meta.Tags, &client.Protection{ACL: o.ACL})
}

// allowAppendNow decides once more whether the caller may append, with the object as it is after the body has been
// received. Receiving may take long, and the owner may have created or published the object meanwhile.
func (s *Service) allowAppendNow(r *request.Request, on *request.Resource) error {
	if !s.Access.Secure {
		return nil
	}
	o, err := s.Store.StatObject(r.Context(), r.KeyRef(), r.ExpectedOwner(on))
	if storage.Absent(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return s.allowAppend(r, on, &o)
}

// appendEncrypter returns the encryption of bytes that are added to o. It uses the data key of o.
// With SSE-C, the request must provide the same customer key. With other encryptions, it may specify
// the same one again.
func (s *Service) appendEncrypter(r *request.Request, o *client.Object) (*encryption.Encrypter, error) {
	spec, err := s.Encryption.ReadSpec(r)
	if err != nil {
		return nil, err
	}
	e := o.Encryption
	if e == nil {
		// An object cannot be partly encrypted, whether the request or the bucket's default asks for encryption.
		if !spec.Empty() || o.Bucket.Encryption != nil {
			return nil, s3err.EncryptionTypeMismatch
		}
		return nil, nil
	}
	needsCustomerKey := e.Kind == sse.KindCustomer
	sendsCustomerKey := spec.Customer != nil
	otherAlgorithm := spec.Algorithm != "" && spec.Algorithm != e.Algorithm
	otherKeyID := spec.KeyID != "" && spec.KeyID != e.KeyID
	switch {
	case needsCustomerKey != sendsCustomerKey, otherAlgorithm, otherKeyID:
		return nil, s3err.EncryptionTypeMismatch
	case needsCustomerKey && !spec.Customer.Is(e.CustomerKeyMD5):
		return nil, s3err.AccessDenied
	}
	return s.Encryption.AppendEncrypter(r.Context(), e, spec.Customer)
}
