package encryption

import (
	"context"
	"strings"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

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

// CheckDefault validates the default encryption of a bucket, and converts it to the form in which it is stored. The
// document must have exactly one rule, which sets an encryption, says whether SSE-C is blocked, or does both.
func (k *Service) CheckDefault(ctx context.Context,
	doc *s3xml.ServerSideEncryptionConfiguration) (client.DefaultEncryption, error) {
	var setting client.DefaultEncryption
	if len(doc.Rules) != 1 {
		return setting, s3err.MalformedXML
	}
	rule := &doc.Rules[0]

	// The list of blocked encryption types may have at most one entry. A longer list ends up in the default case.
	switch strings.Join(rule.Blocked, " ") {
	case sse.KindCustomer:
		setting.BlockCustomerKeys = true
	case "NONE": // explicitly blocks nothing
	case "":
		if rule.Default == nil { // the rule is empty
			return setting, s3err.MalformedXML
		}
	default:
		return setting, s3err.MalformedXML
	}
	if rule.Default == nil {
		return setting, nil
	}

	setting.Algorithm = rule.Default.SSEAlgorithm
	setting.KeyID = rule.Default.KMSMasterKeyID
	if rule.BucketKey != nil {
		setting.BucketKey = *rule.BucketKey
	}
	return setting, k.checkUsableAsDefault(ctx, setting.Algorithm, setting.KeyID)
}

// checkUsableAsDefault returns an error if the gateway cannot encrypt with the algorithm and the KMS key. As the
// default of a bucket, such an encryption would make later PUT requests fail.
func (k *Service) checkUsableAsDefault(ctx context.Context, algorithm, keyID string) error {
	switch algorithm {
	case request.AlgorithmAES:
		if keyID != "" {
			return s3err.Argument("ApplyServerSideEncryptionByDefault", "",
				"a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse")
		}
		_, err := k.Wrap(ctx, sse.NewDataKey(), Spec{Algorithm: algorithm})
		return err
	case request.AlgorithmKMS:
		// Test the KMS key by wrapping a throwaway data key, as MinIO does.
		if k.cfg.KMS == nil { // the cluster keys may serve aws:kms
			_, err := k.Wrap(ctx, sse.NewDataKey(), Spec{Algorithm: algorithm, KeyID: keyID})
			return err
		}
		const noEncryptionContext = ""
		_, err := k.cfg.KMS.Wrap(ctx, keyID, noEncryptionContext, sse.NewDataKey())
		return kmsError(err)
	case request.AlgorithmDSSE:
		return noDualLayer()
	}
	return s3err.MalformedXML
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
type plainBuckets = simplelru.LRUCache[string, time.Time]
