package request

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const (
	SourceVersionHeader = "X-Amz-Copy-Source-Version-Id"
	SourceConditions    = "X-Amz-Copy-Source-" // prefix
)

// versionMark separates the source from its version. Any other question mark belongs to the key.
const versionMark = "?versionId="

// CopySource parses x-amz-copy-source: bucket/key or /bucket/key with an optional ?versionId, escaped as a query.
func CopySource(h http.Header) (client.KeyRef, error) {
	raw := h.Get("X-Amz-Copy-Source")
	source := raw
	version := ""
	if i := strings.LastIndex(raw, versionMark); i >= 0 {
		source = raw[:i]
		version = raw[i+len(versionMark):]
		if err := CheckVersion(version); err != nil {
			return client.KeyRef{}, err
		}
	}
	// As on AWS, "+" means a space, and goofys relies on that. But geesefs expects a literal plus, as on MinIO.
	// Without this exception, it could not rename files with a plus in their name.
	if strings.HasPrefix(h.Get("User-Agent"), "GeeseFS/") {
		source = strings.ReplaceAll(source, "+", "%2B")
	}
	// The value is decoded before it is split, because goofys escapes the slash after the bucket.
	plain, err := url.QueryUnescape(source)
	if err != nil {
		return client.KeyRef{}, badSource(raw)
	}
	name, key, _ := strings.Cut(strings.TrimPrefix(plain, "/"), "/")
	validKey := key != "" && objectkey.Valid(key)
	if !PlausibleBucket(name) || !validKey {
		return client.KeyRef{}, badSource(raw)
	}
	if err := CheckKey(key); err != nil {
		return client.KeyRef{}, err
	}
	return client.KeyRef{BucketRef: client.S3Bucket(name), Key: key, VersionID: version}, nil
}

// Source returns the source of the copy that r requests: the real key, and the point in time if below .snapshot/.
func (r *Request) Source() (client.KeyRef, error) {
	src, err := CopySource(r.Header)
	return r.SourceFolder.Key(src), err
}

func badSource(raw string) error {
	return s3err.Argument("x-amz-copy-source", Text(raw),
		"Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
}
