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

// appendObject handles PUT with x-amz-write-offset-bytes, as S3 Express One Zone does: it adds the body to the end of
// an object, or creates the object if it does not exist.
func (s *Service) appendObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	object, err := s.Store.StatObject(r.Context(), r.KeyRef(), r.ExpectedOwner(on))
	switch {
	case storage.Absent(err):
		client.DependOn(r.Context(), r.CurrentRef(), nil, client.OnExistence)
		// storeObject passes the request's offset on to om, which refuses to create the object unless the offset is 0.
		object, err = s.storeObject(w.Header(), r, on, payload.Options{MaxSize: request.MaxPart})
	case err == nil:
		client.DependOn(r.Context(), r.CurrentRef(), &object, client.OnAccess|client.OnTags)
		object, err = s.extendObject(w.Header(), r, on, &object)
	}
	if err != nil {
		return err
	}

	w.Header()["X-Amz-Object-Size"] = []string{strconv.FormatInt(object.Size, 10)}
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

// extendObject appends the body of r to an existing object, sets the response headers, and returns the extended object.
func (s *Service) extendObject(header http.Header, r *request.Request, on *request.Resource,
	existing *client.Object) (client.Object, error) {
	options, err := s.appendOptions(r, on, existing)
	if err != nil {
		return *existing, err
	}
	encrypter, err := s.appendEncrypter(r, existing)
	if err != nil {
		return *existing, err
	}
	body, err := r.OpenBody(payload.Options{
		MaxSize:   min(request.MaxPart, request.MaxObject-existing.Size),
		Algorithm: crcOf(existing), // om needs a CRC of the new bytes to extend the CRC of the object
		Always:    true,            // compute that CRC even if the client sends another kind of checksum
		SkipMD5:   encryption.HasRandomETag(encrypter.Encryption()),
	})
	if err != nil {
		return *existing, err
	}
	defer func() { _ = body.Close() }()

	extended, err := s.putBody(r, on, body, encrypter, options)
	if err != nil {
		return extended, err
	}

	r.Record.Transferred(extended.Size) // for the access log's field "object size", which means the whole object
	header["Etag"] = []string{request.Quote(extended.ETag)}
	checksums := r.Kept.Content.Digests.Checksums
	setChecksumHeaders(header, checksums[:1]) // a second checksum would be the CRC that only om needs
	// The checksum covers only the appended bytes, whereas a checksum type describes that of a whole object.
	delete(header, "X-Amz-Checksum-Type")
	request.SetEncryptionHeaders(header, extended.Encryption)
	s.Buckets.SetExpiration(header, r, &extended)
	return extended, nil
}

// appendOptions validates and authorizes a request to append to an existing object, before its body is read. It returns
// the options for storing the new bytes. The request must have a write offset, which is what makes it an append.
func (s *Service) appendOptions(r *request.Request, on *request.Resource,
	existing *client.Object) (client.PutOptions, error) {
	options, err := s.putOptions(r, on)
	if err != nil {
		return options, err
	}
	// The new bytes get the tags and the ACL of the object.
	if err := s.Access.AllowProperties(r, on, existing.Meta.Tags, &client.Protection{ACL: existing.ACL}); err != nil {
		return options, err
	}

	// om checks the offset at the commit, but checking it here too avoids receiving a large body in vain. A request
	// with If-Match is left to om, because the right error may be that the condition has failed.
	if uint64(existing.Size) != *options.WriteOffset && options.Condition.IfMatch == nil {
		return options, s3err.InvalidWriteOffset
	}

	// The new bytes get the same redundancy as the old ones. But a single replica is no redundancy at all, and may be
	// less than the bucket requires, so that setting is not inherited.
	options.Storage = s.Classes.config(existing.Meta.StorageClass)
	if existing.Replication != client.One {
		options.Storage.Replication = existing.Replication
	}
	return options, nil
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
