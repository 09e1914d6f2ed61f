package s3import

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// pieces are the parts in which an object is copied. They are those of the source, so that the
// copy gets the same ETag.
type pieces struct {
	count int
	size  int64 // of each but the last; 0: the source returns its parts by number
	total int64
	// opaque means that the ETag of the object, or those of the copied parts, are not based on MD5s.
	opaque bool
}

// at returns the query and the headers with which the source sends a piece.
func (p pieces) at(number int) (url.Values, http.Header) {
	if p.size == 0 {
		return url.Values{"partNumber": {strconv.Itoa(number)}}, http.Header{}
	}
	if p.total == 0 {
		return url.Values{}, http.Header{}
	}
	from := int64(number-1) * p.size
	return url.Values{}, http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", from, min(from+p.size, p.total)-1)}}
}

// usualSizes are the part sizes of well-known clients, in MiB.
var usualSizes = []int64{8, 5, 16, 10, 15, 64, 50, 32, 100, 128, 25, 20, 256, 500, 512, 1000, 1024}

// guessPieces returns the likely parts of an object with this size and number of parts, if the
// source does not return them: the part size of a well-known client, or else equal parts.
func guessPieces(total int64, count int) pieces {
	p := pieces{count: count, size: max(1, (total+int64(count)-1)/int64(count)), total: total}
	for _, size := range usualSizes {
		if size <<= 20; count > 1 && (total+size-1)/size == int64(count) {
			p.size = size
			break
		}
	}
	return p
}

// partCount returns the number of parts in an ETag, or 1 if it has none.
func partCount(etag string) int {
	_, after, _ := strings.Cut(etag, "-")
	n, err := strconv.Atoi(after)
	if err != nil || n < 1 || n > 10000 {
		return 1
	}
	return n
}

// parts copies a version as a multipart upload.
func (b *bucketImport) parts(ctx context.Context, c copied) error {
	var p pieces
	var id string
	err := b.patience.retry(ctx, func() error {
		source, err := b.from.properties(ctx, b.name, c.key, c.version)
		if err == nil {
			err = b.layout(ctx, c, &p)
		}
		if err != nil {
			return err
		}
		h := http.Header{api.ReplicationHeader: {"true"}}
		if err := b.addProperties(ctx, h, c, &source); err != nil {
			return err
		}
		if sum := source.checksum; sum.value != "" {
			h.Set(checksumPrefix+"Algorithm", sum.algorithm)
			if !sum.composite() && strings.HasPrefix(sum.algorithm, "CRC") {
				h.Set(checksumPrefix+"Type", "FULL_OBJECT")
			}
		}
		id, err = b.begin(ctx, c, h, &p)
		return err
	})
	if err != nil {
		return err
	}
	done, err := b.upload(ctx, c, id, p)
	if err == nil {
		err = b.complete(ctx, c, id, done)
	}
	if err != nil {
		// If this fails, the store removes the upload later.
		_ = b.to.Core.AbortMultipartUpload(context.WithoutCancel(ctx), b.name, c.key, id)
	}
	if minio.ToErrorResponse(err).Code == "EntityTooSmall" { // parts of any size were appended to the object
		return b.once(ctx, c)
	}
	return err
}

// layout returns the parts of a version in p.
func (b *bucketImport) layout(ctx context.Context, c copied, p *pieces) error {
	resp, err := b.get(ctx, http.MethodHead, c, url.Values{"partNumber": {"1"}}, http.Header{})
	if s := s3client.Status(err); s >= 400 && s < 500 && !errors.Is(err, errChanged) { // it does not know the parameter
		resp, err = b.get(ctx, http.MethodHead, c, url.Values{}, http.Header{})
	}
	if err != nil {
		return err
	}
	if n, err := strconv.Atoi(resp.Header.Get("X-Amz-Mp-Parts-Count")); err == nil && n > 0 {
		*p = pieces{count: n, total: c.size}
	} else {
		*p = guessPieces(c.size, partCount(c.etag))
	}
	p.opaque = opaqueETag(resp.Header) || !strings.Contains(c.etag, "-")
	return resp.Body.Close()
}

// begin creates the upload and returns its id.
func (b *bucketImport) begin(ctx context.Context, c copied, h http.Header, p *pieces) (string, error) {
	query := c.query()
	query.Set("uploads", "")
	resp, err := b.to.Do(ctx, request{Method: http.MethodPost, Bucket: b.name, Key: c.key, Query: query, Header: h})
	if err != nil {
		return "", err
	}
	var response struct{ UploadId string } //nolint:revive // the name is S3's
	err = xml.NewDecoder(resp.Body).Decode(&response)
	p.opaque = p.opaque || opaqueETag(resp.Header)
	return response.UploadId, errors.Join(err, resp.Body.Close())
}

// upload copies the parts, several at a time. Their ETags must combine to the ETag of the object.
func (b *bucketImport) upload(ctx context.Context, c copied, id string, p pieces) ([]minio.CompletePart, error) {
	done := make([]minio.CompletePart, p.count)
	sizes := make([]int64, p.count)
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	for i := range done {
		g.Go(func() error {
			return b.patience.retry(gctx, func() (err error) {
				if err = b.slots.Acquire(gctx, 1); err != nil {
					return err
				}
				defer b.slots.Release(1)
				done[i], sizes[i], err = b.part(gctx, c, id, i+1, p)
				return err
			})
		})
	}
	err := g.Wait()
	if p.size == 0 && missingPart(err) { // the upload of the object left out some numbers
		guessed := guessPieces(c.size, p.count)
		guessed.opaque = p.opaque
		return b.upload(ctx, c, id, guessed)
	}
	if err != nil {
		return nil, err
	}
	var size int64
	for _, n := range sizes {
		size += n
	}
	switch {
	case size != c.size:
		return nil, fmt.Errorf("the parts have %d bytes, the object has %d", size, c.size)
	case joinedETag(done) == c.etag:
	case !p.opaque && p.size == 0:
		return nil, errors.New("the copied parts do not match the ETag of the object")
	default:
		b.progress.Unchecked.Add(1)
	}
	return done, nil
}

// missingPart reports whether err means that the object has no part with the requested number.
func missingPart(err error) bool {
	code := minio.ToErrorResponse(err).Code
	return code == "InvalidPart" || code == "InvalidPartNumber"
}

// part copies one part, and returns its size too.
func (b *bucketImport) part(ctx context.Context, c copied, id string, number int,
	p pieces) (part minio.CompletePart, size int64, err error) {
	query, h := p.at(number)
	resp, err := b.get(ctx, http.MethodGet, c, query, h)
	if err != nil {
		return part, 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.ContentLength < 0 {
		return part, 0, errors.New("the source does not say how long the part is")
	}
	h, err = b.put(ctx, request{
		Key: c.key, Query: url.Values{"uploadId": {id}, "partNumber": {strconv.Itoa(number)}}, Size: resp.ContentLength,
	}, resp.Body)
	sum := func(algorithm string) string { return h.Get(checksumPrefix + algorithm) }
	return minio.CompletePart{
		PartNumber: number, ETag: unquoted(h.Get("Etag")), ChecksumCRC32: sum("CRC32"), ChecksumCRC32C: sum("CRC32C"),
		ChecksumSHA1: sum("SHA1"), ChecksumSHA256: sum("SHA256"), ChecksumSHA512: sum("SHA512"),
		ChecksumMD5: sum("MD5"), ChecksumXXHash64: sum("XXHASH64"), ChecksumXXHash3: sum("XXHASH3"),
		ChecksumXXHash128: sum("XXHASH128"),
	}, resp.ContentLength, err
}

// joinedETag returns the ETag of a multipart object: the MD5 of the MD5s of its parts, and their
// number.
func joinedETag(parts []minio.CompletePart) string {
	h := md5.New()
	for _, p := range parts {
		raw, _ := hex.DecodeString(p.ETag) // other ETags never match
		h.Write(raw)
	}
	return fmt.Sprintf("%x-%d", h.Sum(nil), len(parts))
}

func (b *bucketImport) complete(ctx context.Context, c copied, id string, parts []minio.CompletePart) error {
	o := minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{
		SourceETag: c.etag, SourceMTime: c.modified.UTC(), ReplicationRequest: true,
	}}
	switch {
	case c.guard.Get("If-Match") != "":
		o.SetMatchETag(unquoted(c.guard.Get("If-Match")))
	case c.guard != nil:
		o.SetMatchETagExcept("*")
	}
	_, err := b.to.Core.CompleteMultipartUpload(ctx, b.name, c.key, id, parts, o)
	return orChanged(err)
}
