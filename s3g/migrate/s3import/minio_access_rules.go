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

// isSourceMinIO reports whether the source is a real MinIO, whose rules for ACLs and bucket policies differ from AWS's.
func (b *bucketImport) isSourceMinIO(ctx context.Context) (bool, error) {
	if !b.sourceHasAdminAPI {
		return false, nil
	}
	if b.from == nil { // the source is an export in MinIO's format, so there is no server to ask
		return true, nil
	}

	// Another Mini Ozone has MinIO's admin API too. Tell the two apart with GetPublicAccessBlock, an S3 operation that
	// MinIO does not implement.
	probe := request{Method: http.MethodGet, Bucket: b.name, Query: url.Values{"publicAccessBlock": {""}}}
	_, err := b.from.Send(ctx, probe)
	switch {
	case err == nil:
		return false, nil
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

// usablePolicy converts one of MinIO's bucket policies for the destination. Statements about particular users are left
// out, because they have no effect on MinIO. omitted describes those statements for the operator.
func usablePolicy(doc []byte) (usable []byte, omitted []string, err error) {
	usable, numbers, err := authz.BucketFromMinIO(doc)
	for _, n := range numbers {
		omitted = append(omitted, fmt.Sprintf("statement %d (for certain users) of the policy", n))
	}
	return usable, omitted, err
}
