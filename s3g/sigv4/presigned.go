package sigv4

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// badQuery returns the error for invalid parameters of a version 4 presigned URL.
func badQuery(format string, args ...any) error {
	return s3err.AuthorizationQueryParametersError.Withf(format, args...)
}

func badQueryCredential(format string, args ...any) error {
	return badQuery("Error parsing the X-Amz-Credential parameter; "+format, args...)
}

// parseQueryV4 parses the signature of a presigned URL of version 4 into a. a.bodyHash is set only for requests to IAM
// and STS, whose signature covers the real body.
func parseQueryV4(r *http.Request, now time.Time, a Auth) (Auth, error) {
	q := r.URL.Query()
	for _, name := range [...]string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Signature", "X-Amz-Date",
		"X-Amz-SignedHeaders", "X-Amz-Expires"} {
		if q.Get(name) == "" {
			return Auth{}, badQuery("Query-string authentication version 4 requires the X-Amz-Algorithm, " +
				"X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.")
		}
	}
	a.Kind = QueryV4
	a.Signature = q.Get("X-Amz-Signature")
	a.SignedHeaders = strings.Split(q.Get("X-Amz-SignedHeaders"), ";")
	a.Asymmetric = q.Get("X-Amz-Algorithm") == algorithmECDSA
	if alg := q.Get("X-Amz-Algorithm"); alg != algorithm && !a.Asymmetric {
		return Auth{}, badQuery(`X-Amz-Algorithm only supports "AWS4-HMAC-SHA256 and AWS4-ECDSA-P256-SHA256"`)
	}
	if err := a.parseCredential(q.Get("X-Amz-Credential"), badQueryCredential); err != nil {
		return Auth{}, err
	}
	if a.AccessKey == "" {
		return Auth{}, badQueryCredential("a non-empty Access Key (AKID) must be provided in the credential.")
	}
	a.PayloadHash = a.bodyHash
	if a.bodyHash == "" { // a request to S3, not to the query API
		a.PayloadHash = presignedHash(r, a.SignedHeaders, q)
	}
	if err := a.parseLifetime(q, now); err != nil {
		return Auth{}, err
	}
	return a, nil
}

// presignedHash returns the payload hash that a presigned URL was signed with: that of the signed
// header or the parameter. Usually there is none.
func presignedHash(r *http.Request, signed []string, q url.Values) string {
	for _, name := range signed {
		if strings.EqualFold(name, "x-amz-content-sha256") {
			return r.Header.Get(name)
		}
	}
	if v := q.Get("X-Amz-Content-Sha256"); v != "" {
		return v
	}
	return unsignedPayload
}

// parseLifetime parses X-Amz-Date and X-Amz-Expires and compares them with now.
func (a *Auth) parseLifetime(q url.Values, now time.Time) error {
	var err error
	if a.Date, err = time.Parse(longFormat, q.Get("X-Amz-Date")); err != nil {
		return badQuery(`X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`)
	}
	if day := a.Date.Format(shortFormat); day != a.Scope.Date {
		return badQuery("Invalid credential date %q. This date is not the same as X-Amz-Date: %q.", a.Scope.Date, day)
	}
	seconds, err := strconv.ParseInt(q.Get("X-Amz-Expires"), 10, 64)
	switch {
	case err != nil:
		return badQuery("X-Amz-Expires should be a number")
	case seconds < 0:
		return badQuery("X-Amz-Expires must be non-negative")
	case seconds > int64(maxExpires/time.Second):
		return badQuery("X-Amz-Expires must be less than a week (in seconds); " +
			"that is, the given X-Amz-Expires must be less than 604800 seconds")
	}
	a.Deadline = a.Date.Add(time.Duration(seconds) * time.Second)
	switch {
	case a.Date.After(now.Add(maxSkew)):
		return s3err.AccessDenied.With("Request is not valid yet").
			WithField("X-Amz-Date", q.Get("X-Amz-Date")).
			WithField("ServerTime", serverTime(now))
	case seconds == 0 || !now.Before(a.Deadline):
		return expired(a.Deadline, now).WithField("X-Amz-Expires", q.Get("X-Amz-Expires"))
	}
	return nil
}

func expired(deadline, now time.Time) *s3err.Error {
	return s3err.AccessDenied.With("Request has expired").
		WithField("Expires", serverTime(deadline)).
		WithField("ServerTime", serverTime(now))
}
