// Package encryption encrypts and decrypts objects as requests and buckets say. Package sse defines the format.
package encryption

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/cache"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/payload"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// MasterKeys holds the settings of server-side encryption.
type MasterKeys struct {
	// ClusterKeys encrypt the data keys of SSE-S3. Without them, requests for SSE-S3 return 501.
	ClusterKeys *sse.Keyring
	// WhyNoKeys replaces the advice in that error, for a gateway that is not the store's own.
	WhyNoKeys string
	// ClusterKeysFile must keep the ClusterKeys for the next start; "" if the gateway need not watch a file.
	ClusterKeysFile string
	// KMS encrypts the data keys of SSE-KMS. Without it, requests for aws:kms return 501, unless StaticKMS lets
	// them use the cluster keys.
	KMS                  *sse.Vault
	StaticKMS            bool `conf:"mini.s3g.kms.static"`
	CustomerKeysOverHTTP bool `conf:"mini.s3g.sse.c.over.http"`
}

var errNoVault = errors.New("the gateway does not use Vault")

// Reason describes an error of a key for the operator.
func Reason(err error) string { return strings.TrimPrefix(err.Error(), "sse: ") }

// Try returns why a data key cannot be unwrapped, or nil.
func (m MasterKeys) Try(ctx context.Context, key client.DataKey) error {
	if !key.InVault {
		return m.ClusterKeys.Try(key.Kind, key.KeyID, key.Context, key.Wrapped)
	}
	if m.KMS == nil {
		return errNoVault
	}
	_, err := m.KMS.Unwrap(ctx, key.KeyID, key.Context, key.Wrapped)
	if errors.Is(err, sse.ErrKMSKey) {
		return fmt.Errorf("%w; the key or its version is not in Vault, or another key has its name there", err)
	}
	return err
}

// Service encrypts and decrypts objects.
type Service struct {
	cfg                MasterKeys
	store              storage.Store
	access             *access.Control
	UnencryptedBuckets plainBuckets

	failed        failedKeys
	fileLacksKeys atomic.Bool
}

// New returns the encryption of the objects in store.
func New(cfg MasterKeys, store storage.Store, who *access.Control) *Service {
	return &Service{
		cfg: cfg, store: store, access: who,
		UnencryptedBuckets: cache.NewCache[string, time.Time](maxPlainBuckets),
	}
}

// Encrypter encrypts the bytes of one object or part. The methods of a nil encrypter do not encrypt.
type Encrypter struct {
	key  sse.DataKey
	meta client.Encryption // including the salt
}

// WriteEncrypter returns the encryption of the object that r writes.
func (k *Service) WriteEncrypter(r *request.Request, on *request.Resource) (*Encrypter, error) {
	spec, err := k.WriterEncryption(r, on)
	if err != nil {
		return nil, err
	}
	return k.NewEncrypter(r.Context(), spec)
}

// NewEncrypter returns an Encrypter with a new data key. Its metadata holds that key, wrapped (encrypted) as
// spec demands. The result is nil if spec asks for no encryption, and must not be used after an error.
func (k *Service) NewEncrypter(ctx context.Context, spec Spec) (*Encrypter, error) {
	if spec.Empty() {
		return nil, nil
	}
	encrypter := &Encrypter{key: sse.NewDataKey()}
	var err error
	encrypter.meta, err = k.Wrap(ctx, encrypter.key, spec)
	// Readers need these parameters, besides the key, to decrypt the content.
	encrypter.meta.Chunk = sse.Chunk
	encrypter.meta.Overhead = sse.Overhead
	encrypter.meta.Salt = sse.NewSalt()
	return encrypter, err
}

// Wrap returns the wrapped data key, with the other properties to store with the object.
func (k *Service) Wrap(ctx context.Context, key sse.DataKey, spec Spec) (e client.Encryption, err error) {
	switch {
	case spec.Customer != nil:
		e = client.Encryption{
			Kind: sse.KindCustomer, Algorithm: request.AlgorithmAES, CustomerKeyMD5: spec.Customer.md5,
		}
		e.WrappedKey = sse.Wrap(spec.Customer.key, e.Kind, "", key)
	case spec.Algorithm == request.AlgorithmAES:
		if err := k.checkSupportsSSES3(); err != nil {
			return e, err
		}
		e = client.Encryption{Kind: sse.KindS3, Algorithm: request.AlgorithmAES}
		e.WrappedKey, e.KeyID = k.cfg.ClusterKeys.Wrap(key)
		e.KeyChecksum = k.cfg.ClusterKeys.Checksum(e.KeyID)
	default:
		if e, err = k.wrapForKMS(ctx, key, spec); err != nil {
			return e, err
		}
	}
	if k.mayOnlyDecrypt(&e) {
		return e, s3err.NotImplemented.Withf("A secure store does not encrypt with the public demo key. "+
			"Put a secret key before it with: echo OZONE_SSE_KEYS=k1:$(openssl rand -base64 32),%s ; keep a copy, and "+
			"restart the server with that variable, which Compose reads from .env: see docs/guides/encryption.md.",
			sse.DemoKeyLine())
	}
	return e, nil
}

// mayOnlyDecrypt reports whether a data key must not encrypt any more bytes, because it is no secret.
func (k *Service) mayOnlyDecrypt(e *client.Encryption) bool {
	return k.cfg.ClusterKeys.IsWrappedByDemoKey(e.Kind, e.KeyID, e.Context, e.WrappedKey) && k.access.Secure
}

// wrapForKMS encrypts a data key for aws:kms. It uses Vault if there is one, and otherwise the cluster keys.
func (k *Service) wrapForKMS(ctx context.Context, key sse.DataKey, spec Spec) (e client.Encryption, err error) {
	if err := k.checkSupportsKMS(); err != nil {
		return e, err
	}
	e = client.Encryption{
		Kind: sse.KindKMS, Algorithm: request.AlgorithmKMS, Context: spec.context, BucketKey: spec.bucketKey,
	}
	if k.cfg.KMS == nil {
		e.WrappedKey, e.KeyID, err = k.cfg.ClusterKeys.WrapKMS(spec.KeyID, spec.context, key)
		e.KeyChecksum = k.cfg.ClusterKeys.Checksum(e.KeyID)
		return e, kmsError(err)
	}
	wrapped, err := k.cfg.KMS.Wrap(ctx, spec.KeyID, spec.context, key)
	e.WrappedKey = wrapped.Ciphertext
	e.KeyID = wrapped.KeyID // Wrap names the key even if it fails
	e.KeyChecksum = wrapped.KeyChecksum
	if err != nil && ctx.Err() == nil { // a canceled request says nothing about Vault
		k.noteFailedWrap(spec, e.KeyID, err)
	}
	return e, kmsError(err)
}

// noteFailedWrap reports a failure of Vault to the operator, unless the client may simply have named a wrong key.
func (k *Service) noteFailedWrap(spec Spec, keyID string, err error) {
	if spec.isDefault || k.cfg.KMS.NeedsOperator(keyID, err) {
		k.failed.add(client.DataKey{KeyID: sse.VaultKeyName(keyID), InVault: true}, Reason(err))
	}
}

// kmsError converts a KMS error to the S3 error that AWS returns.
func kmsError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sse.ErrKMSKey):
		return s3err.KMSNotFound.Wrap(err)
	case errors.Is(err, sse.ErrKMSDenied):
		return s3err.AccessDenied.With("The KMS has refused the use of the key.").Wrap(err)
	}
	return s3err.ServiceUnavailable.Wrap(err)
}

// PartEncrypter returns the Encrypter for one part of a multipart upload, or nil if the upload is not
// encrypted.
func (k *Service) PartEncrypter(r *request.Request, upload *client.Upload) (*Encrypter, error) {
	// The bucket got a default encryption after the upload began. om would refuse the part too, but only after its
	// plain text is on the disks.
	if upload.Encryption == nil && upload.Bucket.Encryption != nil {
		return nil, ozerr.New(ozerr.InvalidRequest, "bucket %q now encrypts by default: begin a new upload",
			upload.Bucket.Name)
	}

	// This also applies to an unencrypted upload, for which uploadKey rejects a request with an SSE-C key.
	customerKey, err := k.uploadKey(r, upload)
	if err != nil {
		return nil, err
	}
	if upload.Encryption == nil {
		return nil, nil
	}

	// Like bytes that are appended to an object, a part uses the existing data key with a new salt.
	return k.AppendEncrypter(r.Context(), upload.Encryption, customerKey)
}

// AppendEncrypter returns the encryption for additional bytes of an object or upload. It uses the
// same data key with a new salt.
func (k *Service) AppendEncrypter(ctx context.Context, e *client.Encryption,
	customer *CustomerKey) (*Encrypter, error) {
	if k.mayOnlyDecrypt(e) {
		return nil, s3err.NotImplemented.With("This object or upload was begun with the public demo key, with which " +
			"a secure store does not encrypt. Upload it anew, with a secret key: see docs/guides/encryption.md.")
	}
	key, err := k.DataKey(ctx, e, customer)
	if err != nil {
		return nil, err
	}
	s := &Encrypter{key: key, meta: *e}
	s.meta.Salt = sse.NewSalt()
	return s, nil
}

// Reader returns the bytes of body in the form in which they are stored.
func (s *Encrypter) Reader(body io.Reader) io.Reader {
	if s == nil {
		return body
	}
	return sse.Encrypt(body, s.key, s.meta.Salt)
}

// Encryption returns the properties to store with the object.
func (s *Encrypter) Encryption() *client.Encryption {
	if s == nil {
		return nil
	}
	return &s.meta
}

// HasRandomETag reports whether bytes with this encryption, which may be nil, get a random ETag. As on AWS, the ETag is
// the MD5 of the plaintext only without encryption or with SSE-S3.
func HasRandomETag(e *client.Encryption) bool { return e != nil && e.Kind != sse.KindS3 }

// Digests returns the ETag, the size and the checksums of a body that has been read to its end. The receiver is nil for
// an object that is not encrypted.
func (s *Encrypter) Digests(body *payload.Body) (client.Digests, error) {
	digests, err := PlaintextDigests(body)
	if err != nil {
		return client.Digests{}, err
	}

	if HasRandomETag(s.Encryption()) {
		digests.ETag = randomETag()
	}
	return digests, nil
}

// PlaintextDigests returns the size and the checksums of a body that has been read to its end, with its MD5 as the
// ETag.
func PlaintextDigests(body *payload.Body) (client.Digests, error) {
	plaintext, err := body.Digests()
	if err != nil {
		return client.Digests{}, err
	}
	result := client.Digests{ETag: plaintext.MD5, Size: plaintext.Size}
	for _, sum := range plaintext.Checksums {
		checksum := client.Checksum{Algorithm: sum.Algorithm, Value: sum.Value, Type: request.FullObject}
		result.Checksums = append(result.Checksums, checksum)
	}
	return result, nil
}

// randomETag returns a random ETag in the form of an MD5.
func randomETag() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// DataKey decrypts the data key of an object or an upload. If one of the store's master keys fails to do so, the
// failure is also recorded for the operator.
func (k *Service) DataKey(ctx context.Context, meta *client.Encryption, customer *CustomerKey) (sse.DataKey, error) {
	key, err := k.unwrap(ctx, meta, customer)
	if err == nil {
		return key, nil
	}

	// Neither a canceled request nor a customer's wrong key says anything about the master keys.
	concernsOperator := ctx.Err() == nil && meta.Kind != sse.KindCustomer
	if concernsOperator {
		// err is meant for the S3 client. The background task retryMissingKeys tries the key again within seconds,
		// and fills in a reason for the operator.
		const reasonNotYetKnown = ""
		k.failed.add(meta.DataKey(), reasonNotYetKnown)
	}
	return key, err
}

// unwrap decrypts the data key in an object's encryption metadata. Depending on the kind of encryption, it uses the
// customer's key, a cluster key or Vault.
func (k *Service) unwrap(ctx context.Context, meta *client.Encryption, customer *CustomerKey) (sse.DataKey, error) {
	switch {
	case meta.Kind == sse.KindCustomer && customer != nil:
		const noKeyID = ""
		key, err := sse.Unwrap(customer.key, meta.Kind, noKeyID, meta.WrappedKey)
		if err != nil {
			// Unwrapping is the test of the customer's key, so a failure is taken to mean a wrong key.
			return key, s3err.AccessDenied.Wrap(err)
		}
		return key, nil

	case meta.Kind == sse.KindS3 && k.cfg.ClusterKeys != nil:
		return k.cfg.ClusterKeys.Unwrap(meta.KeyID, meta.WrappedKey)

	case meta.Kind == sse.KindKMS:
		// A store without Vault can serve SSE-KMS with its cluster keys. Those objects must stay readable after Vault
		// is added, so try the cluster keys first. UnwrapKMS simply returns false if ClusterKeys is nil.
		if key, ok := k.cfg.ClusterKeys.UnwrapKMS(meta.KeyID, meta.Context, meta.WrappedKey); ok {
			return key, nil
		}
		if k.cfg.KMS != nil && meta.DataKey().InVault {
			key, err := k.cfg.KMS.Unwrap(ctx, meta.KeyID, meta.Context, meta.WrappedKey)
			return key, kmsError(err)
		}
	}

	// None of the cases above had a key for this object.
	err := errors.New("no key for objects encrypted with " + meta.Kind + " is configured")
	return sse.DataKey{}, s3err.InternalError.Wrap(err)
}

// Read returns a reader for a range of an object's plaintext, and decrypts the object if necessary. customer is the
// client's key for an object with SSE-C.
func (k *Service) Read(ctx context.Context, object client.Object, customer *CustomerKey,
	offset, length int64) (client.Reader, error) {
	meta := object.Encryption
	if meta == nil {
		return k.store.ReadObject(ctx, object, offset, length), nil
	}
	key, err := k.DataKey(ctx, meta, customer)
	if err != nil {
		return nil, err
	}
	if meta.Overhead != sse.Overhead || meta.Chunk < 1 {
		return nil, s3err.InternalError.Wrap(errors.New("the object is encrypted in a form of a later version"))
	}

	// Decrypt gets only the parts that overlap the range, and counts all offsets from the first of these parts.
	overlapping, err := object.Parts.InRange(ctx, offset, length)
	if err != nil {
		return nil, err
	}
	parts := encryptedParts(&object, overlapping.Parts)

	// Encryption adds bytes, so that first part begins at different offsets in the plaintext and in the ciphertext.
	plainBase := overlapping.Offset
	cipherBase := overlapping.StoredOffset
	openCiphertext := func(cipherOffset, cipherLength int64) io.ReadCloser {
		return k.store.ReadObject(ctx, object, cipherBase+cipherOffset, cipherLength)
	}
	return sse.Decrypt(openCiphertext, key, int64(meta.Chunk), parts, offset-plainBase, length), nil
}

// encryptedParts returns the sizes and salts that are needed to decrypt the given parts of the object o. An object
// without parts is encrypted like a single part.
func encryptedParts(o *client.Object, parts []client.Part) []sse.Part {
	if o.Parts.Len() == 0 {
		return []sse.Part{{Size: o.Size, Salt: o.Encryption.Salt}}
	}
	out := make([]sse.Part, len(parts))
	for i, p := range parts {
		out[i] = sse.Part{Size: p.Size, Salt: p.Salt}
	}
	return out
}

// SetManagedEncryptionHeaders is SetEncryptionHeaders without those of SSE-C, which
// CompleteMultipartUpload does not return, as on AWS.
func SetManagedEncryptionHeaders(h http.Header, e *client.Encryption) {
	if e != nil && e.Kind != sse.KindCustomer {
		request.SetEncryptionHeaders(h, e)
	}
}

// checkSupportsSSES3 returns an error if the gateway does not support SSE-S3.
func (k *Service) checkSupportsSSES3() error {
	if k.cfg.ClusterKeys == nil && k.cfg.WhyNoKeys != "" {
		return s3err.NotImplemented.With(k.cfg.WhyNoKeys)
	}
	if k.cfg.ClusterKeys == nil {
		return s3err.NotImplemented.With("The receiving store has no key for server-side encryption. " +
			"Make one with: echo k1:$(openssl rand -base64 32). Keep a copy, and restart the server with the key in " +
			"OZONE_SSE_KEYS or ozone.s3g.sse.key.file: see docs/guides/encryption.md.")
	}
	return nil
}

// checkSupportsKMS returns an error if the gateway has no master keys for SSE-KMS.
func (k *Service) checkSupportsKMS() error {
	if hasExternalKMS := k.cfg.KMS != nil; hasExternalKMS {
		return nil
	}

	// The store's own master keys, which are meant for SSE-S3, can stand in for a KMS if the operator has enabled that.
	enabledInKeyFile := k.cfg.ClusterKeys != nil && k.cfg.ClusterKeys.ServesKMS()
	if k.cfg.StaticKMS || enabledInKeyFile {
		return k.checkSupportsSSES3()
	}
	return s3err.NotImplemented.With("Server-side encryption with aws:kms is not implemented: " +
		"no KMS is configured. Use AES256, or configure one: see docs/guides/encryption.md.")
}
