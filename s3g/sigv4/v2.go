package sigv4

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// parseHeaderV2 parses `AWS AKID:signature`. rest is the header after "AWS ".
func parseHeaderV2(r *http.Request, header, rest string) (Auth, error) {
	var key, signature string
	if colon := strings.LastIndexByte(rest, ':'); colon >= 0 { // the last one, because the access key may have one too
		key = rest[:colon]
		signature = rest[colon+1:]
	}
	switch {
	case signature == "" || strings.ContainsAny(rest, " \t"):
		return Auth{}, s3err.Argument("Authorization", header,
			"AWS authorization header is invalid.  Expected AwsAccessKeyId:signature")
	case key == "":
		return Auth{}, s3err.AuthorizationHeaderMalformed
	}
	date, err := requestDate(r.Header)
	if err != nil {
		return Auth{}, err
	}
	return Auth{Kind: HeaderV2, AccessKey: key, Signature: signature, Date: date}, nil
}

func parseQueryV2(r *http.Request, now time.Time) (Auth, error) {
	q := r.URL.Query()
	a := Auth{Kind: QueryV2, AccessKey: q.Get("AWSAccessKeyId"), Signature: q.Get("Signature")}
	expires := q.Get("Expires")
	if slices.Contains([]string{a.AccessKey, a.Signature, expires}, "") {
		return Auth{}, s3err.AccessDenied.With(
			"Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
	}
	seconds, err := strconv.ParseInt(expires, 10, 64)
	if err != nil {
		return Auth{}, s3err.AccessDenied.Withf("Invalid date (should be seconds since epoch): %s", expires)
	}
	a.Deadline = time.Unix(seconds, 0).UTC()
	if !now.Before(a.Deadline) {
		return Auth{}, expired(a.Deadline, now)
	}
	return a, nil
}

// verifyV2 tries all forms that clients are known to sign: the path as sent or in canonical
// escapes, the path of a bucket with or without a slash at the end (botocore signs one that it
// does not send), and `?uploads=` with or without the equals sign.
func (a Auth) verifyV2(r *http.Request, secret string) error {
	if err := checkSignedV2(r.Header); err != nil {
		return err
	}
	given, err := base64.StdEncoding.DecodeString(a.Signature)
	if err != nil {
		return a.mismatch("", "")
	}
	first := "" // the usual form of the string to sign, for the error
	for _, path := range a.pathFormsV2(r.URL) {
		for _, keepEmpty := range [...]bool{true, false} {
			s := a.stringToSignV2(r, path, keepEmpty)
			mac := hmac.New(sha1.New, []byte(secret))
			mac.Write([]byte(s))
			if hmac.Equal(mac.Sum(nil), given) {
				return nil
			}
			if first == "" {
				first = s
			}
		}
	}
	return a.mismatch(first, "")
}

// checkSignedV2 refuses a request with a version 2 signature if it has any x-minio-source-* header (importPrefix).
//
// These headers set the date and the ETag of an imported version. They must be signed, or anyone with a presigned URL
// could backdate an object. But the only extension headers that version 2 can sign are those named x-amz-*.
func checkSignedV2(header http.Header) error {
	var unsigned []string
	for name := range header {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, importPrefix) {
			unsigned = append(unsigned, lower)
		}
	}
	return notSigned(unsigned) // nil for an empty list
}

// pathFormsV2 returns the spellings of the path that a client may have signed with version 2. For "/bucket" they
// include "/bucket/", because botocore signs a slash that it does not send.
func (a Auth) pathFormsV2(u *url.URL) []string {
	forms := pathForms(u)
	oneSegment := len(forms[0]) > 1 && strings.LastIndexByte(forms[0], '/') == 0
	// If the bucket is in the host name, the only segment is a key.
	if oneSegment && a.HostBucket == "" {
		for _, form := range forms { // range does not see the appended forms
			forms = append(forms, form+"/")
		}
	}
	return forms
}

// stringToSignV2 returns the text that Signature Version 2 signs. A subresource that was sent as "?uploads=" stays so
// with keepEqualsSign, and otherwise becomes "?uploads".
func (a Auth) stringToSignV2(r *http.Request, path string, keepEqualsSign bool) string {
	isPresigned := a.Kind == QueryV2
	date := r.Header.Get("Date")
	switch {
	case isPresigned: // a presigned URL signs its expiry instead of a date
		date = strconv.FormatInt(a.Deadline.Unix(), 10)
	case r.Header.Get("X-Amz-Date") != "":
		date = "" // the signature has x-amz-date instead
	}
	header := r.Header
	if isPresigned {
		header = withQueryHeaders(r)
	}
	var b strings.Builder
	for _, line := range [...]string{r.Method, header.Get("Content-Md5"), header.Get("Content-Type"), date} {
		b.WriteString(line)
		b.WriteByte('\n')
	}
	writeAmzHeaders(&b, header)
	if a.HostBucket != "" { // a bucket in the host name is signed as if it began the path
		b.WriteByte('/')
		b.WriteString(a.HostBucket)
	}
	b.WriteString(path)
	writeSubresources(&b, r.URL.RawQuery, keepEqualsSign)
	return b.String()
}

// withQueryHeaders returns the headers that a presigned URL of version 2 signs. These are the real headers of r, plus
// query parameters that stand for headers, such as x-amz-acl=private. A real header takes precedence.
//
// Names are matched case-insensitively. Otherwise somebody could add "X-AMZ-ACL" to a URL without invalidating its
// signature.
func withQueryHeaders(r *http.Request) http.Header {
	h := r.Header.Clone()
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name, err1 := url.QueryUnescape(name)
		value, err2 := url.QueryUnescape(value)
		if err1 != nil || err2 != nil {
			continue // as url.ParseQuery does with a malformed pair
		}
		key := http.CanonicalHeaderKey(name)
		if IsHeaderParam(QueryV2, name) && r.Header[key] == nil {
			h[key] = append(h[key], value)
		}
	}
	return h
}

// IsHeaderParam reports whether a parameter of a presigned URL is a header: x-amz-* in both
// versions, and Content-Type and Content-MD5 in version 2.
func IsHeaderParam(kind Kind, name string) bool {
	if len(name) > len("x-amz-") && hasPrefixFold(name, "x-amz-") {
		return true
	}
	if kind != QueryV2 {
		return false
	}
	return strings.EqualFold(name, "content-type") || strings.EqualFold(name, "content-md5")
}

// writeAmzHeaders writes the x-amz-* headers in the form that Signature Version 2 signs: one line "name:value1,value2"
// for each header, sorted by lowercase name.
func writeAmzHeaders(b *strings.Builder, h http.Header) {
	var names []string
	for name := range h {
		if strings.HasPrefix(name, "X-Amz-") {
			names = append(names, strings.ToLower(name))
		}
	}
	slices.Sort(names)
	for _, name := range names {
		b.WriteString(name)
		b.WriteByte(':')
		for i, v := range h.Values(name) {
			if i > 0 {
				b.WriteByte(',')
			}
			b.WriteString(strings.TrimSpace(v))
		}
		b.WriteByte('\n')
	}
}

// signedParameters are the query parameters that version 2 signs, sorted.
var signedParameters = []string{
	"accelerate", "acl", "analytics", "cors", "defaultObjectAcl", "delete", "encryption", "inventory",
	"legal-hold", "lifecycle", "location", "logging", "metrics", "notification", "object-lock", "ownershipControls",
	"partNumber", "policy", "policyStatus", "publicAccessBlock", "replication", "requestPayment",
	"response-cache-control", "response-content-disposition", "response-content-encoding",
	"response-content-language", "response-content-type", "response-expires", "restore", "retention",
	"select", "select-type", "storageClass", "tagging", "torrent", "uploadId", "uploads",
	"versionId", "versioning", "versions", "website",
}

// SignsV2 reports whether version 2 covers the query parameter that selects an operation. Anyone with a presigned URL
// can add one that it does not cover. list-type only selects the form of a listing.
func SignsV2(selector string) bool {
	if selector == "" || selector == "list-type" {
		return true
	}
	_, ok := slices.BinarySearch(signedParameters, selector)
	return ok
}

// writeSubresources writes the query parameters that version 2 signs, sorted, as `?name=value&…`. Names are decoded
// first, so that "%61cl" cannot keep "acl" out of the signature. With keepEmpty, a parameter sent as `name=` keeps its
// equals sign.
func writeSubresources(b *strings.Builder, raw string, keepEmpty bool) {
	var found []string
	for pair := range strings.SplitSeq(raw, "&") {
		name, value, equals := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(name); err == nil {
			name = plain
		}
		if _, ok := slices.BinarySearch(signedParameters, name); !ok {
			continue
		}
		if v, err := url.QueryUnescape(value); err == nil {
			value = v
		}
		keepsEquals := equals && keepEmpty
		if value != "" || keepsEquals {
			name += "=" + value
		}
		found = append(found, name)
	}
	slices.Sort(found)
	if len(found) > 0 {
		b.WriteString("?" + strings.Join(found, "&"))
	}
}
