// Mini Ozone and MinIO give a copy the ETag of its original. At other stores, and for objects that the target had
// already, the ETag also depends on the encryption and on the sizes of the parts. Then only the content can decide.

package replication

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"net/http"
	"slices"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const errIncomparable = refusal("the target has another ETag, and this command cannot decrypt the object to compare " +
	`the content. "ozone replicate resync" compares it, and "ozone replicate backlog" then lists what differs`)

// checkContent returns an error unless the object at the target has the content and the metadata of a version.
func (v *verifier) checkContent(ctx context.Context, ours *version, there s3client.Version) error {
	switch {
	case !ours.sameForm(there) || (!there.HasID() && !ours.sameMetadata(there)):
		return ours.difference(there)
	case ours.ETag == there.ETag || ours.Size == 0:
		return nil
	}
	parts, err := v.partsWithSums(ctx, ours)
	if err != nil {
		return err
	}
	request := there.Request(http.MethodGet, "")
	request.Header.Set("Accept-Encoding", "identity")
	resp, err := v.remote.Do(ctx, request)
	if err != nil {
		return unanswered(err)
	}
	defer resp.Body.Close()
	for _, part := range parts {
		if sum, err := md5Of(resp.Body, part.Size); err != nil {
			return unanswered(err)
		} else if sum != part.ETag {
			return ours.difference(there)
		}
	}
	return nil
}

// partsWithSums returns the parts of a version, at least one, with their MD5 sums as ETags.
func (v *verifier) partsWithSums(ctx context.Context, ours *version) (parts []client.Part, err error) {
	if parts = slices.Clone(ours.stored.Parts); len(parts) == 0 {
		parts = []client.Part{{Size: ours.Size, ETag: ours.ETag, ForeignETag: ours.stored.ForeignETag}}
	}
	var offset int64
	for i, part := range parts {
		if parts[i].ETag, err = v.sumOfPart(ctx, ours, part, offset); err != nil {
			return nil, err
		}
		offset += part.Size
	}
	return parts, nil
}

// sumOfPart returns the MD5 sum of a part at the source. It reads the part unless the ETag is that sum.
func (v *verifier) sumOfPart(ctx context.Context, ours *version, part client.Part, offset int64) (string, error) {
	if sum := ours.md5(part.ETag, part.ForeignETag); len(sum) == hex.EncodedLen(md5.Size) {
		return sum, nil
	} else if ours.stored.Encryption != nil {
		return "", errIncomparable
	}
	v.reading.Lock()
	defer v.reading.Unlock()
	content := v.source.ReadObject(ctx, ours.stored, offset, part.Size)
	defer content.Close()
	return md5Of(content, part.Size)
}

// md5Of returns the MD5 sum of the next n bytes, in the form of an ETag.
func md5Of(content io.Reader, n int64) (string, error) {
	sum := md5.New()
	_, err := io.CopyN(sum, content, n)
	return hex.EncodeToString(sum.Sum(nil)), err
}
