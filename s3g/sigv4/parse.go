// Package sigv4 parses and verifies the signatures of S3 requests: AWS Signature
// Version 4 and 2, in the Authorization header and in the query (presigned URLs),
// and the signature chain of aws-chunked bodies.
//
// Parse only refuses malformed and expired signatures, which is sufficient in open mode. Verify,
// Fresh and ChunkSigner are for secure mode.
package sigv4

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Kind is the kind of signature of a request.
type Kind int

// The kinds of signature.
const (
	Anonymous Kind = iota
	HeaderV4
	QueryV4 // presigned
	HeaderV2
	QueryV2 // presigned
	FormV4  // a POST form's policy
	FormV2
)

// String names the kind for logs and tests.
func (k Kind) String() string {
	return [...]string{"anonymous", "v4 header", "v4 query", "v2 header", "v2 query", "v4 form", "v2 form"}[k]
}

const (
	algorithm      = "AWS4-HMAC-SHA256"
	algorithmECDSA = "AWS4-ECDSA-P256-SHA256" // SigV4A, which is parsed but not verified
	terminator     = "aws4_request"
	longFormat     = "20060102T150405Z"
	shortFormat    = "20060102"

	// unsignedPayload is the payload hash of a body that the signature does not cover.
	unsignedPayload = "UNSIGNED-PAYLOAD"

	maxSkew    = 15 * time.Minute
	maxExpires = 7 * 24 * time.Hour
)

// Scope is the credential scope of a version 4 signature.
type Scope struct {
	Date            string // YYYYMMDD
	Region, Service string
}

// String returns the scope as it is signed.
func (s Scope) String() string {
	return s.Date + "/" + s.Region + "/" + s.Service + "/" + terminator
}

// Auth holds the properties of a request's signature.
type Auth struct {
	Kind          Kind
	AccessKey     string   // "" for Anonymous
	Scope         Scope    // version 4
	SignedHeaders []string // version 4, as listed
	Signature     string
	Date          time.Time // of the signature; zero for QueryV2
	Deadline      time.Time // presigned: when it expires
	PayloadHash   string    // version 4: the signed hash
	bodyHash      string    // of a request to the query API; "" for S3
	Asymmetric    bool      // SigV4A, which Verify cannot check

	// HostBucket must be set before Verify if the bucket is in the host name. Version 2 signs it
	// as part of the path.
	HostBucket string
	// Keys may be set before Verify, to save time.
	Keys *KeyCache
}

// Parse parses the signature of r without verifying it. The error for a malformed or expired one
// is an *s3err.Error with AWS's code. A request without a signature is Anonymous.
func Parse(r *http.Request, now time.Time) (Auth, error) { return parse(r, now, Auth{}) }

// ParseQueryAPI is Parse for requests to IAM and STS. Most clients do not send the hash of the
// body, so the caller passes it.
func ParseQueryAPI(r *http.Request, now time.Time, bodyHash string) (Auth, error) {
	return parse(r, now, Auth{bodyHash: bodyHash})
}

// parse parses the signature in the Authorization header or in the query. An unsigned request yields the zero Auth.
//
// base is the initial value of the result for Signature Version 4. Requests to IAM and STS use it to pass in the hash
// of their body. For S3 it is empty.
func parse(r *http.Request, now time.Time, base Auth) (Auth, error) {
	header := r.Header.Get("Authorization")
	presigned := presignedKind(r.URL.RawQuery)
	switch {
	case header != "" && presigned != Anonymous:
		return Auth{}, s3err.Argument("Authorization",
			header, "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, "+
				"Signature query string parameter or the Authorization header should be specified")
	case presigned == QueryV4:
		return parseQueryV4(r, now, base)
	case presigned == QueryV2:
		return parseQueryV2(r, now)
	case header == "":
		return Auth{}, nil
	}
	return parseHeader(r, header, now, base)
}

// presignedKind tells by a raw query whether the URL is presigned: QueryV4, QueryV2 or Anonymous. Version 4 wins if
// there are parameters of both. To save time, only names with escapes are decoded.
func presignedKind(raw string) Kind {
	kind := Anonymous
	for raw != "" {
		var pair string
		pair, raw, _ = strings.Cut(raw, "&")
		name, _, _ := strings.Cut(pair, "=")
		if strings.IndexByte(name, '%') >= 0 {
			name, _ = url.QueryUnescape(name) // "" for an invalid escape
		}
		switch name {
		case "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature":
			return QueryV4
		case "AWSAccessKeyId", "Signature":
			kind = QueryV2
		}
	}
	return kind
}

// parseHeader parses the Authorization header.
func parseHeader(r *http.Request, header string, now time.Time, a Auth) (Auth, error) {
	scheme, rest, ok := strings.Cut(header, " ")
	if !ok {
		return Auth{}, s3err.Argument("Authorization", header,
			"Authorization header is invalid -- one and only one ' ' (space) required")
	}
	switch scheme {
	case algorithm, algorithmECDSA:
		a.Kind = HeaderV4
		a.Asymmetric = scheme == algorithmECDSA
		return parseHeaderV4(r, rest, a, now)
	case "AWS":
		return parseHeaderV2(r, header, rest)
	}
	return Auth{}, s3err.Argument("Authorization", header, "Unsupported Authorization Type")
}

// malformed returns the error for an invalid Authorization header of version 4.
func malformed(format string, args ...any) error {
	return s3err.AuthorizationHeaderMalformed.Withf("The authorization header is malformed; "+format, args...)
}

// parseHeaderV4 completes auth from an Authorization header of version 4, and from the headers with the date and the
// payload hash. components is the part of the Authorization header after the name of the algorithm.
func parseHeaderV4(r *http.Request, components string, auth Auth, now time.Time) (Auth, error) {
	credential, err := auth.parseComponents(components)
	if err != nil {
		return Auth{}, err
	}
	newError := malformed // parseCredential also serves presigned URLs, which have a different error code
	if err := auth.parseCredential(credential, newError); err != nil {
		return Auth{}, err
	}
	if auth.AccessKey == "" {
		return Auth{}, s3err.AuthorizationHeaderMalformed
	}

	if auth.Date, err = requestDate(r.Header); err != nil {
		return Auth{}, err
	}
	if err := auth.checkCredentialDate(now); err != nil {
		return Auth{}, err
	}

	// Requests to IAM and STS may omit the header, because the gateway has hashed their body itself.
	auth.PayloadHash = cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), auth.bodyHash)
	if auth.PayloadHash == "" {
		return Auth{}, s3err.InvalidRequest.With("Missing required header for this request: x-amz-content-sha256")
	}
	return auth, nil
}

// checkCredentialDate returns an error unless the credential names the same day as the timestamp of the request.
func (a *Auth) checkCredentialDate(now time.Time) error {
	requestDay := a.Date.Format(shortFormat)
	if requestDay == a.Scope.Date {
		return nil
	}

	// One of the two dates is wrong. If the timestamp is far from our clock, blame the timestamp.
	if skewErr := a.Fresh(now); skewErr != nil {
		return skewErr
	}
	return malformed("Invalid credential date %q. This date is not the same as X-Amz-Date: %q.",
		a.Scope.Date, requestDay)
}

// parseComponents parses `Credential=…, SignedHeaders=…, Signature=…`.
func (a *Auth) parseComponents(rest string) (credential string, err error) {
	for component := range strings.SplitSeq(rest, ",") {
		component = strings.TrimSpace(component)
		name, value, ok := strings.Cut(component, "=")
		switch {
		case !ok:
			return "", malformed("the authorization component %q is malformed.", component)
		case name == "Credential":
			credential = value
		case name == "SignedHeaders":
			a.SignedHeaders = strings.Split(value, ";")
			if value == "" {
				a.SignedHeaders = nil
			}
		case name == "Signature":
			a.Signature = value
		}
	}
	switch {
	case credential == "":
		return "", malformed("missing Credential.")
	case len(a.SignedHeaders) == 0:
		return "", malformed("missing SignedHeaders.")
	case a.Signature == "":
		return "", malformed("missing Signature.")
	}
	return credential, nil
}

// parseCredential parses the credential of a signature into a.AccessKey and a.Scope. malformed builds the error for an
// invalid credential. There are two formats:
//
//	ACCESSKEY/YYYYMMDD/REGION/SERVICE/aws4_request   SigV4
//	ACCESSKEY/YYYYMMDD/SERVICE/aws4_request          SigV4A (a.Asymmetric), which has its regions in a header
func (a *Auth) parseCredential(credential string, malformed func(string, ...any) error) error {
	// Count the fields from the right, because the access key may be a Kerberos principal that contains a slash.
	fields := strings.Split(credential, "/")
	scopeLen := 4
	if a.Asymmetric {
		scopeLen = 3
	}
	scopeStart := len(fields) - scopeLen
	if scopeStart <= 0 {
		return malformed(`the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".`)
	}

	a.AccessKey = strings.Join(fields[:scopeStart], "/")
	scope := fields[scopeStart:]
	a.Scope.Date = scope[0]
	if !a.Asymmetric {
		a.Scope.Region = scope[1] // many clients for MinIO leave it empty
	}
	a.Scope.Service = scope[scopeLen-2]

	if _, err := time.Parse(shortFormat, a.Scope.Date); err != nil {
		return malformed(`incorrect date format %q. This date in the credential must be in the format "yyyyMMdd".`,
			a.Scope.Date)
	}
	if last := scope[scopeLen-1]; last != terminator {
		return malformed(`incorrect terminal %q. This endpoint uses "aws4_request".`, last)
	}
	if !a.isSignedForRightService() {
		return malformed(`incorrect service %q. This endpoint belongs to "s3".`, a.Scope.Service)
	}
	return nil
}

// isSignedForRightService reports whether the signature's scope names the service that the request was sent to.
func (a *Auth) isSignedForRightService() bool {
	// Requests to IAM and STS are parsed by ParseQueryAPI, the only function that sets bodyHash.
	if isForIAMOrSTS := a.bodyHash != ""; isForIAMOrSTS {
		return a.Scope.Service == "iam" || a.Scope.Service == "sts"
	}
	return a.Scope.Service == "s3"
}

func serverTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05Z") }
