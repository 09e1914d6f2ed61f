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

// partLayout describes the parts in which an object is copied. They are those of the source, so that the
// copy gets the same ETag.
type partLayout struct {
	count int
	size  int64 // of each but the last; 0: the source returns its parts by number
	total int64
	// opaqueETags means that the ETag of the object, or those of the copied parts, are not based on MD5s.
	opaqueETags bool
}

// request returns the request with which the source sends a part of a version. index counts from 0. If p.size is 0,
// the part is requested by its number, and otherwise as a range of bytes.
func (p partLayout) request(v version, method string, index int) request {
	r := v.Request(method, "")
	if p.size == 0 {
		r.Query.Set("partNumber", strconv.Itoa(index+1))
	} else if p.total > 0 { // an empty object has no valid range
		from := int64(index) * p.size
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, min(from+p.size, p.total)-1))
	}
	return r
}

// byPartNumber reports whether the source serves the original parts by their numbers. Only a layout of guessed byte
// ranges has a part size.
func (p partLayout) byPartNumber() bool { return p.size == 0 }

// usualSizes are the part sizes of well-known clients, in MiB.
var usualSizes = []int64{8, 5, 16, 10, 15, 64, 50, 32, 100, 128, 25, 20, 256, 500, 512, 1000, 1024}

// guessPartLayout returns the likely parts of an object with this size and number of parts, if the
// source does not return them: the part size of a well-known client, or else equal parts.
func guessPartLayout(total int64, count int) partLayout {
	// Both divisions round up.
	layout := partLayout{count: count, size: max(1, (total+int64(count)-1)/int64(count)), total: total}
	for _, mebibytes := range usualSizes {
		size := mebibytes << 20
		partsNeeded := (total + size - 1) / size
		// A single part is simply the whole object, and says nothing about the client's part size.
		if count > 1 && partsNeeded == int64(count) {
			layout.size = size
			break
		}
	}
	return layout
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

// copyMultipart copies a version with a multipart upload. It returns errChanged if the object has changed in either
// store since it was listed.
func (b *bucketImport) copyMultipart(ctx context.Context, job versionCopy) error {
	var upload *s3client.Upload
	var layout partLayout
	err := b.Retry(ctx, func() (err error) {
		upload, layout, err = b.beginUpload(ctx, job)
		return err
	})
	if err != nil {
		return err
	}

	err = b.copyParts(ctx, job, upload, layout)
	if err == nil {
		err = mapToErrChanged(upload.Complete(ctx, job.preconditions))
	}
	if err == nil {
		return nil
	}

	upload.Abort(context.WithoutCancel(ctx)) // free the parts even if the import was interrupted
	// An object that has grown by appends can have parts that are too small for an upload. Copy it with a single PUT.
	if minio.ToErrorResponse(err).Code == "EntityTooSmall" {
		return b.copyWhole(ctx, job)
	}
	return err
}

// beginUpload starts a multipart upload at the destination with the metadata of the source's version. It also returns
// how to divide the content into parts.
func (b *bucketImport) beginUpload(ctx context.Context, job versionCopy) (*s3client.Upload, partLayout, error) {
	sourceMetadata, err := b.source.head(ctx, job.version)
	if err != nil {
		return nil, partLayout{}, err
	}
	layout, err := b.source.findParts(ctx, job.version)
	if err != nil {
		return nil, partLayout{}, err
	}

	copyMetadata, err := b.describeCopy(ctx, job, sourceMetadata)
	if err != nil {
		return nil, partLayout{}, err
	}
	upload, err := b.to.Begin(ctx, copyMetadata)
	if err != nil {
		return nil, partLayout{}, err
	}
	// If the destination encrypts with a KMS, the ETags of its parts are not MD5s, and cannot verify the copy.
	if s3client.HasOpaqueETag(upload.Header) {
		layout.opaqueETags = true
	}
	return upload, layout, nil
}

// findParts asks the source in how many parts a version was uploaded. If the source does not tell, findParts guesses
// the layout from the size and the ETag.
func (s *store) findParts(ctx context.Context, v version) (partLayout, error) {
	// S3 reveals the number of parts in the response to a HEAD of one part.
	headFirstPart := v.Request(http.MethodHead, "")
	headFirstPart.Query.Set("partNumber", "1")
	resp, err := s.requestIfUnchanged(ctx, headFirstPart, v.ETag)
	isClientError := s3client.Status(err)/100 == 4
	if isClientError && !errors.Is(err, errChanged) {
		// The object has not changed, so the source must be refusing partNumber. Fall back to a plain HEAD.
		resp, err = s.requestIfUnchanged(ctx, v.Request(http.MethodHead, ""), v.ETag)
	}
	if err != nil {
		return partLayout{}, err
	}

	var layout partLayout
	if count, err := strconv.Atoi(resp.Header.Get("X-Amz-Mp-Parts-Count")); err == nil && count > 0 {
		layout = partLayout{count: count, total: v.Size}
	} else {
		layout = guessPartLayout(v.Size, partCount(v.ETag))
	}
	// Only an ETag that was computed from the MD5s of the parts can verify the copy. Such an ETag ends in "-COUNT".
	layout.opaqueETags = s3client.HasOpaqueETag(resp.Header) || !strings.Contains(v.ETag, "-")
	return layout, resp.Body.Close()
}

// copyParts copies the parts of a version into upload, several at a time, and then verifies them as far as possible.
func (b *bucketImport) copyParts(ctx context.Context, job versionCopy, upload *s3client.Upload,
	layout partLayout) error {
	sizes := make([]int64, layout.count)
	sendPart := func(ctx context.Context, index int, put func(s3client.Body) error) error {
		return b.Transfer(ctx, func() error {
			content, size, err := b.source.readPart(ctx, job.version, layout, index)
			if err != nil {
				return err
			}
			defer content.Close()
			sizes[index] = size
			return b.PutWithProgress(s3client.Body{Reader: content, Size: size}, put)
		})
	}
	err := upload.PutParts(ctx, layout.count, b.Threads, sendPart)
	code := minio.ToErrorResponse(err).Code
	if lacksPart := code == "InvalidPart" || code == "InvalidPartNumber"; lacksPart && layout.byPartNumber() {
		// The original upload skipped some part numbers. Start again, and read ranges of bytes instead.
		byRanges := guessPartLayout(job.Size, layout.count)
		byRanges.opaqueETags = layout.opaqueETags
		return b.copyParts(ctx, job, upload, byRanges)
	}
	if err != nil {
		return err
	}

	var total int64
	for _, size := range sizes {
		total += size
	}
	if total != job.Size {
		return fmt.Errorf("the parts have %d bytes, the object has %d", total, job.Size)
	}

	if joinedETag(upload.Parts) == job.ETag {
		return nil
	}
	if hasVerifiedBlocks := job.Stored != nil; hasVerifiedBlocks {
		b.noteOpaqueETag(job.version)
		return nil
	}
	if layout.byPartNumber() && !layout.opaqueETags {
		// These are the original parts and their ETags are MD5s, so the content must differ.
		return errors.New("the copied parts do not match the ETag of the object")
	}
	// The part size was guessed, or the ETags are not MD5s. The mismatch proves nothing, so the copy stays unverified.
	b.progress.Unchecked.Add(1)
	return nil
}

// joinedETag returns the ETag of a multipart object: the MD5 of the MD5s of its parts, and their
// number.
func joinedETag(parts []minio.CompletePart) string {
	h := md5.New()
	for _, p := range parts {
		// If a part's ETag is not an MD5, the result just differs from the original's ETag, which the caller handles.
		raw, _ := hex.DecodeString(p.ETag)
		h.Write(raw)
	}
	return fmt.Sprintf("%x-%d", h.Sum(nil), len(parts))
}
