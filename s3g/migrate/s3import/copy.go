package s3import

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// copy writes a version of the source to the destination, which puts it in its place by its date.
func (o *objectImport) copy(ctx context.Context, v version) (err error) {
	c := copied{key: o.key, version: v}
	if o.versioned {
		c.id = destinationID(v.id)
	} else {
		c.guard = onlyAfter(o.here)
	}
	switch {
	case v.marker:
		err = o.marker(ctx, c)
	case isMD5(v.etag):
		if err = o.once(ctx, c); errors.Is(err, errNoDigest) {
			err = o.parts(ctx, c)
		}
	default:
		err = o.parts(ctx, c)
	}
	if err != nil {
		return err
	}
	o.copies = append(o.copies, v)
	o.progress.Copied.Add(1)
	if !o.retains || !o.versioned || v.marker {
		return nil
	}
	return o.patience.retry(ctx, func() error { return o.liftPlaceholder(ctx, c) })
}

// A version that is written without a retention gets the default of its bucket, which in COMPLIANCE mode nobody can
// remove. So the copy of a version without a retention is written with a placeholder, which is then lifted.

// placeholder is a retention that can be lifted, and is recognized by its date.
func placeholder() retention {
	return retention{minio.Governance, time.Date(2199, 12, 31, 23, 59, 58, 0, time.UTC)}
}

func (o *objectImport) liftPlaceholder(ctx context.Context, c copied) error {
	p, err := o.to.properties(ctx, o.name, o.key, version{id: c.id})
	if err != nil || !p.retention.until.Equal(placeholder().until) {
		return err
	}
	return o.setRetention(ctx, c.id, retention{})
}

// addProperties adds the properties of a version to the headers of its copy.
func (b *bucketImport) addProperties(ctx context.Context, h http.Header, c copied, p *properties) (err error) {
	if err = b.confirmLocks(ctx, b.from, c.key, c.version, p); err == nil && p.tagged {
		err = b.from.readTags(ctx, b.name, c.key, c.version, p)
	}
	if b.retains && b.versioned && p.retention.at(time.Now().Add(time.Second)).mode == "" {
		p.retention = placeholder()
	}
	p.addTo(h)
	return err
}

// copied is a version that is copied.
type copied struct {
	key string
	version
	id    string      // at the destination; "" in a bucket without versions
	guard http.Header // conditions of its write
}

// query returns the parameters with the id at the destination.
func (c *copied) query() url.Values { return version{id: c.id}.query() }

// header returns the headers with the date, the ETag and the conditions of the copy.
func (c *copied) header() http.Header {
	h := http.Header{}
	maps.Copy(h, c.guard)
	h.Set(api.ReplicationHeader, "true")
	h.Set(api.SourceDateHeader, c.modified.UTC().Format(time.RFC3339Nano))
	if c.etag != "" {
		h.Set(api.SourceETagHeader, c.etag)
	}
	return h
}

// onlyAfter returns the condition that the object here has not changed. So an import never
// replaces objects that clients have written in the meantime.
func onlyAfter(here []version) http.Header {
	if n := len(here); n > 0 && !here[n-1].marker {
		return http.Header{"If-Match": {quoted(here[n-1].etag)}}
	}
	return http.Header{"If-None-Match": {"*"}}
}

func quoted(etag string) string { return `"` + etag + `"` }

// marker adds a delete marker.
func (b *bucketImport) marker(ctx context.Context, c copied) error {
	return b.patience.retry(ctx, func() error {
		h := c.header()
		h.Set(api.SourceMarkerHeader, "true")
		_, err := b.to.Send(ctx,
			request{Method: http.MethodDelete, Bucket: b.name, Key: c.key, Query: c.query(), Header: h})
		return err
	})
}

// orChanged returns errChanged if err means that a condition of the request is not met, else err.
func orChanged(err error) error {
	switch s3client.Status(err) {
	case http.StatusPreconditionFailed, http.StatusNotFound, http.StatusConflict:
		return errChanged
	}
	return err
}

// once copies a version with one PUT.
func (b *bucketImport) once(ctx context.Context, c copied) error {
	return b.patience.retry(ctx, func() error {
		if err := b.slots.Acquire(ctx, 1); err != nil {
			return err
		}
		defer b.slots.Release(1)
		return b.whole(ctx, c)
	})
}

func isMD5(etag string) bool {
	raw, err := hex.DecodeString(etag)
	return err == nil && len(raw) == 16
}

// errNoDigest means that the source has no digest with which the content of an object could be verified.
var errNoDigest = errors.New("the source has no digest of the object")

// whole copies an object with one GET and one PUT. The destination compares the content with the
// source's digest of it.
func (b *bucketImport) whole(ctx context.Context, c copied) error {
	resp, err := b.get(ctx, http.MethodGet, c, url.Values{}, http.Header{})
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.ContentLength != c.size {
		return errChanged
	}
	h, p := c.header(), propertiesOf(resp.Header)
	if err := b.addProperties(ctx, h, c, &p); err != nil {
		return err
	}
	if !addDigest(h, p.checksum, c.etag, opaqueETag(resp.Header)) {
		return errNoDigest
	}
	_, err = b.put(ctx, request{Key: c.key, Query: c.query(), Header: h, Size: c.size}, resp.Body)
	return orChanged(err)
}

func unquoted(etag string) string { return strings.Trim(etag, `"`) }

// put stores a body and counts its bytes.
func (b *bucketImport) put(ctx context.Context, r request, body io.Reader) (http.Header, error) {
	counted := &countingReader{r: body, total: &b.progress.CopiedBytes}
	r.Method, r.Bucket, r.Body = http.MethodPut, b.name, counted
	h, err := b.to.Send(ctx, r)
	if err != nil {
		b.progress.CopiedBytes.Add(-counted.n.Load())
		if cause := counted.err.Load(); cause != nil { // why the body was incomplete
			err = fmt.Errorf("%s: %w", b.from.URL, *cause)
		}
	}
	return h, err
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

// get reads a version, or a piece of it, if it has not changed since it was listed.
func (b *bucketImport) get(ctx context.Context, method string, c copied, query url.Values,
	h http.Header) (*http.Response, error) {
	if c.version.id != "" {
		query.Set("versionId", c.version.id)
	}
	h.Set("If-Match", quoted(c.etag))
	h.Set("X-Amz-Checksum-Mode", "ENABLED")
	resp, err := b.from.Do(ctx, request{Method: method, Bucket: b.name, Key: c.key, Query: query, Header: h})
	return resp, orChanged(err)
}

// addDigest adds the digests of the source to the headers of a PUT: the ETag, if it is an MD5,
// and a checksum. It reports whether there is any.
func addDigest(h http.Header, sum checksum, etag string, opaque bool) (found bool) {
	if md5, err := hex.DecodeString(etag); err == nil && !opaque {
		h.Set("Content-Md5", base64.StdEncoding.EncodeToString(md5))
		found = true
	}
	if sum.value != "" && !sum.composite() {
		h.Set(checksumPrefix+sum.algorithm, sum.value)
		found = true
	}
	return found
}

// opaqueETag reports whether the ETag of an object does not depend on its content, as with
// SSE-KMS and SSE-C on AWS.
func opaqueETag(h http.Header) bool {
	return strings.HasPrefix(h.Get(encryption), "aws:kms") ||
		h.Get("X-Amz-Server-Side-Encryption-Customer-Algorithm") != ""
}
