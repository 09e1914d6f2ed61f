package s3import

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// copy writes a version of the source to the destination, which orders it among the others by its date.
func (o *objectImport) copy(ctx context.Context, v version) (err error) {
	c := copied{version: v}
	if o.sourceVersioned {
		c.newID = destinationID(v.ID)
	} else {
		// Without versions the copy overwrites the object, so it must fail if a client has written one meanwhile.
		c.preconditions = ifUnchanged(o.here)
	}
	switch {
	case v.Marker:
		err = o.patience.retry(ctx, func() error { return o.to.PutMarker(ctx, c.atDestination(v)) })
	case isMD5(v.ETag): // the ETag of a multipart object has a suffix
		// An ETag may only look like an MD5, as with SSE-KMS. A multipart copy works without a digest.
		if err = o.copyWhole(ctx, c); errors.Is(err, errNoDigest) {
			err = o.copyMultipart(ctx, c)
		}
	default:
		err = o.copyMultipart(ctx, c)
	}
	if err != nil {
		return err
	}
	o.copies = append(o.copies, v)
	o.progress.Copied.Add(1)
	// A copy without a retention was written with a placeholder retention, so that it would not get the bucket's
	// default. That placeholder is removed now.
	if v.Marker || !o.needsPlaceholders() {
		return nil
	}
	return o.patience.retry(ctx, func() error { return o.liftPlaceholder(ctx, c.atDestination(v)) })
}

// A version that is written without a retention gets the default of its bucket, which in COMPLIANCE mode nobody can
// remove. So the copy of a version without a retention is written with a placeholder, which is then lifted.

const governance = "GOVERNANCE"

// placeholder is a retention that can be lifted, and is recognized by its date.
func placeholder() s3client.Retention {
	return s3client.Retention{Mode: governance, Until: time.Date(2199, 12, 31, 23, 59, 58, 0, time.UTC)}
}

// needsPlaceholders reports whether a copy without a retention would get the default retention of the bucket.
func (b *bucketImport) needsPlaceholders() bool { return b.defaultRetentionHere && b.sourceVersioned }

// liftPlaceholder removes the retention of a copy if it is the placeholder.
func (o *objectImport) liftPlaceholder(ctx context.Context, v version) error {
	v, err := o.to.head(ctx, v)
	if err != nil || !v.Retention.Until.Equal(placeholder().Until) {
		return err
	}
	return o.to.SetRetention(ctx, v, s3client.Retention{}, true)
}

// describeCopy returns what the destination should have, given what a GET or HEAD at the source has described.
func (b *bucketImport) describeCopy(ctx context.Context, c copied, source version) (version, error) {
	err := b.readTagsAndLocks(ctx, b.from, &source)
	// A retention that ends within a second may be over when the copy is written.
	unretained := source.Retention.At(time.Now().Add(time.Second)).Mode == ""
	if unretained && b.needsPlaceholders() {
		source.Retention = placeholder()
	}
	return c.atDestination(source), err
}

// copied is a version that is copied.
type copied struct {
	version                   // as the source lists it
	newID         string      // at the destination; "" in a bucket without versions
	preconditions http.Header // conditions of its write
}

// atDestination returns v with the id, the date and the ETag of the copy.
func (c copied) atDestination(v version) version {
	v.ID = c.newID
	v.Date = c.Date
	v.ETag = c.ETag
	return v
}

// ifUnchanged returns the condition that the object here has not changed. So an import never
// replaces objects that clients have written in the meantime.
func ifUnchanged(here []version) http.Header {
	if n := len(here); n > 0 && !here[n-1].Marker {
		return http.Header{"If-Match": {quoted(here[n-1].ETag)}}
	}
	return http.Header{"If-None-Match": {"*"}}
}

func quoted(etag string) string { return `"` + etag + `"` }

// orChanged returns errChanged if err means that a condition of the request is not met, else err.
func orChanged(err error) error {
	switch s3client.Status(err) {
	case http.StatusPreconditionFailed, http.StatusNotFound, http.StatusConflict:
		return errChanged
	}
	return err
}

// copyWhole copies a version with one PUT.
func (b *bucketImport) copyWhole(ctx context.Context, c copied) error {
	return b.transfer(ctx, func() error { return b.tryCopyWhole(ctx, c) })
}

// transfer calls f, which copies bytes, when a slot is free, and again after temporary errors.
func (b *bucketImport) transfer(ctx context.Context, f func() error) error {
	return b.patience.retry(ctx, func() error {
		if err := b.slots.Acquire(ctx, 1); err != nil {
			return err
		}
		defer b.slots.Release(1)
		return f()
	})
}

func isMD5(etag string) bool {
	raw, err := hex.DecodeString(etag)
	return err == nil && len(raw) == 16
}

// errNoDigest means that the source has no digest with which the content of an object could be verified.
var errNoDigest = errors.New("the source has no digest of the object")

// tryCopyWhole copies an object with one GET and one PUT. The destination compares the content with the
// source's digest of it.
func (b *bucketImport) tryCopyWhole(ctx context.Context, c copied) error {
	resp, err := b.get(ctx, c.Request(http.MethodGet, ""), c.ETag)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.ContentLength != c.Size {
		return errChanged
	}
	v, err := b.describeCopy(ctx, c, c.DescribedBy(resp.Header))
	if err != nil {
		return err
	}
	body := s3client.Body{Reader: resp.Body, Size: c.Size}
	if isMD5(c.ETag) && !opaqueETag(resp.Header) {
		body.MD5 = c.ETag
	} else if v.Checksum.Value == "" || v.Checksum.Composite {
		// There is neither an MD5 nor a checksum of the whole content. A composite checksum covers only the original
		// parts.
		return errNoDigest
	}
	// The preconditions keep the PUT from replacing what a client has written meanwhile.
	put := func(body s3client.Body) error { return b.to.Put(ctx, v, body, c.preconditions) }
	return orChanged(b.putWithProgress(body, put))
}

// putWithProgress passes a body to put, and adds its bytes to the progress. If put fails because the source could not
// be read, the error names the source.
func (b *bucketImport) putWithProgress(body s3client.Body, put func(s3client.Body) error) error {
	counted := &countingReader{r: body.Reader, total: &b.progress.CopiedBytes}
	body.Reader = counted
	err := put(body)
	if err != nil {
		b.progress.CopiedBytes.Add(-counted.n.Load())  // a retry counts them again
		if cause := counted.err.Load(); cause != nil { // why the body was incomplete
			err = fmt.Errorf("%s: %w", b.from.URL, *cause)
		}
	}
	return err
}

// countingReader counts what is read from r. The transport may still read when a request has
// failed, hence the atomic fields.
type countingReader struct {
	r     io.Reader
	n     atomic.Int64
	total *atomic.Int64
	err   atomic.Pointer[error]
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	c.total.Add(int64(n))
	if err != nil && err != io.EOF {
		c.err.Store(new(err))
	}
	return n, err
}

// get reads a version, or a piece of it, if it still has the ETag with which it was listed.
func (b *bucketImport) get(ctx context.Context, r request, etag string) (*http.Response, error) {
	r.Header.Set("If-Match", quoted(etag))
	r.Header.Set("X-Amz-Checksum-Mode", "ENABLED")
	resp, err := b.from.Do(ctx, r)
	return resp, orChanged(err)
}

// opaqueETag reports whether the ETag of an object does not depend on its content, as with
// SSE-KMS and SSE-C on AWS.
func opaqueETag(h http.Header) bool {
	return strings.HasPrefix(h.Get(s3client.EncryptionHeader), "aws:kms") ||
		h.Get("X-Amz-Server-Side-Encryption-Customer-Algorithm") != ""
}
