package replication

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// Limits of S3, in bytes.
const (
	minPart = 5 << 20
	maxPut  = 5 << 30
)

const partsAtOnce = 4

const errNotEncrypted = refusal("the target does not encrypt the object")

// copy sends the content of the version with everything else that it has, except for its ACL.
func (v *version) copy(ctx context.Context) error {
	if v.Encryption != nil && v.Encryption.Kind == sse.KindCustomer {
		return refusal("it is encrypted with a key of the client (SSE-C), which this store does not have")
	}
	h := v.datedHeader()
	maps.Copy(h, v.metadataHeader())
	if v.class != "" {
		h.Set("X-Amz-Storage-Class", v.class)
	}
	if v.Encryption != nil { // with the target's own key
		h.Set(request.SSEHeader, v.Encryption.Algorithm)
	}
	if v.addAttributes(h); len(v.parts()) > 0 {
		return v.copyParts(ctx, h)
	}
	return v.copyWhole(ctx, h)
}

// metadataHeader returns the metadata of the version, which cannot change.
func (v *version) metadataHeader() http.Header {
	h := http.Header{"Content-Type": {request.DefaultContentType}}
	for name, value := range v.Meta.Headers {
		h.Set(name, request.HeaderValue(value))
	}
	for name, value := range v.Meta.Metadata {
		h.Set("X-Amz-Meta-"+name, request.HeaderValue(value))
	}
	return h
}

// parts returns the parts in which the version is sent, none for a single PUT. If possible they are its own, so that
// the copy gets the same ETag. Parts that were appended can be too small for that.
func (v *version) parts() (parts []client.Part) {
	small := func(p client.Part) bool { return p.Size < minPart }
	if n := len(v.Parts); n > 0 && !slices.ContainsFunc(v.Parts[:n-1], small) {
		return v.Parts
	}
	for left := v.Size; v.Size > maxPut && left > 0; left -= maxPut {
		parts = append(parts, client.Part{Size: min(left, maxPut)})
	}
	return parts
}

func (v *version) copyWhole(ctx context.Context, h http.Header) error {
	if !v.Imported { // the ETag of another store need not be an MD5
		v.addMD5(h, v.ETag)
	}
	ofWhole := func(c client.Checksum) bool { return c.Type == request.FullObject }
	if i := slices.IndexFunc(v.Checksums, ofWhole); i >= 0 && v.id != "" {
		h.Set("X-Amz-Checksum-"+v.Checksums[i].Algorithm, v.Checksums[i].Value)
	}
	there, err := v.put(ctx, v.query(), h, 0, v.Size)
	switch {
	case err != nil:
		return err
	case v.Encryption != nil && there.Get(request.SSEHeader) == "":
		plain := *v // with the id that the target has given it, because a delete marker would only hide it
		plain.id = there.Get("X-Amz-Version-Id")
		return errors.Join(errNotEncrypted, plain.remove(ctx))
	case v.id != "" && v.id != cmp.Or(there.Get("X-Amz-Version-Id"), "null"):
		return refusal("the target has not kept the id of the version")
	}
	return nil
}

// addMD5 makes the target verify a body with this ETag, if that is its MD5.
func (v *version) addMD5(h http.Header, etag string) {
	if sum, err := hex.DecodeString(etag); err == nil && len(sum) == 16 &&
		(v.Encryption == nil || v.Encryption.Kind == sse.KindS3) {
		h.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum))
	}
}

// upload is a multipart upload at the target.
type upload struct {
	Key string
	ID  string `xml:"UploadId"`
}

// beginUpload also returns the headers of the response.
func (v *version) beginUpload(ctx context.Context, query url.Values, h http.Header) (u upload, _ http.Header, _ error) {
	query.Set("uploads", "")
	resp, err := v.remote.Do(ctx,
		s3client.Request{Method: http.MethodPost, Bucket: v.target.Load().Bucket, Key: v.key, Query: query, Header: h})
	if err != nil {
		return u, nil, err
	}
	err = xml.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&u)
	return u, resp.Header, errors.Join(err, resp.Body.Close())
}

// abort ends an upload. If that fails, the target removes it later.
func (v *version) abort(ctx context.Context, u upload) {
	_, _ = v.request(ctx,
		s3client.Request{Method: http.MethodDelete, Key: v.key, Query: url.Values{"uploadId": {u.ID}}})
}

func (v *version) copyParts(ctx context.Context, h http.Header) error {
	u, there, err := v.beginUpload(ctx, v.query(), h)
	if err != nil {
		return err
	}
	done, err := v.putParts(ctx, u.ID, there.Get(request.SSEHeader))
	if err = cmp.Or(err, v.lease.Err()); err == nil {
		original := minio.AdvancedPutOptions{SourceETag: v.ETag, SourceMTime: v.date.UTC(), ReplicationRequest: true}
		_, err = v.remote.Core.CompleteMultipartUpload(ctx, v.target.Load().Bucket, v.key, u.ID, done,
			minio.PutObjectOptions{Internal: original, UserMetadata: map[string]string{api.ReplicaHeader: "true"}})
	}
	if err != nil {
		v.abort(ctx, u)
	}
	if minio.ToErrorResponse(err).Code == "NoSuchUpload" { // perhaps a response was lost, so it is no refusal
		return errors.New("the target has lost the upload")
	}
	return err
}

// putParts sends the parts. Some stores confirm the encryption when the upload begins, and others with each part.
func (v *version) putParts(ctx context.Context, upload, encryption string) ([]minio.CompletePart, error) {
	parts := v.parts()
	done := make([]minio.CompletePart, len(parts))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(partsAtOnce)
	next := int64(0)
	for i, part := range parts {
		offset := next
		next += part.Size
		g.Go(func() error {
			h := http.Header{}
			v.addMD5(h, part.ETag)
			query := url.Values{"uploadId": {upload}, "partNumber": {strconv.Itoa(i + 1)}}
			there, err := v.put(ctx, query, h, offset, part.Size)
			done[i] = minio.CompletePart{PartNumber: i + 1, ETag: there.Get("Etag")}
			if err == nil && v.Encryption != nil && cmp.Or(encryption, there.Get(request.SSEHeader)) == "" {
				return errNotEncrypted
			}
			return err
		})
	}
	return done, g.Wait()
}

// put sends n bytes of the version from an offset.
func (v *version) put(ctx context.Context, query url.Values, h http.Header, offset, n int64) (http.Header, error) {
	r := s3client.Request{Method: http.MethodPut, Key: v.key, Query: query, Header: h, Size: n}
	release, err := v.reserveBuffers(ctx, n)
	if err != nil {
		return nil, err
	}
	defer release()
	if n > 0 {
		ctx, cancel := context.WithCancel(ctx)
		content, err := v.Service.Encryption.Read(ctx, v.Object, nil, offset, n)
		if err != nil {
			cancel()
			return nil, err
		}
		b := &body{lease: v.lease, content: content}
		defer b.end(cancel)
		if err := content.Ready(); err != nil {
			return nil, err
		}
		r.Body = b
	}
	return v.request(ctx, r)
}

// body is the body of a request. It ends with the lease, so that a gateway that was frozen does not complete a copy
// of a version that another one has deleted meanwhile. The transport may still read it after the request has failed.
type body struct {
	lease   context.Context
	mu      sync.Mutex
	content io.ReadCloser // nil after end
}

func (b *body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.content == nil {
		return 0, io.ErrClosedPipe
	}
	n, err := b.content.Read(p)
	if ended := b.lease.Err(); ended != nil {
		return 0, ended
	}
	return n, err
}

// end closes the content. interrupt makes a Read return that is in progress.
func (b *body) end(interrupt func()) {
	interrupt()
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.content.Close() // it was only read
	b.content = nil
}
