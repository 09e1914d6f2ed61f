package request

import (
	"io"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/payload/form"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3json"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// MaxXML is the largest document of a request in bytes.
const MaxXML = 2 << 20

// ConfirmAfter is the age of a request from which the caller's rights are checked again at the end of its body.
// Otherwise the holder of a stolen key could keep a request open, and complete it long after the key was revoked.
const ConfirmAfter = time.Second

// Kept is what outlasts an attempt at a write, see client.Decide. A body arrives only once, so the next attempt finds
// it here.
type Kept struct {
	Attempts int // including the current one
	Content  client.Content
	Form     *form.Form
	document []byte         // nil: not read yet
	source   *client.Object // of a copy, whose bytes are the Content
}

// ContentOfCopy returns the Content for a copy of source, which is empty unless the last attempt had the same source.
func (k *Kept) ContentOfCopy(source *client.Object) *client.Content {
	if k.source != nil && !k.source.HasContentOf(source) {
		k.Content.Discard()
	}
	k.source = source
	return &k.Content
}

// ReadBody reads the body of the request and verifies the digests in its headers.
func ReadBody(r *Request, o payload.Options) ([]byte, error) {
	if r.Kept != nil && r.Kept.document != nil {
		r.BodyEnded = true
		return r.Kept.document, nil
	}
	body, err := r.OpenBody(o)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	document, err := io.ReadAll(body)
	if r.Kept != nil && err == nil {
		r.Kept.document = document
	}
	return document, err
}

// ReadDocument reads the document of the request. It returns MalformedXML for more than limit bytes.
func ReadDocument(r *Request, limit int64) ([]byte, error) {
	doc, err := ReadBody(r, payload.Options{MaxSize: MaxXML})
	if err == nil && int64(len(doc)) > limit {
		return nil, s3err.MalformedXML.WithLimit("%s for this document", s3err.Size(limit))
	}
	return doc, err
}

// ReadXML parses the document of the request into v.
func ReadXML(r *Request, v any) error {
	doc, err := ReadDocument(r, MaxXML)
	if err != nil {
		return err
	}
	return s3xml.Unmarshal(doc, v)
}

// ReadJSON parses the document of the request into v, for operations that AWS does not have.
func ReadJSON(r *Request, v any) error {
	doc, err := ReadDocument(r, MaxXML)
	if err != nil {
		return err
	}
	if err := s3json.Unmarshal(doc, v); err != nil {
		return s3err.InvalidRequest.Withf("The body is not a valid JSON document: %v", err)
	}
	return nil
}

// ReadDigested is ReadXML for operations that require a digest of their document.
func ReadDigested(r *Request, v any) error {
	if !payload.HasDigest(r.Header) {
		return s3err.InvalidRequest.With("Missing required header for this request: Content-MD5 OR x-amz-checksum-*")
	}
	return ReadXML(r, v)
}

// OpenBody returns a reader that decodes and verifies the body of the request. In secure mode, the reader also checks
// the signatures of the chunks and the trailer, and fails if the caller loses its rights during the upload.
func (r *Request) OpenBody(opts payload.Options) (*payload.Body, error) {
	// r.Confirm and r.Revoked are hooks that repeat the authorization of a request. Only secure mode installs them.
	if isSecureMode := r.Confirm != nil; isSecureMode {
		// An access key can be revoked while a slow body arrives. Poll for that during the transfer, and authorize the
		// request once more before the complete body is accepted.
		r.Incoming.SetCheck(func() error { return r.Revoked(r) })
		opts.Confirm = r.reauthorizeAfterBody // the reader calls this at the end of a valid body
	}

	if r.Secret == "" { // open mode or an anonymous caller: there are no signatures to verify
		return payload.Open(r.Request, opts)
	}
	switch r.Auth.Kind {
	case sigv4.HeaderV4, sigv4.QueryV4:
		opts.Verifier = r.Auth.ChunkSigner(r.Secret)
	default:
		if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-AWS4-") {
			return nil, s3err.InvalidRequest.With(
				"Signatures of the body's chunks need a request signed with AWS4-HMAC-SHA256.")
		}
	}
	return payload.Open(r.Request, opts)
}

// reauthorizeAfterBody records that the whole body has arrived, and checks that the caller may still make the request.
func (r *Request) reauthorizeAfterBody() error {
	r.BodyEnded = true
	if time.Since(r.Start) < ConfirmAfter { // the first authorization is recent enough
		return nil
	}
	return r.Confirm(r)
}
