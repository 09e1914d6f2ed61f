// A secure store gives a new bucket a public access block that ignores public ACLs. In a bucket that an import creates,
// the source decides instead. In any bucket, that default is no difference from a source without a block.

package s3import

import (
	"bytes"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const (
	blockSetting     = "publicAccessBlock"
	ignoreFlag       = `<IgnorePublicAcls>true</IgnorePublicAcls>`
	ignorePublicACLs = `<PublicAccessBlockConfiguration>` + ignoreFlag + `</PublicAccessBlockConfiguration>`
)

// inspectBlock records whether the source knows public access blocks, and whether it is a real MinIO, whose rules for
// ACLs and bucket policies differ from AWS's. Another Mini Ozone has MinIO's admin API too, but MinIO has no blocks.
func (b *bucketImport) inspectBlock(ctx context.Context) error {
	if b.from == nil { // the source is an export in MinIO's format, so there is no server to ask
		b.sourceIsMinIO = b.sourceHasAdminAPI
		return nil
	}
	_, err := b.from.Send(ctx, request{Method: http.MethodGet, Bucket: b.name, Query: url.Values{blockSetting: {""}}})
	switch code := minio.ToErrorResponse(err).Code; {
	case code == "NotImplemented":
		b.sourceIsMinIO = b.sourceHasAdminAPI
	case err == nil || code == "NoSuchPublicAccessBlockConfiguration":
		b.sourceKnowsBlocks = true
	case s3client.Status(err)/100 != 4 && b.sourceHasAdminAPI: // otherwise, the comparison of the setting reports it
		return err
	}
	return nil
}

// replaceDefaultBlock prepares a bucket that the import has just created, and that is still empty.
func (b *bucketImport) replaceDefaultBlock(ctx context.Context) error {
	if b.sourceIsMinIO {
		// MinIO accepts x-amz-acl: public-read without an effect, so applications may send it with private objects.
		// The destination may be in open mode, and have no default.
		return b.to.set(ctx, b.name, blockSetting, []byte(ignorePublicACLs))
	}
	if !b.sourceKnowsBlocks { // such a store may ignore ACLs too
		return nil
	}
	// The source's block follows with the other settings. It has to wait for the policy, which it may reject.
	err := b.to.set(ctx, b.name, blockSetting, nil)
	if s3client.Status(err) == http.StatusForbidden { // a key that may only copy objects leaves the bucket as it is
		return nil
	}
	return err
}

// countsAsNoBlock reports whether the destination's block have is only the default, and does not stand against the
// source's block want. That is so unless want would let public ACLs take effect in an existing bucket.
func countsAsNoBlock(have, want []byte) bool {
	isDefault := have != nil && SameSetting(have, []byte(ignorePublicACLs))
	return isDefault && (want == nil || bytes.Contains(want, []byte(ignoreFlag)))
}

// publicAccessBlock has the switches of that setting.
type publicAccessBlock struct {
	XMLName xml.Name `xml:"PublicAccessBlockConfiguration"`

	BlockPublicAcls, IgnorePublicAcls, BlockPublicPolicy, RestrictPublicBuckets bool
}

// blockOf returns the switches in the document of a block. Without a document, all are off.
func blockOf(doc []byte) (block publicAccessBlock) {
	_ = xml.Unmarshal(doc, &block) // normalizeSetting has refused malformed ones
	block.XMLName = xml.Name{}
	return block
}

// withRestriction returns the document of a block with RestrictPublicBuckets turned on or off, nil if all is off then.
func withRestriction(doc []byte, on bool) []byte {
	block := blockOf(doc)
	block.RestrictPublicBuckets = on
	if block == (publicAccessBlock{}) {
		return nil
	}
	doc, _ = xml.Marshal(block) // it has only booleans
	return doc
}
