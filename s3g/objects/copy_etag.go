package objects

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// hasWrongETag reports whether the source of a copy was imported with an ETag that does not match its bytes. The
// sender has chosen that ETag, so a copy must not inherit it. An object without parts is read for the comparison. With
// SSE-C and SSE-KMS, ETags never follow from the bytes.
func (s *Service) hasWrongETag(r *request.Request, from *client.Object) (bool, error) {
	hasRandomETag := from.Encryption != nil && from.Encryption.Kind != sse.KindS3
	if !from.ForeignETag || hasRandomETag {
		return false, nil
	}
	if from.Parts.Len() > 0 {
		parts, err := from.Parts.All(r.Context())
		if err != nil {
			return false, err
		}
		etag, err := client.ETagOfParts(parts)
		// If the ETags of the parts were imported too, an ETag that is computed from them proves nothing.
		return etag != from.ETag || parts[0].ForeignETag, err
	}
	digests, err := s.digestSource(r, from, nil, "") // no customer key, and no checksum besides the MD5
	return digests.ETag != from.ETag, err
}
