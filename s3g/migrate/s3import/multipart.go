package s3import

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// pieces are the parts in which an object is copied. They are those of the source, so that the
// copy gets the same ETag.
type pieces struct {
	count int
	size  int64 // of each but the last; 0: the source returns its parts by number
	total int64
	// opaqueETags means that the ETag of the object, or those of the copied parts, are not based on MD5s.
	opaqueETags bool
}

// request returns the request with which the source sends a piece of a version. index counts from 0. If p.size is 0,
// the piece is requested by its part number, and otherwise as a range of bytes.
func (p pieces) request(v version, method string, index int) request {
	r := v.Request(method, "")
	if p.size == 0 {
		r.Query.Set("partNumber", strconv.Itoa(index+1))
	} else if p.total > 0 { // an empty object has no valid range
		from := int64(index) * p.size
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, min(from+p.size, p.total)-1))
	}
	return r
}

// usualSizes are the part sizes of well-known clients, in MiB.
var usualSizes = []int64{8, 5, 16, 10, 15, 64, 50, 32, 100, 128, 25, 20, 256, 500, 512, 1000, 1024}

// guessPieces returns the likely parts of an object with this size and number of parts, if the
// source does not return them: the part size of a well-known client, or else equal parts.
func guessPieces(total int64, count int) pieces {
	// Both divisions round up.
	p := pieces{count: count, size: max(1, (total+int64(count)-1)/int64(count)), total: total}
	for _, mebibytes := range usualSizes {
		size := mebibytes << 20
		partsNeeded := (total + size - 1) / size
		if count > 1 && partsNeeded == int64(count) {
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
	possible := n >= 1 && n <= 10000 // S3's limit of parts
	if err != nil || !possible {
		return 1
	}
	return n
}

// copyMultipart copies a version as a multipart upload.
func (b *bucketImport) copyMultipart(ctx context.Context, c copied) error {
	var p pieces
	var upload *s3client.Upload
	err := b.patience.retry(ctx, func() error {
		v, err := b.from.head(ctx, c.version)
		if err != nil {
			return err
		}
		if p, err = b.findParts(ctx, c); err != nil {
			return err
		}
		if v, err = b.describeCopy(ctx, c, v); err != nil {
			return err
		}
		upload, err = b.to.Begin(ctx, v)
		return err
	})
	if err != nil {
		return err
	}
	// If the destination encrypts with a KMS, the ETags of its parts are no MD5s, and cannot verify the copy.
	p.opaqueETags = p.opaqueETags || opaqueETag(upload.Header)
	if err = b.copyParts(ctx, c, upload, p); err == nil {
		err = orChanged(upload.Complete(ctx, c.preconditions))
	}
	if err != nil {
		upload.Abort(context.WithoutCancel(ctx))
	}
	// An object that has grown by appends can have parts below the minimum size of an upload.
	if minio.ToErrorResponse(err).Code == "EntityTooSmall" {
		return b.copyWhole(ctx, c)
	}
	return err
}

// findParts finds out in which parts a version was uploaded, or guesses them if the source does not tell.
func (b *bucketImport) findParts(ctx context.Context, c copied) (p pieces, err error) {
	// The response to a HEAD of the first part has the number of parts.
	var byPartNumber pieces // pieces without a size are requested by number, not by range
	resp, err := b.get(ctx, byPartNumber.request(c.version, http.MethodHead, 0), c.ETag)
	refused := s3client.Status(err)/100 == 4
	if refused && !errors.Is(err, errChanged) { // the source does not know the parameter partNumber
		resp, err = b.get(ctx, c.Request(http.MethodHead, ""), c.ETag)
	}
	if err != nil {
		return p, err
	}
	if n, err := strconv.Atoi(resp.Header.Get("X-Amz-Mp-Parts-Count")); err == nil && n > 0 {
		p = pieces{count: n, total: c.Size}
	} else {
		p = guessPieces(c.Size, partCount(c.ETag))
	}
	// An opaque ETag cannot be computed from the MD5s of the parts, and so cannot verify the copy.
	p.opaqueETags = opaqueETag(resp.Header) || !strings.Contains(c.ETag, "-")
	return p, resp.Body.Close()
}

// copyParts copies the parts, several at a time. Their ETags must combine to the ETag of the object.
func (b *bucketImport) copyParts(ctx context.Context, c copied, upload *s3client.Upload, p pieces) error {
	sizes := make([]int64, p.count)
	send := func(ctx context.Context, i int, put func(s3client.Body) error) error {
		return b.transfer(ctx, func() error {
			resp, err := b.get(ctx, p.request(c.version, http.MethodGet, i), c.ETag)
			if err != nil {
				return err
			}
			defer func() { _ = resp.Body.Close() }()
			sizes[i] = resp.ContentLength
			if sizes[i] < 0 {
				return errors.New("the source does not say how long the part is")
			}
			return b.putWithProgress(s3client.Body{Reader: resp.Body, Size: sizes[i]}, put)
		})
	}
	err := upload.PutParts(ctx, p.count, b.Threads, send)
	byPartNumber := p.size == 0 // otherwise, the parts are guessed byte ranges
	// If the original upload skipped some part numbers, the copy starts again with byte ranges.
	if byPartNumber && missingPart(err) {
		guessed := guessPieces(c.Size, p.count)
		guessed.opaqueETags = p.opaqueETags
		return b.copyParts(ctx, c, upload, guessed)
	}
	if err != nil {
		return err
	}
	var size int64
	for _, n := range sizes {
		size += n
	}
	switch {
	case size != c.Size:
		return fmt.Errorf("the parts have %d bytes, the object has %d", size, c.Size)
	case joinedETag(upload.Parts) == c.ETag:
		return nil
	case byPartNumber && !p.opaqueETags:
		// These are the original parts and their ETags are MD5s, so the content must differ.
		return errors.New("the copied parts do not match the ETag of the object")
	default: // the part size was guessed, or the ETags are no MD5s, so the difference proves nothing
		b.progress.Unchecked.Add(1)
	}
	return nil
}

// missingPart reports whether err means that the object has no part with the requested number.
func missingPart(err error) bool {
	code := minio.ToErrorResponse(err).Code
	return code == "InvalidPart" || code == "InvalidPartNumber"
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
