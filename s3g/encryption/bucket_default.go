package encryption

import (
	"context"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// DefaultEncryption returns the default encryption of a bucket.
func DefaultEncryption(b client.Bucket) Spec {
	if b.Encryption == nil {
		return Spec{}
	}
	return Spec{Algorithm: b.Encryption.Algorithm, KeyID: b.Encryption.KeyID, bucketKey: b.Encryption.BucketKey,
		isDefault: true}
}

// CheckDefault checks and converts the default encryption of a bucket. The document must have one rule, which sets an
// encryption, blocks SSE-C, or both. The gateway must support that encryption, so that later PUT requests do not fail.
func (k *Service) CheckDefault(ctx context.Context,
	doc *s3xml.ServerSideEncryptionConfiguration) (e client.DefaultEncryption, err error) {
	if len(doc.Rules) != 1 {
		return e, s3err.MalformedXML
	}
	rule := &doc.Rules[0]
	switch blocked := strings.Join(rule.Blocked, " "); {
	case blocked == sse.KindCustomer:
		e.BlockCustomerKeys = true
	case blocked != "" && blocked != "NONE": // only SSE-C can be blocked
		return e, s3err.MalformedXML
	case blocked == "" && rule.Default == nil: // the rule is empty
		return e, s3err.MalformedXML
	}
	if rule.Default == nil {
		return e, nil
	}
	e.Algorithm = rule.Default.SSEAlgorithm
	e.KeyID = rule.Default.KMSMasterKeyID
	if rule.BucketKey != nil {
		e.BucketKey = *rule.BucketKey
	}
	switch e.Algorithm {
	case request.AlgorithmAES:
		if e.KeyID != "" {
			return e, s3err.Argument("ApplyServerSideEncryptionByDefault", "",
				"a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse")
		}
		return e, k.checkSupportsSSES3()
	case request.AlgorithmKMS:
		if k.cfg.KMS != nil { // try the key now, as MinIO does; a later failure is reported to the operator
			_, err = k.cfg.KMS.Wrap(ctx, e.KeyID, "", sse.NewDataKey())
			return e, kmsError(err)
		}
		return e, k.checkSupportsKMS()
	case request.AlgorithmDSSE:
		return e, noDualLayer()
	}
	return e, s3err.MalformedXML
}

func noDualLayer() error {
	return s3err.NotImplemented.With("Dual-layer server-side encryption (aws:kms:dsse) is not implemented.")
}

const (
	plainTTL        = 10 * time.Second
	maxPlainBuckets = 1000
)

// plainBuckets caches the names of buckets without default encryption, each with the time when the
// entry expires. So a small PUT does not have to read the bucket from om first. If another gateway
// sets a default, the entry is out of date for up to plainTTL. om then rejects unencrypted bytes
// (ozerr.EncryptionRequired), the client gets 503, and its next attempt is encrypted.
type plainBuckets = *lru.Cache[string, time.Time]
