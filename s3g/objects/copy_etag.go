package objects

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// hasUntrustedETag reports whether a copy must not inherit the ETag of its source. That can only happen with an
// imported source, because the importer has chosen its ETag. Such an ETag is trusted only if it can be recomputed: from
// the ETags of the parts, or else by reading the bytes. With SSE-C and SSE-KMS, ETags are random, so any will do.
func (s *Service) hasUntrustedETag(r *request.Request, from *client.Object) (bool, error) {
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
		if err != nil {
			return false, err
		}
		// An append to an imported object turns that object into the first part, along with its imported ETag. An ETag
		// that is computed from such a part proves nothing.
		return etag != from.ETag || parts[0].ForeignETag, nil
	}
	digests, err := s.digestSource(r, from, nil, "") // no customer key, and no checksum besides the MD5
	if err != nil {
		return false, err
	}
	return digests.ETag != from.ETag, nil
}
