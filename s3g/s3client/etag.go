package s3client

import (
	"crypto/md5"
	"encoding/hex"
	"net/http"
	"strings"
)

// MD5In returns the MD5 of the content that an ETag states, or nil if the ETag is something else. h has the headers of
// the object. If it is nil, only the form of the ETag counts.
func MD5In(etag string, h http.Header) []byte {
	sum, err := hex.DecodeString(etag)
	if err != nil || len(sum) != md5.Size || HasOpaqueETag(h) {
		return nil
	}
	return sum
}

// HasOpaqueETag reports whether the ETag of an object with these headers does not depend on its content, as with
// SSE-KMS and SSE-C on AWS.
func HasOpaqueETag(h http.Header) bool {
	return strings.HasPrefix(h.Get(EncryptionHeader), "aws:kms") || h.Get(EncryptionHeader+"-Customer-Algorithm") != ""
}
