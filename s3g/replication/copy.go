package replication

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Limits of S3, in bytes.
const (
	minPart = 5 << 20
	maxPut  = 5 << 30
)

const partsAtOnce = 4

// upload writes the version to the target, with its content and all its metadata except the ACL.
func (v *version) upload(ctx context.Context) error {
	if err := v.checkEncryption(ctx); err != nil {
		return err
	}
	storedParts, err := v.stored.Parts.All(ctx)
	if err != nil {
		return err
	}
	parts := v.parts(storedParts) // none if a single PUT will do
	v.Checksum = v.checksumFor(parts)
	if len(parts) > 0 {
		err = v.uploadMultipart(ctx, parts)
	} else {
		whole := s3client.Body{Size: v.Size, MD5: v.etagIfMD5(v.ETag, v.stored.ForeignETag), Checksum: v.Checksum}
		err = v.sendBody(ctx, 0, whole, func(body s3client.Body) error {
			return v.targetClient.Put(ctx, v.Version, body, nil)
		})
	}
	if errors.Is(err, s3client.ErrNotEncrypted) { // the target has changed since its test
		v.encryptsWith.Delete(v.stored.Encryption.Algorithm)
	}
	if err != nil {
		return err
	}
	return v.confirmAttributes(ctx)
}

// checkEncryption returns an error if the version is encrypted, and its copy would not be. The response to an upload
// shows that too, but only when the target has stored the plain text.
func (v *version) checkEncryption(ctx context.Context) error {
	e := v.stored.Encryption
	if e == nil {
		return nil
	}
	if e.Kind == sse.KindCustomer {
		return refusal("it is encrypted with a key of the client (SSE-C), which this store does not have")
	}
	if _, hasPassed := v.encryptsWith.Load(e.Algorithm); hasPassed {
		return nil
	}
	if err := v.targetClient.CheckEncryption(ctx, v.Version); err != nil {
		return err
	}
	v.encryptsWith.Store(e.Algorithm, nil)
	return nil
}

// sendBody gives body the bytes of the version from offset on, and calls put with it. If no digest of them is stored,
// it reads them twice, because a bucket with object lock at AWS takes no body without one.
func (v *version) sendBody(ctx context.Context, offset int64, body s3client.Body, put func(s3client.Body) error) error {
	if body.MD5 == "" && body.Checksum.Value == "" {
		err := v.read(ctx, offset, body.Size, func(content io.Reader) (err error) {
			body.MD5, err = md5Of(content, body.Size)
			return err
		})
		if err != nil {
			return err
		}
	}
	return v.read(ctx, offset, body.Size, func(content io.Reader) error {
		body.Reader = content
		return put(body)
	})
}

// parts returns the parts in which to upload the version to the target, or nil for a single PUT.
//
// It prefers the stored parts, because they give the copy the same ETag. But an object that grew by appends may have
// parts that are too small for S3. Such an object is split anew, and only if it is too large for one PUT.
func (v *version) parts(stored []client.Part) []client.Part {
	small := func(p client.Part) bool { return p.Size < minPart }
	// S3 allows only the last part to be smaller than minPart.
	if n := len(stored); n > 0 && !slices.ContainsFunc(stored[:n-1], small) {
		return stored
	}
	if v.Size > maxPut {
		return v.equalParts(maxPut)
	}
	return nil
}

// equalParts divides the version into parts of one size, and a smaller last one.
func (v *version) equalParts(size int64) (parts []client.Part) {
	for left := v.Size; left > 0; left -= size {
		parts = append(parts, client.Part{Size: min(left, size)})
	}
	return parts
}

// uploadMultipart sends the version in the given parts. If the target refuses parts of unequal size, as Cloudflare R2
// does, it tries again with equal ones. A version with an id gets no second try: its copy is recognized by the ETag,
// which depends on the parts.
func (v *version) uploadMultipart(ctx context.Context, parts []client.Part) error {
	err := v.copyParts(ctx, parts)
	partsWereRefused := minio.ToErrorResponse(err).Code == "InvalidPart"
	mustKeepETag := v.ID != ""
	if !partsWereRefused || mustKeepETag {
		return err
	}
	bySize := func(a, b client.Part) int { return cmp.Compare(a.Size, b.Size) }
	equal := v.equalParts(slices.MaxFunc(parts, bySize).Size)
	// If the parts were equal already, their sizes are not the reason for the refusal.
	if len(equal) == 0 || slices.CompareFunc(parts, equal, bySize) == 0 {
		return err
	}
	return v.copyParts(ctx, equal)
}

// checksumFor picks a stored checksum to send with the copy, or returns none. parts is empty for a single PUT.
func (v *version) checksumFor(parts []client.Part) s3client.Checksum {
	// Only MinIO and Mini Ozone are known to accept checksums. They are also the only targets that are sent version
	// ids, so without an id the target may be any S3 store.
	if mayBeAnyS3Store := v.ID == ""; mayBeAnyS3Store {
		return s3client.Checksum{}
	}
	for _, c := range v.stored.Checksums {
		sum := s3client.Checksum{Algorithm: c.Algorithm, Value: c.Value, Composite: c.Type != request.FullObject}
		if canCarryChecksum(parts, sum) {
			return sum
		}
	}
	return s3client.Checksum{}
}

// canCarryChecksum reports whether an upload in these parts can have the checksum sum.
func canCarryChecksum(parts []client.Part, sum s3client.Checksum) bool {
	if len(parts) == 0 { // a single PUT can only have a checksum of the whole content
		return !sum.Composite
	}
	// In a multipart upload, the target derives the object's checksum, composite or not, from those of the parts. So it
	// must support the algorithm for parts, and every part must have such a checksum.
	minioKnowsIt := slices.Contains([]string{"CRC32", "CRC32C", "SHA1", "SHA256"}, sum.Algorithm)
	lacksIt := func(p client.Part) bool { return checksumOf(p, sum.Algorithm).Value == "" }
	return minioKnowsIt && !slices.ContainsFunc(parts, lacksIt)
}

func checksumOf(p client.Part, algorithm string) s3client.Checksum {
	if i := slices.IndexFunc(p.Checksums, func(c client.Checksum) bool { return c.Algorithm == algorithm }); i >= 0 {
		return s3client.Checksum{Algorithm: algorithm, Value: p.Checksums[i].Value}
	}
	return s3client.Checksum{}
}

// etagIfMD5 returns etag, or "" if the ETag may not be an MD5 sum: because of its form, because another store has
// chosen it (foreign), or because of the encryption.
func (v *version) etagIfMD5(etag string, foreign bool) string {
	if s3client.MD5In(etag, nil) == nil || foreign || encryption.HasRandomETag(v.stored.Encryption) {
		return ""
	}
	return etag
}

// copyParts sends the version as a multipart upload with these parts, and aborts the upload if that fails.
func (v *version) copyParts(ctx context.Context, parts []client.Part) error {
	upload, err := v.targetClient.Begin(ctx, v.Version)
	if err != nil {
		return err
	}
	offsets := make([]int64, len(parts)+1)
	for i, part := range parts {
		offsets[i+1] = offsets[i] + part.Size
	}
	send := func(ctx context.Context, i int, put func(s3client.Body) error) error {
		part := parts[i]
		body := s3client.Body{Size: part.Size, MD5: v.etagIfMD5(part.ETag, part.ForeignETag),
			Checksum: checksumOf(part, v.Checksum.Algorithm)}
		return v.sendBody(ctx, offsets[i], body, put)
	}
	if err = upload.PutParts(ctx, len(parts), partsAtOnce, send); err == nil {
		err = upload.Complete(ctx, nil)
	}
	if err != nil {
		upload.Abort(ctx)
	}
	// The upload may be gone because it was completed and the response was lost. The status 404 would count as a final
	// refusal, whereas a plain error lets the change be tried again.
	if minio.ToErrorResponse(err).Code == "NoSuchUpload" {
		return errors.New("the target has lost the upload")
	}
	return err
}

// read calls use with a reader for n bytes of the version, starting at offset.
func (v *version) read(ctx context.Context, offset, n int64, use func(io.Reader) error) error {
	if n == 0 {
		return use(http.NoBody)
	}
	release, err := v.reserveBuffers(ctx, n)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancel(ctx)
	content, err := v.Encryption.Read(ctx, v.stored, nil /* SSE-C key */, offset, n)
	if err != nil {
		cancel()
		return err
	}
	b := &body{lease: v.leaseCtx, content: content}
	defer b.end(cancel) // interrupts a Read that is in progress, and closes content
	// Unreadable content fails here, before a request to the target begins.
	if err := content.Ready(); err != nil {
		return err
	}
	return use(b)
}

// body is the body of a request. Reads fail once the lease has expired, so that a gateway that was
// frozen cannot finish copying a version that another gateway has since deleted at the target. The
// transport may still read the body after the request has failed.
type body struct {
	lease   context.Context
	mu      sync.Mutex
	content io.ReadCloser // nil after end
}

// Read reads the content, and fails once the lease has expired. A gateway that was frozen must not finish copying a
// version that another gateway has since deleted at the target.
func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.content == nil { // the request is over, but the HTTP transport may still read
		return 0, io.ErrClosedPipe
	}
	n, err := b.content.Read(p)
	if ended := b.lease.Err(); ended != nil {
		return 0, ended
	}
	return n, err
}

// end closes the content. interrupt must unblock any Read that is in progress.
func (b *body) end(interrupt func()) {
	interrupt()
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.content.Close() // it was only read
	b.content = nil
}
