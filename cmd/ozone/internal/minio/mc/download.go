package mc

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

var errDiffers = errors.New("the download differs from the object, perhaps because a proxy changes it")

// download reads an object, and verifies its length and, if the store has one, the digest of its content.
type download struct {
	info       minio.ObjectInfo
	reopen     func() (io.ReadCloser, error)
	wantDigest []byte // the digest of the object

	mu     sync.Mutex // net/http may still read for a failed upload when the next attempt begins
	body   io.ReadCloser
	digest hash.Hash // nil if there is none
	offset int64
	err    error // of the last Read
}

// download opens the object with this key. The reader verifies its length and, if the store has one, its digest.
func (t target) download(ctx context.Context, key string) (*download, error) {
	options := minio.GetObjectOptions{VersionID: t.version}
	// Without this header, a proxy such as Caddy asks for gzip, and decompresses an object that is stored as gzip.
	options.Set("Accept-Encoding", "identity")
	options.Set("X-Amz-Checksum-Mode", "ENABLED")
	body, info, _, err := minio.Core{Client: t.Client}.GetObject(ctx, t.bucket, key, options)
	if err != nil {
		return nil, err
	}
	d := &download{info: info, body: body}
	d.digest, d.wantDigest = digestOf(info)

	// Rewinding the reader takes a new request. All further requests must fail if the object has been overwritten.
	_ = options.SetMatchETag(info.ETag) // it fails only if there is no ETag
	d.reopen = t.opener(ctx, key, options)

	// The reader needs the object's length. With a digest, the length in the response will do: if a proxy has altered
	// the content, the digest exposes that.
	hasLength := info.Size > 0 // otherwise the length is unknown, or the body is empty
	if hasLength && d.digest != nil {
		return d, nil
	}

	// Otherwise ask for the length with a HEAD request, whose response has no body for a proxy to alter.
	if d.info.Size, err = t.storedSize(ctx, key, options); err != nil {
		return nil, errors.Join(err, body.Close())
	}
	return d, nil
}

// opener returns a function that requests the content of an object anew each time it is called.
func (t target) opener(ctx context.Context, key string, options minio.GetObjectOptions) func() (io.ReadCloser, error) {
	return func() (io.ReadCloser, error) {
		body, _, _, err := minio.Core{Client: t.Client}.GetObject(ctx, t.bucket, key, options)
		return body, err
	}
}

// storedSize returns the true length of an object. It asks with HEAD, whose response has no body for a proxy to alter.
func (t target) storedSize(ctx context.Context, key string, options minio.StatObjectOptions) (int64, error) {
	stored, err := t.StatObject(ctx, t.bucket, key, options)
	if err != nil {
		return 0, err
	}
	if stored.Size < 0 {
		return 0, errors.New("the store or a proxy does not say how long the object is")
	}
	return stored.Size, nil
}

// digestOf returns a hash function, and the digest that the whole content must have. It prefers a CRC, and otherwise
// takes the ETag if that is an MD5. Without either, it returns nil.
func digestOf(info minio.ObjectInfo) (hash.Hash, []byte) {
	for algorithm, text := range map[minio.ChecksumType]string{
		minio.ChecksumCRC64NVME: info.ChecksumCRC64NVME,
		minio.ChecksumCRC32C:    info.ChecksumCRC32C,
		minio.ChecksumCRC32:     info.ChecksumCRC32,
	} {
		sum, err := base64.StdEncoding.DecodeString(text)
		isPresent := err == nil && len(sum) > 0
		// The other mode is a checksum over the checksums of an upload's parts. To verify that, we would need the
		// original part boundaries, which an imported object may no longer have.
		if isPresent && info.ChecksumMode == "FULL_OBJECT" {
			return algorithm.Hasher(), sum
		}
	}
	if sum := s3client.MD5In(info.ETag, info.Metadata); sum != nil {
		return md5.New(), sum
	}
	return nil, nil
}

// Read implements io.Reader, and verifies the object at its end. If that fails, it returns the error instead of the
// last bytes. Otherwise an upload of a known size would get all its bytes, stop reading, and never see the error.
func (d *download) Read(p []byte) (n int, _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err != nil {
		return 0, d.err
	}
	n, d.err = d.body.Read(p)
	d.offset += int64(n)
	if d.digest != nil {
		d.digest.Write(p[:n])
	}

	expectsMore := d.offset < d.info.Size
	if expectsMore && !errors.Is(d.err, io.EOF) {
		return n, d.err
	}
	if d.err = d.verify(); d.err != nil {
		return 0, d.err
	}
	d.err = io.EOF // for the next call
	return n, nil
}

// WriteTo gives io.Copy a buffer that suits the object. Its own is too large for small ones, and costs large ones many
// system calls.
func (d *download) WriteTo(w io.Writer) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{d}, make([]byte, min(d.info.Size+1, 512<<10)))
}

// verify returns errDiffers unless the bytes that were read have the length and the digest of the object. It is called
// when the body has ended, or has reached the expected length.
func (d *download) verify() error {
	// One more byte is enough to show that the body is too long.
	surplus, err := io.Copy(io.Discard, io.LimitReader(d.body, 1))
	switch {
	case d.offset+surplus != d.info.Size:
		return fmt.Errorf("%w: it is not %d bytes long", errDiffers, d.info.Size)
	case d.digest != nil && !bytes.Equal(d.digest.Sum(nil), d.wantDigest):
		return fmt.Errorf("%w: it has another checksum", errDiffers)
	}
	return err
}

// Seek rewinds the download by requesting the object again. It supports no position other than the start. When a
// download is the source of an upload, minio-go rewinds it before each attempt.
func (d *download) Seek(offset int64, whence int) (int64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if offset != 0 || whence != io.SeekStart {
		return 0, errors.ErrUnsupported
	}
	if d.offset == 0 {
		return 0, d.err // already at the start
	}
	if errors.Is(d.err, errDiffers) {
		return 0, d.err // the content had the wrong length or checksum, and that failure is final
	}

	body, err := d.reopen()
	if err != nil {
		return 0, err
	}
	_ = d.body.Close() // its content is no longer needed
	d.body = body
	d.offset = 0
	d.err = nil
	if d.digest != nil {
		d.digest.Reset()
	}
	return 0, nil
}

func (d *download) Close() error { return d.body.Close() }
