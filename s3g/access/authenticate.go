package access

import (
	"errors"
	"net/textproto"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/payload/form"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
)

// Authenticate identifies the caller. In open mode it accepts any access key, or none, and only
// refuses malformed and expired signatures. In secure mode it verifies the signature before any
// part of the request is changed.
func (a *Control) Authenticate(r *request.Request) (err error) {
	if r.Auth, err = sigv4.Parse(r.Request, r.Start); err != nil {
		return err
	}
	isV2 := r.Auth.Kind == sigv4.HeaderV2 || r.Auth.Kind == sigv4.QueryV2
	if isV2 && !a.SigV2 {
		return s3err.AuthorizationV2Refused
	}
	if a.Secure {
		if err := a.verify(r); err != nil {
			return err
		}
	}
	switch r.Auth.Kind {
	case sigv4.QueryV4, sigv4.QueryV2:
		if err := queryToHeaders(r); err != nil {
			return err
		}
	}
	r.PutCallerInContext()
	return nil
}

// verify checks the signature with the user's secret. The checks are in AWS's order: syntax,
// time, access key, signature, body.
func (a *Control) verify(r *request.Request) error {
	if r.Auth.Kind == sigv4.Anonymous { // has the permissions of anonymous users
		return nil
	}
	if hash := r.Auth.PayloadHash; hash != "" { // absent in version 2
		if err := payload.CheckHash(hash); err != nil {
			return err
		}
	}
	if err := a.identifySigner(r); err != nil {
		return err
	}
	return checkNoBody(r)
}

// identifySigner identifies the caller by a recent signature in the headers, or by that of a presigned URL.
func (a *Control) identifySigner(r *request.Request) error {
	if err := r.Auth.Fresh(r.Start); err != nil {
		return err
	}
	return a.Identify(r, SecurityToken(r), func(secret string) error { return a.verifySignature(r, secret) })
}

// Identify finds the caller, calls verify with the caller's secret, and on success records the caller in r. If verify
// fails with a cached secret, it tries again with the present one. token is that of temporary credentials, or "".
func (a *Control) Identify(r *request.Request, token string, verify func(secret string) error) error {
	for {
		caller, secret, err := a.findCaller(r, token)
		if err != nil {
			return err
		}
		err = verify(secret)
		if err != nil && a.keys.Outdated(request.Text(r.Auth.AccessKey)) {
			continue // Outdated has dropped the cached secret, so findCaller asks om
		}
		if token == "" { // the secret of a session is random, and needs no protection from guessing
			// Judge delays the answer if this client has sent many wrong signatures.
			a.Guesses.Judge(r.Client, r.Auth.AccessKey, err == nil)
		}
		if err == nil {
			r.Caller = caller
			r.Secret = secret
			r.Token = token
		}
		return err
	}
}

// verifySignature verifies the signature for the host that the client addressed. A proxy that signs
// requests again uses the host of the gateway instead. Such a signature is valid only if that host
// names the same bucket. Otherwise a signature for one bucket would be valid for another.
func (a *Control) verifySignature(r *request.Request, secret string) error {
	// Target.Sub is the parameter that selects the operation. If version 2 does not sign it, anyone with the URL could
	// have added it.
	if r.Auth.Kind == sigv4.QueryV2 && !sigv4.SignsV2(r.Target.Sub) {
		return s3err.SignatureDoesNotMatch.Withf("Presigned URLs with %s need AWS Signature Version 4.", r.Target.Sub)
	}
	r.Auth.HostBucket = request.VirtualBucket(r.Context(), r.Host, a.Domains)
	r.Auth.Keys = a.signingKeys
	err := r.Auth.Verify(r.Request, secret)
	if err == nil || r.Received.Host == r.Host {
		return err
	}
	// A proxy has changed the host. r.Received is the request as it arrived, with the host of the gateway.
	if request.VirtualBucket(r.Context(), r.Received.Host, a.Domains) != r.Auth.HostBucket {
		return err
	}
	if r.Auth.Verify(r.Received, secret) != nil {
		return err
	}
	return nil
}

// maxAccessKey is the longest user name in om, in bytes. Longer access keys are rejected at once,
// so that unauthenticated clients cannot fill the cache.
const maxAccessKey = 128

// findCaller returns the user or the session whose access key r has, and the secret. The
// signature is not verified yet.
func (a *Control) findCaller(r *request.Request, token string) (*iam.Caller, string, error) {
	unknown := s3err.InvalidAccessKeyID.WithField("AWSAccessKeyId", r.Auth.AccessKey)
	if len(r.Auth.AccessKey) > maxAccessKey {
		return nil, "", unknown
	}
	caller, secret, err := a.IAM.Authenticate(r.Context(), request.Text(r.Auth.AccessKey), token, r.Start)
	if errors.Is(err, ozerr.UserNotFound) {
		return nil, "", unknown
	}
	return caller, secret, err
}

// SecurityToken returns the token of temporary credentials, "" if there is none.
func SecurityToken(r *request.Request) string {
	if r.Auth.Kind == sigv4.QueryV4 || r.Auth.Kind == sigv4.QueryV2 {
		for name, values := range r.Query {
			if strings.EqualFold(name, "x-amz-security-token") {
				return values[0]
			}
		}
	}
	return r.Header.Get("X-Amz-Security-Token")
}

// checkNoBody compares the signed hash with that of an empty body if the request has no body. Most
// operations do not read the body.
func checkNoBody(r *request.Request) error {
	hash := r.Auth.PayloadHash
	if r.ContentLength != 0 {
		return nil
	}
	isDigest := len(hash) == len(sigv4.EmptySHA256) // and not a keyword such as UNSIGNED-PAYLOAD
	if !isDigest || strings.EqualFold(hash, sigv4.EmptySHA256) {
		return nil
	}
	return s3err.XAmzContentSHA256Mismatch.
		WithField("ClientComputedContentSHA256", hash).
		WithField("S3ComputedContentSHA256", sigv4.EmptySHA256)
}

// AuthenticateQuery is Authenticate for requests to IAM and STS. hash is that of the body.
func (a *Control) AuthenticateQuery(r *request.Request, hash string) (err error) {
	if r.Auth, err = sigv4.ParseQueryAPI(r.Request, r.Start, hash); err != nil {
		return err
	}
	if r.Auth.Kind == sigv4.Anonymous {
		return nil
	}
	if !a.Secure {
		r.Caller = iam.OpenCaller(request.Text(r.Auth.AccessKey))
		r.PutCallerInContext()
		return nil
	}
	if !strings.EqualFold(r.Auth.PayloadHash, hash) {
		return s3err.XAmzContentSHA256Mismatch
	}
	if err := a.identifySigner(r); err != nil {
		return err
	}
	r.PutCallerInContext()
	return nil
}

// queryToHeaders moves the x-amz-* parameters of a presigned URL to the headers, because SDKs put
// signed headers into the query. With version 2 it also moves Content-Type and Content-MD5.
// Existing headers take precedence. Values that are not valid in a header are refused, because
// responses could not repeat them. Parameters that AWS ignores are removed.
func queryToHeaders(r *request.Request) error {
	for name, values := range r.Query {
		switch {
		case signatureParam(name):
			continue
		case !sigv4.QueryHeader(r.Auth.Kind, name):
			// The parameter is no header. aws-sdk-js v2 adds some, such as Cache-Control, which AWS ignores.
			if contentHeader(name) {
				delete(r.Query, name)
			}
			continue
		case payload.DescribesBody(name):
			// The URL was signed without the body, so this value describes an empty body and not the real one.
			delete(r.Query, name)
			continue
		}
		// The operation has already been chosen by the headers, so it is too late to turn the request into a copy.
		if strings.EqualFold(name, "x-amz-copy-source") {
			return s3err.NotImplemented.With(
				"x-amz-copy-source as a query parameter is not implemented. Send it as a header.")
		}
		invalidValue := func(v string) bool { return !request.HeaderText(v) }
		if !request.HeaderName(name) || slices.ContainsFunc(values, invalidValue) {
			return s3err.Argument(name, values[0], "Header value cannot be represented.")
		}
		if key := textproto.CanonicalMIMEHeaderKey(name); r.Header[key] == nil {
			r.Header[key] = values
		}
		delete(r.Query, name)
	}
	return nil
}

// contentHeader reports whether a parameter of a presigned URL is the name of a header that
// describes the body. aws-sdk-js v2 adds such parameters; AWS ignores them.
func contentHeader(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "content-") || name == "cache-control"
}

func signatureParam(name string) bool {
	switch strings.ToLower(name) {
	case "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-expires", "x-amz-signedheaders",
		"x-amz-signature", "x-amz-security-token":
		return true
	}
	return false
}

// AuthenticateForm identifies the signer of the form's policy, as Authenticate does for other
// requests.
func (a *Control) AuthenticateForm(r *request.Request, f *form.Form) (err error) {
	if r.Auth, err = sigv4.ParseForm(f.Value); err != nil {
		return err
	}
	if r.Auth.Kind == sigv4.FormV2 && !a.SigV2 {
		return s3err.AuthorizationV2Refused
	}
	if a.Secure && r.Auth.Kind != sigv4.Anonymous {
		verify := func(secret string) error { return r.Auth.VerifyForm(f.Value("policy"), secret) }
		if err := a.Identify(r, f.Value("x-amz-security-token"), verify); err != nil {
			return err
		}
	}
	r.PutCallerInContext()
	return nil
}
