package sigv4

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// ParseForm parses the signature of a POST form (browser upload). It checks neither the signature nor the policy's
// expiry. field returns the value of a form field by its lower-case name, or "". A form with neither a signature nor a
// policy is anonymous. If it has only one of the two, parseFormV2 or parseFormV4 refuses it.
func ParseForm(field func(name string) string) (Auth, error) {
	has := func(name string) bool { return field(name) != "" }
	v4 := slices.ContainsFunc([]string{"x-amz-algorithm", "x-amz-credential", "x-amz-signature"}, has)
	v2 := has("awsaccesskeyid") || has("signature")
	signed := v4 || v2
	switch {
	case !signed && !has("policy"):
		return Auth{}, nil
	case v2 && !v4:
		return parseFormV2(field)
	}
	return parseFormV4(field)
}

// missingField returns AWS's error for the first of these fields that is missing.
func missingField(field func(string) string, names ...string) error {
	for _, name := range names {
		if field(strings.ToLower(name)) == "" {
			return s3err.Argument(name, "", "Bucket POST must contain a field named '"+name+
				"'.  If it is specified, please check the order of the fields.")
		}
	}
	return nil
}

func parseFormV4(field func(string) string) (Auth, error) {
	err := missingField(field, "policy", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Signature")
	if err != nil {
		return Auth{}, err
	}
	a := Auth{Kind: FormV4, Signature: field("x-amz-signature")}
	if v := field("x-amz-algorithm"); v != algorithm {
		return Auth{}, s3err.Argument("X-Amz-Algorithm", v, `X-Amz-Algorithm only supports "AWS4-HMAC-SHA256"`)
	}
	credential := field("x-amz-credential")
	bad := func(format string, args ...any) error {
		e := s3err.InvalidArgument.Withf("Error parsing the X-Amz-Credential parameter; "+format, args...)
		return e.WithField("ArgumentName", "X-Amz-Credential").WithField("ArgumentValue", credential)
	}
	if err := a.parseCredential(credential, bad); err != nil {
		return Auth{}, err
	}
	if a.AccessKey == "" {
		return Auth{}, bad("a non-empty Access Key (AKID) must be provided in the credential.")
	}
	date := field("x-amz-date")
	if a.Date, err = time.Parse(longFormat, date); err != nil {
		return Auth{}, s3err.Argument("X-Amz-Date", date,
			`X-Amz-Date must be in the ISO8601 Long Format "yyyyMMdd'T'HHmmss'Z'"`)
	}
	if day := a.Date.Format(shortFormat); day != a.Scope.Date {
		return Auth{}, bad("Invalid credential date %q. This date is not the same as X-Amz-Date: %q.",
			a.Scope.Date, day)
	}
	return a, nil
}

func parseFormV2(field func(string) string) (Auth, error) {
	if err := missingField(field, "policy", "AWSAccessKeyId", "signature"); err != nil {
		return Auth{}, err
	}
	return Auth{Kind: FormV2, AccessKey: field("awsaccesskeyid"), Signature: field("signature")}, nil
}

// VerifyForm verifies the signature of a POST form upload, in constant time. The signed text is policy: the form's
// policy field as it was sent, still in base64.
func (a Auth) VerifyForm(policy, secret string) error {
	var want, given []byte
	var err error
	switch a.Kind {
	case FormV4:
		want = hmacSHA256(a.Scope.signingKey(secret), policy)
		given, err = hex.DecodeString(a.Signature)
	case FormV2:
		mac := hmac.New(sha1.New, []byte(secret))
		mac.Write([]byte(policy))
		want = mac.Sum(nil)
		given, err = base64.StdEncoding.DecodeString(a.Signature)
	default:
		return s3err.AccessDenied
	}
	if err != nil || !hmac.Equal(want, given) {
		return a.mismatch(policy, "")
	}
	return nil
}
