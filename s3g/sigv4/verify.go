package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Verify verifies the signature of r with secret, in constant time. r.URL must be unchanged,
// because the signature covers the escaped path and the raw query. The error is
// SignatureDoesNotMatch, or AccessDenied if headers that change the meaning of the request are
// not signed. Package payload verifies the body.
func (a Auth) Verify(r *http.Request, secret string) error {
	switch a.Kind {
	case HeaderV4, QueryV4:
		return a.verifyV4(r, secret)
	case HeaderV2, QueryV2:
		return a.verifyV2(r, secret)
	}
	return s3err.AccessDenied
}

// verifyV4 checks a signature of version 4.
//
// Clients disagree on details of the canonical request, the text that they sign: on how to escape the path, and on how
// to normalize values (their dialect). verifyV4 accepts any known combination. If none matches, the error shows the
// first one tried, which is the usual one.
func (a Auth) verifyV4(r *http.Request, secret string) error {
	if a.Asymmetric {
		return s3err.NotImplemented.With("SigV4A signatures are not supported. Please use AWS4-HMAC-SHA256.")
	}
	if err := a.checkSigned(r); err != nil {
		return err
	}
	// Each mention of a header copies the header's value into the canonical request, which repeats could make huge.
	if repeats(a.SignedHeaders) {
		return s3err.AccessDenied.With("SignedHeaders has the name of a header more than once.")
	}
	given, err := hex.DecodeString(a.Signature)
	if err != nil {
		return a.mismatch("", "")
	}
	key := a.Keys.signingKey(a.Scope, secret)
	var firstString, firstRequest string
	for _, path := range pathForms(r.URL) {
		request := a.canonicalRequest(r, path, dialect{})
		s := a.stringToSign(request)
		if hmac.Equal(hmacSHA256(key, s), given) {
			return nil
		}
		if firstString == "" {
			firstString = s
			firstRequest = request
		}
		for _, d := range []dialect{{keepsTabs: true}, {keepsValueOrder: true}, {foldsUnicode: true}} {
			other := a.canonicalRequest(r, path, d)
			if other != request && hmac.Equal(hmacSHA256(key, a.stringToSign(other)), given) {
				return nil
			}
		}
	}
	// AWS's SDK for Go signs "Accept-Encoding: identity", and Cloudflare replaces that value on the way. Trying the
	// original value is harmless, because the gateway never compresses.
	if a.signs("accept-encoding") && !slices.Equal(r.Header["Accept-Encoding"], []string{"identity"}) {
		signed := r.Clone(r.Context())
		signed.Header.Set("Accept-Encoding", "identity")
		if a.verifyV4(signed, secret) == nil { // recurses only once, because the value is now "identity"
			return nil
		}
	}
	return a.mismatch(firstString, firstRequest)
}

// mismatch returns a SignatureDoesNotMatch error. As on AWS, it includes the text that should have been signed, so that
// users can debug their client. The text contains no secret, and is repeated in hex to reveal invisible characters.
func (a Auth) mismatch(stringToSign, canonicalRequest string) error {
	e := s3err.SignatureDoesNotMatch.
		WithField("AWSAccessKeyId", a.AccessKey).
		WithField("StringToSign", stringToSign).
		WithField("SignatureProvided", a.Signature).
		WithField("StringToSignBytes", spacedHex(stringToSign))
	if canonicalRequest != "" {
		e = e.WithField("CanonicalRequest", canonicalRequest).
			WithField("CanonicalRequestBytes", spacedHex(canonicalRequest))
	}
	return e
}

// spacedHex returns "61 62" for "ab".
func spacedHex(s string) string { return fmt.Sprintf("% x", s) }

// importPrefix is the prefix of the headers with the date and the ETag of an imported version.
const importPrefix = "x-minio-source-"

// checkSigned refuses requests whose signature does not cover the host, or the headers that change
// the meaning of a request: anyone with a presigned URL could otherwise add a copy source, tags or
// a date in the past.
func (a Auth) checkSigned(r *http.Request) error {
	var missing []string
	if !a.signs("host") {
		missing = append(missing, "host")
	}
	for name := range r.Header {
		mustBeSigned := hasPrefixFold(name, "x-amz-") || hasPrefixFold(name, importPrefix)
		if !mustBeSigned || a.signs(name) {
			continue
		}
		lower := strings.ToLower(name)
		// The user of a presigned URL may add the hash of the body, unless the URL was signed for another hash.
		if a.Kind == QueryV4 && lower == "x-amz-content-sha256" {
			if a.PayloadHash == unsignedPayload || a.PayloadHash == r.Header.Get(name) {
				continue // only makes the check of the body stricter
			}
		}
		missing = append(missing, lower)
	}
	return notSigned(missing)
}

// notSigned returns the error for headers that must be signed, nil if there are none.
func notSigned(missing []string) error {
	if missing == nil {
		return nil
	}
	slices.Sort(missing)
	return s3err.AccessDenied.With("There were headers present in the request which were not signed").
		WithField("HeadersNotSigned", strings.Join(missing, ", "))
}

// repeats reports whether a name is in the list more than once, in any case.
func repeats(names []string) bool {
	lower := make([]string, 0, 16) // usually enough, so that nothing is allocated
	for _, name := range names {
		lower = append(lower, strings.ToLower(name))
	}
	slices.Sort(lower)
	return len(slices.Compact(lower)) < len(names)
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

func (a Auth) signs(header string) bool {
	return slices.ContainsFunc(a.SignedHeaders, func(s string) bool { return strings.EqualFold(s, header) })
}

// signingKey derives the signing key of the scope from a secret.
func (s Scope) signingKey(secret string) []byte {
	key := hmacSHA256([]byte("AWS4"+secret), s.Date)
	key = hmacSHA256(key, s.Region)
	key = hmacSHA256(key, s.Service)
	return hmacSHA256(key, terminator)
}

func (a Auth) stringToSign(canonicalRequest string) string {
	sum := sha256.Sum256([]byte(canonicalRequest))
	return algorithm + "\n" + a.Date.Format(longFormat) + "\n" + a.Scope.String() + "\n" + hex.EncodeToString(sum[:])
}

func hmacSHA256(key []byte, data string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(data))
	return mac.Sum(nil)
}
