package state

import (
	"bytes"
	"math"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Bounds of an Encryption, so that a row stays small and sizes can be computed.
const (
	maxCipherSize     = 1 << 50 // plain bytes; cannot overflow even with chunks of one byte
	maxCipherChunk    = 16 << 20
	maxCipherOverhead = 4 << 10
	maxSalt           = 64
	maxWrappedKey     = 4 << 10
	maxCipherContext  = 8 << 10
)

// storedSize returns how many bytes a plaintext of the given size takes once it is encrypted. Each chunk, including a
// partial last one, grows by e.Overhead. e is nil if the data are not encrypted.
func storedSize(e *ompb.Encryption, size uint64) uint64 {
	if e == nil {
		return size
	}
	if size > maxCipherSize {
		return math.MaxUint64 // avoids an overflow below, and matches the size of no real blocks
	}
	chunk := uint64(e.Chunk)
	chunks := size / chunk
	if size%chunk != 0 {
		chunks++
	}
	return size + chunks*uint64(e.Overhead)
}

// checkEncryption checks the encryption e of new data in b. If the bucket has default encryption, e must
// not be nil.
func checkEncryption(b *ompb.BucketInfo, e *ompb.Encryption) error {
	switch {
	case e == nil && b.Encryption != nil:
		return ozerr.New(ozerr.EncryptionRequired, "bucket %q encrypts by default: write to it through S3", b.Name)
	case e == nil:
		return nil
	case e.Kind == "SSE-C" && b.BlocksCustomerKeys:
		return ozerr.New(ozerr.PermissionDenied, "bucket %q blocks encryption with keys of the customer", b.Name)
	case e.Kind == "", e.Chunk < 1, e.Chunk > maxCipherChunk, e.Overhead > maxCipherOverhead:
		return ozerr.New(ozerr.InvalidRequest, "invalid encryption %q with chunks of %d+%d bytes", e.Kind, e.Chunk,
			e.Overhead)
	case len(e.Salt) > maxSalt, len(e.WrappedKey) > maxWrappedKey, len(e.Context) > maxCipherContext:
		return ozerr.New(ozerr.InvalidRequest, "the encryption has a key, salt or context that is too long")
	}
	return checkShort(e.Kind, e.Algorithm, e.KeyId, e.KeyChecksum, e.CustomerKeyMd5)
}

// checkEncryption checks an upload against the present settings of its bucket, which may have changed since the upload
// began. The error is never EncryptionRequired, because a retry would not help.
func (u *upload) checkEncryption() error {
	if u.info.Encryption == nil && u.bucket.Encryption != nil {
		return ozerr.New(ozerr.InvalidRequest, "bucket %q now encrypts by default: begin a new upload", u.bucket.Name)
	}
	return checkEncryption(u.bucket, u.info.Encryption)
}

// sameDataKey reports whether bytes with these encryptions can be parts of one object.
func sameDataKey(a, b *ompb.Encryption) bool {
	if a == nil || b == nil {
		return a == b
	}
	sameKey := a.Kind == b.Kind && bytes.Equal(a.WrappedKey, b.WrappedKey)
	return sameKey && sameChunks(a, b)
}

func sameChunks(a, b *ompb.Encryption) bool {
	return a.Chunk == b.Chunk && a.Overhead == b.Overhead
}

// checkSalt checks that a part has a salt if, and only if, its upload is encrypted.
func checkSalt(e *ompb.Encryption, salt []byte) error {
	if len(salt) > maxSalt || (e == nil) != (len(salt) == 0) {
		return ozerr.New(ozerr.InvalidRequest, "the part is not encrypted like its upload")
	}
	return nil
}

// copiedEncryption returns the encryption settings for a copy of an object in the bucket destination.
//
// The copy shares the encrypted bytes of its source, and so needs the same data key. By default it inherits the
// source's settings. Alternatively, the sender reads the data key, wraps it anew, and passes it in r.Encryption.
func copiedEncryption(destination *ompb.BucketInfo, r *ompb.CopyKey,
	source *ompb.Encryption) (*ompb.Encryption, error) {
	rewrapped := r.Encryption
	if rewrapped == nil {
		return source, checkEncryption(destination, source)
	}

	// If the source was overwritten after the sender read it, the data key would not fit the copied bytes. So the
	// request must be conditional on the source's generation, a number that changes with each write.
	if r.SourceCondition.GetIfGeneration() == 0 {
		return nil, ozerr.New(ozerr.InvalidRequest, "a copy with a different key must name the source's generation")
	}
	hasSameChunks := source != nil && sameChunks(rewrapped, source)
	fitsSharedBytes := hasSameChunks && bytes.Equal(rewrapped.Salt, source.Salt)
	if !fitsSharedBytes {
		return nil, ozerr.New(ozerr.InvalidRequest, "the encryption of the copy does not match that of the source")
	}
	return rewrapped, checkEncryption(destination, rewrapped)
}
