package client

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// DefaultEncryption is the encryption of objects whose writer requests none.
type DefaultEncryption struct {
	Algorithm string // AES256, aws:kms
	KeyID     string
	BucketKey bool
	// BlockCustomerKeys sets Bucket.BlocksCustomerKeys in a BucketChange, also without an algorithm.
	BlockCustomerKeys bool
}

// Encryption describes how the stored bytes are encrypted, see ompb.Encryption. All sizes are
// those of the plain bytes. Only ReadObject counts stored bytes.
type Encryption struct {
	Kind           string // SSE-C, SSE-S3, SSE-KMS
	Algorithm      string
	KeyID          string
	KeyChecksum    string
	WrappedKey     []byte
	CustomerKeyMD5 string
	Chunk          int // plain bytes of a chunk
	Overhead       int // additional bytes of a stored chunk
	Salt           []byte
	Context        string
	BucketKey      bool
}

// StoredSize returns the size of a plaintext after encryption, which adds e.Overhead bytes to each chunk, including a
// partial last one. A nil e means no encryption.
func (e *Encryption) StoredSize(size int64) int64 {
	if e == nil {
		return size
	}
	chunk := int64(max(e.Chunk, 1))
	chunks := size / chunk
	if size%chunk != 0 {
		chunks++
	}
	return size + chunks*int64(e.Overhead)
}

func defaultEncryptionFrom(e *ompb.DefaultEncryption) *DefaultEncryption {
	if e == nil {
		return nil
	}
	return &DefaultEncryption{Algorithm: e.GetAlgorithm(), KeyID: e.GetKeyId(), BucketKey: e.GetBucketKey()}
}

func defaultEncryptionTo(e *DefaultEncryption) *ompb.DefaultEncryption {
	return &ompb.DefaultEncryption{
		Algorithm: e.Algorithm, KeyId: e.KeyID, BucketKey: e.BucketKey, BlockCustomerKeys: e.BlockCustomerKeys,
	}
}

func encryptionFrom(e *ompb.Encryption) *Encryption {
	if e == nil {
		return nil
	}
	return &Encryption{
		Kind: e.GetKind(), Algorithm: e.GetAlgorithm(), KeyID: e.GetKeyId(), WrappedKey: e.GetWrappedKey(),
		CustomerKeyMD5: e.GetCustomerKeyMd5(), Chunk: int(e.GetChunk()), Overhead: int(e.GetOverhead()),
		Salt: e.GetSalt(), Context: e.GetContext(), BucketKey: e.GetBucketKey(), KeyChecksum: e.GetKeyChecksum(),
	}
}

func encryptionTo(e *Encryption) *ompb.Encryption {
	if e == nil {
		return nil
	}
	return &ompb.Encryption{
		Kind: e.Kind, Algorithm: e.Algorithm, KeyId: e.KeyID, WrappedKey: e.WrappedKey,
		CustomerKeyMd5: e.CustomerKeyMD5, Chunk: limit32(e.Chunk), Overhead: limit32(e.Overhead),
		Salt: e.Salt, Context: e.Context, BucketKey: e.BucketKey, KeyChecksum: e.KeyChecksum,
	}
}
