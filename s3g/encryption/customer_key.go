package encryption

import (
	"crypto/md5"
	"crypto/subtle"
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// CustomerKey is the SSE-C key of a request. It must not be logged.
type CustomerKey struct {
	key []byte
	md5 string // base64, as in the response
}

// String keeps the key out of logs.
func (*CustomerKey) String() string { return "customer's key" }

// GoString keeps the key out of logs.
func (*CustomerKey) GoString() string { return "customer's key" }

// Is reports whether the key has this MD5, which objects and uploads store.
func (c *CustomerKey) Is(md5 string) bool {
	return subtle.ConstantTimeCompare([]byte(c.md5), []byte(md5)) == 1
}

// customerKey reads the three headers of SSE-C, which begin with prefix. It returns nil if there
// are none. Error codes and messages are AWS's.
func (k *Service) customerKey(r *request.Request, prefix string) (*CustomerKey, error) {
	if !hasHeaderWith(r.Header, prefix) { // as in most requests, which need not build the three names
		return nil, nil
	}
	algorithm := r.Header.Get(prefix + "Algorithm")
	key := r.Header.Get(prefix + "Key")
	sum := r.Header.Get(prefix + "Key-Md5")
	bad := func(header, value, why string) error {
		return s3err.Argument(strings.ToLower(prefix)+header, request.Text(value), why)
	}
	hasKeyHeader := key != "" || sum != ""
	switch {
	case algorithm == "" && !hasKeyHeader:
		return nil, nil
	case !r.Client.TLS && !k.cfg.CustomerKeysOverHTTP:
		return nil, s3err.InvalidRequest.With("Requests specifying Server Side Encryption with Customer provided " +
			"keys must be made over a secure connection.")
	case algorithm == "":
		return nil, bad("algorithm", "", "Requests specifying Server Side Encryption with Customer provided keys "+
			"must provide a valid encryption algorithm.")
	case algorithm != request.AlgorithmAES:
		return nil, s3err.InvalidEncryptionAlgorithmError.With(
			"The Encryption request you specified is not valid. Supported value: AES256.").WithField("ArgumentName",
			strings.ToLower(prefix)+"algorithm").WithField("ArgumentValue", request.Text(algorithm))
	case key == "":
		return nil, bad("key", "", "Requests specifying Server Side Encryption with Customer provided keys must "+
			"provide an appropriate secret key.")
	case sum == "":
		return nil, bad("key-MD5", "", "Requests specifying Server Side Encryption with Customer provided keys must "+
			"provide the client calculated MD5 of the secret key.")
	}
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil || len(raw) != sse.KeySize {
		return nil, bad("key", "", "The secret key was invalid for the specified algorithm.")
	}
	digest := md5.Sum(raw)
	c := &CustomerKey{key: raw, md5: base64.StdEncoding.EncodeToString(digest[:])}
	if !c.Is(sum) {
		return nil, bad("key-MD5", sum, "The calculated MD5 hash of the key did not match the hash that was provided.")
	}
	return c, nil
}

func hasHeaderWith(h http.Header, prefix string) bool {
	for name := range h {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// ReaderKey returns the verified SSE-C key with which r can read the object, or nil if the object needs none.
// headerPrefix selects the headers with the key: those of a direct read, or those for the source of a copy.
func (k *Service) ReaderKey(r *request.Request, headerPrefix string, object *client.Object) (*CustomerKey, error) {
	// Only a write may ask for encryption. A copy is also a write, so it may have that header.
	isDirectRead := headerPrefix == request.CustomerPrefix
	if isDirectRead && r.Header.Get(request.SSEHeader) != "" {
		return nil, encryptionArgument(request.Text(r.Header.Get(request.SSEHeader)),
			"x-amz-server-side-encryption header is not supported for this operation.")
	}
	customer, err := k.customerKey(r, headerPrefix)
	if err != nil {
		return nil, err
	}
	needsKey := object.Encryption != nil && object.Encryption.Kind == sse.KindCustomer
	switch {
	case needsKey && customer == nil:
		return nil, s3err.InvalidRequest.With("The object was stored using a form of Server Side Encryption. " +
			"The correct parameters must be provided to retrieve the object.")
	case !needsKey && customer != nil:
		return nil, s3err.InvalidRequest.With("The encryption parameters are not applicable to this object.")
	case !needsKey:
		return nil, nil
	case !customer.Is(object.Encryption.CustomerKeyMD5):
		return nil, s3err.AccessDenied
	}
	// The MD5 matches, but only unwrapping the data key proves that this is the right key.
	_, err = k.DataKey(r.Context(), object.Encryption, customer)
	return customer, err
}

// uploadKey returns the customer key in r for the upload, nil if the upload was created without
// one. It must be the same key that the upload was created with.
func (k *Service) uploadKey(r *request.Request, up *client.Upload) (*CustomerKey, error) {
	customer, err := k.customerKey(r, request.CustomerPrefix)
	if err != nil {
		return nil, err
	}
	e := up.Encryption
	needsKey := e != nil && e.Kind == sse.KindCustomer
	switch {
	case needsKey && customer == nil:
		return nil, s3err.InvalidRequest.With("The multipart upload initiate requested encryption. " +
			"Subsequent part requests must include the appropriate encryption parameters.")
	case !needsKey && customer != nil:
		return nil, s3err.InvalidRequest.With("The multipart upload initiate did not request encryption. " +
			"Please resend the request without sending encryption parameters.")
	case needsKey && !customer.Is(e.CustomerKeyMD5):
		return nil, s3err.InvalidRequest.With(
			"The provided encryption parameters did not match the ones used originally.")
	}
	return customer, nil
}

// CheckCompleteKey checks the SSE-C key in a CompleteMultipartUpload request against the upload. As on AWS, the key is
// required if the client chose a checksum algorithm for the upload. Otherwise the key is checked only if it was sent.
func (k *Service) CheckCompleteKey(r *request.Request, upload *client.Upload) error {
	// If the client repeats a request that has succeeded, the upload is gone, and there is nothing to compare with.
	uploadExists := upload.ID != ""
	if !uploadExists {
		return nil
	}

	// An upload gets the default algorithm without asking, so that algorithm does not count as the client's choice.
	choseChecksum := upload.ChecksumAlgorithm != "" && upload.ChecksumAlgorithm != request.DefaultChecksum
	sentKey := r.Header.Get(request.CustomerPrefix+"Algorithm") != ""
	if !choseChecksum && !sentKey {
		return nil
	}
	_, err := k.uploadKey(r, upload) // fails if the key is missing or wrong
	return err
}
