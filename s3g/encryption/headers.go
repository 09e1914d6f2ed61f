package encryption

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Spec is the encryption that the headers of a write specify.
type Spec struct {
	Customer  *CustomerKey
	Algorithm string // AES256 or aws:kms; "" with a customer key, or without encryption
	KeyID     string
	context   string // base64 of JSON
	bucketKey bool
	isDefault bool // of a bucket
}

// Empty reports whether nothing is to be encrypted.
func (w Spec) Empty() bool { return w.Customer == nil && w.Algorithm == "" }

// WriterEncryption returns the encryption that r's headers specify, or the default of the bucket.
func (k *Service) WriterEncryption(r *request.Request, on *request.Resource) (Spec, error) {
	spec, err := k.ReadSpec(r)
	if err != nil || !spec.Empty() {
		return spec, err
	}
	// The buckets without a default encryption are cached, which saves a call of om. If this request has looked up
	// the bucket anyway (on.Bucket), that answer is more current.
	until, cached := k.UnencryptedBuckets.Get(r.Bucket)
	knownPlain := cached && r.Start.Before(until)
	if knownPlain && on.Bucket == nil {
		return spec, nil
	}
	b, err := k.access.BucketOf(r, on)
	if err != nil {
		return spec, err
	}
	if b.Encryption == nil {
		k.UnencryptedBuckets.Add(strings.Clone(r.Bucket), r.Start.Add(plainTTL)) // the name may be a part of a long URL
	}
	return DefaultEncryption(b), nil
}

// HasEncryptionHeaders reports whether the headers of a write specify an encryption.
func HasEncryptionHeaders(h http.Header) bool {
	return h.Get(request.SSEHeader) != "" || h.Get(request.CustomerPrefix+"Algorithm") != ""
}

// ReadSpec reads the x-amz-server-side-encryption headers.
func (k *Service) ReadSpec(r *request.Request) (Spec, error) {
	spec := Spec{Algorithm: r.Header.Get(request.SSEHeader)}
	var err error
	if spec.Customer, err = k.customerKey(r, request.CustomerPrefix); err != nil {
		return spec, err
	}
	supported := spec.Algorithm == request.AlgorithmAES || spec.Algorithm == request.AlgorithmKMS
	hasKMSHeaders := r.Header.Get(request.SSEKeyIDHeader) != "" || r.Header.Get(request.SSEContext) != ""
	switch {
	case spec.Customer != nil && spec.Algorithm != "":
		return spec, encryptionArgument(spec.Algorithm,
			"Server Side Encryption with Customer provided key is incompatible with the encryption method specified")
	case spec.Algorithm == request.AlgorithmDSSE:
		return spec, noDualLayer()
	case spec.Algorithm != "" && !supported:
		return spec, encryptionArgument(request.Text(spec.Algorithm),
			"The encryption method specified is not supported")
	case spec.Algorithm != request.AlgorithmKMS && hasKMSHeaders:
		return spec, encryptionArgument(spec.Algorithm,
			"Server Side Encryption with AWS KMS managed key requires HTTP "+
				"header x-amz-server-side-encryption : aws:kms")
	case spec.Algorithm != request.AlgorithmKMS:
		return spec, nil
	}
	spec.KeyID = r.Header.Get(request.SSEKeyIDHeader)
	spec.bucketKey = strings.EqualFold(r.Header.Get(request.SSEBucketKey), "true")
	spec.context, err = kmsContext(r.Header)
	return spec, err
}

// kmsContext returns the encryption context: base64 of a JSON object.
func kmsContext(h http.Header) (string, error) {
	v := h.Get(request.SSEContext)
	if v == "" {
		return "", nil
	}
	if len(v) > request.MaxContext || !isEncodedStringMap(v) {
		return "", s3err.Argument(strings.ToLower(request.SSEContext),
			"", "The header 'x-amz-server-side-encryption-context' shall be Base64-encoded UTF-8 string holding JSON "+
				"which represents a string-string map")
	}
	return v, nil
}

// isEncodedStringMap reports whether text is base64 of a JSON object whose values are strings.
func isEncodedStringMap(text string) bool {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return false
	}
	var object map[string]string
	return json.Unmarshal(raw, &object) == nil && object != nil // null decodes without an error
}

func encryptionArgument(value, why string) error {
	return s3err.Argument(strings.ToLower(request.SSEHeader), value, why)
}
