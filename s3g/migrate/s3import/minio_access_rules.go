package s3import

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const ignorePublicACLs = `<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>` +
	`</PublicAccessBlockConfiguration>`

// isSourceMinIO reports whether the source decides about access like MinIO. Having MinIO's admin API does not prove
// that, because another Mini Ozone has it too. Only a real MinIO lacks public access blocks.
func (b *bucketImport) isSourceMinIO(ctx context.Context) (bool, error) {
	if !b.sourceHasAdminAPI {
		return false, nil
	}
	if b.from == nil { // the source is an export in MinIO's format, so there is no server to ask
		return true, nil
	}
	_, err := b.from.Send(ctx, request{Method: http.MethodGet, Bucket: b.name,
		Query: url.Values{"publicAccessBlock": {""}}})
	switch {
	case minio.ToErrorResponse(err).Code == "NotImplemented":
		return true, nil
	case s3client.Status(err)/100 == 4: // such as "not found": the source knows the operation
		return false, nil
	}
	return false, err
}

// ignoreACLsIfFromMinIO makes a new bucket ignore public ACLs if the source does. MinIO accepts the header
// x-amz-acl: public-read without an effect, so applications may send it with private objects.
func (b *bucketImport) ignoreACLsIfFromMinIO(ctx context.Context) error {
	if !b.sourceIsMinIO {
		return nil
	}
	return b.to.set(ctx, b.name, "publicAccessBlock", []byte(ignorePublicACLs))
}

// usablePolicy returns a bucket policy of MinIO with its language, and what it omits.
func usablePolicy(doc []byte) (usable []byte, omitted []string, err error) {
	usable, numbers, err := authz.BucketFromMinIO(doc)
	for _, n := range numbers {
		omitted = append(omitted, fmt.Sprintf("statement %d (for certain users) of the policy", n))
	}
	return usable, omitted, err
}
