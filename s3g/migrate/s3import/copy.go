package s3import

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// copy writes one version of the source to the destination.
//
// If the destination's bucket has a default retention, this takes two steps. The default would lock the copy of an
// unlocked version, so writeCopy gives such a copy a removable placeholder retention, and liftPlaceholder removes it.
func (o *objectImport) copy(ctx context.Context, original version) error {
	if err := o.checkStaysPrivate(ctx, original); err != nil {
		return err
	}
	job := versionCopy{version: original}
	if o.sourceVersioned {
		job.newID = destinationID(original.ID)
	} else {
		// Without versioning, the copy overwrites the destination's object. The write must fail if a client has
		// changed that object since the import listed it.
		job.preconditions = ifUnchanged(o.atDestination)
	}

	if err := o.writeCopy(ctx, job); err != nil {
		return err
	}
	o.copies = append(o.copies, original)
	o.progress.Copied.Add(1)

	if original.Marker || !o.needsPlaceholders() { // a delete marker never has a retention
		return nil
	}
	return o.Retry(ctx, func() error { return o.liftPlaceholder(ctx, job.atDestination(original)) })
}

// writeCopy creates a version at the destination in the way that suits the original: as a delete marker, with a single
// PUT, or with a multipart upload.
func (b *bucketImport) writeCopy(ctx context.Context, job versionCopy) error {
	if job.Marker {
		return b.Retry(ctx, func() error { return b.to.PutMarker(ctx, job.atDestination(job.version)) })
	}
	if s3client.MD5In(job.ETag, nil) == nil { // typically a multipart object, whose ETag has a suffix such as "-3"
		return b.copyMultipart(ctx, job)
	}

	err := b.copyWhole(ctx, job)
	if errors.Is(err, errNoDigest) {
		// The ETag only looked like an MD5, as happens with SSE-KMS. copyWhole insists on a digest to verify the
		// content, whereas copyMultipart can do without.
		return b.copyMultipart(ctx, job)
	}
	return err
}

// A version that is written without a retention gets the default of its bucket, which in COMPLIANCE mode nobody can
// remove. So the copy of a version without a retention is written with a placeholder, which is then lifted.

const governance = "GOVERNANCE"

// placeholderRetention is a retention that can be lifted, and is recognized by its date.
func placeholderRetention() s3client.Retention {
	return s3client.Retention{Mode: governance, Until: time.Date(2199, 12, 31, 23, 59, 58, 0, time.UTC)}
}

// needsPlaceholders reports whether a copy without a retention would get the default retention of the bucket.
func (b *bucketImport) needsPlaceholders() bool {
	return b.destinationHasDefaultRetention && b.sourceVersioned
}

// liftPlaceholder removes the placeholder retention from the copy v, and leaves any real retention alone.
//
// A version that is written without a retention gets the bucket's default retention. To avoid that, the copy of
// an unlocked original is written with a placeholder: a removable retention that is recognized by its date.
func (o *objectImport) liftPlaceholder(ctx context.Context, v version) error {
	v, err := o.to.head(ctx, v)
	if err != nil || !v.Retention.Until.Equal(placeholderRetention().Until) {
		return err
	}
	const bypassGovernance = true // the placeholder is in governance mode
	return o.to.SetRetention(ctx, v, s3client.Retention{}, bypassGovernance)
}

// describeCopy returns the metadata with which a copy is to be written. source is what a GET or HEAD of the
// original has returned. The copy's id, date and ETag come from job.
func (b *bucketImport) describeCopy(ctx context.Context, job versionCopy, source version) (version, error) {
	// Fetch what such a response lacks, such as the tags.
	if err := b.completeMetadata(ctx, b.from, &source); err != nil {
		return version{}, err
	}

	// A version that is written without a retention gets the bucket's default retention, which may be impossible to
	// remove. So if the original has no retention, the copy is written with a removable placeholder, which
	// liftPlaceholder takes off afterwards.
	writeTime := time.Now().Add(time.Second) // roughly when the write will reach the destination
	hasRetention := source.Retention.At(writeTime).Mode != ""
	if !hasRetention && b.needsPlaceholders() {
		source.Retention = placeholderRetention()
	}
	return job.atDestination(source), nil
}

// versionCopy is the job of copying one version.
type versionCopy struct {
	version                   // as the source lists it
	newID         string      // at the destination; "" in a bucket without versions
	preconditions http.Header // conditions of its write
}

// atDestination returns v with the id, the date, the ETag and the storage class of the copy.
func (c versionCopy) atDestination(v version) version {
	v.ID = c.newID
	v.Date = c.Date
	v.ETag = c.ETag
	v.StorageClass = classOfCopy(c.version)
	return v
}

// ifUnchanged returns the headers that make a write fail if a client has changed the destination's object since it was
// listed. listed are the object's versions, oldest first.
func ifUnchanged(listed []version) http.Header {
	newest := len(listed) - 1
	if objectExists := newest >= 0 && !listed[newest].Marker; objectExists {
		return http.Header{"If-Match": {quoted(listed[newest].ETag)}}
	}
	return http.Header{"If-None-Match": {"*"}}
}

func quoted(etag string) string { return `"` + etag + `"` }

// mapToErrChanged returns errChanged if err shows that an object was replaced or deleted after the import had listed
// it. Any other err, including nil, is returned as it is.
func mapToErrChanged(err error) error {
	switch s3client.Status(err) {
	case http.StatusPreconditionFailed, http.StatusNotFound, http.StatusConflict:
		return errChanged
	}
	return err
}

// copyWhole copies a version with one PUT.
func (b *bucketImport) copyWhole(ctx context.Context, c versionCopy) error {
	return b.Transfer(ctx, func() error { return b.tryCopyWhole(ctx, c) })
}

// errNoDigest means that the source has no digest with which the content of an object could be verified.
const errNoDigest = s3client.Refusal("the source has no digest of the object")

// tryCopyWhole makes one attempt to copy a version by streaming a GET from the source into a PUT at the destination.
// The PUT carries the source's MD5 or checksum, so that the destination can verify the content.
//
// It returns errNoDigest if the source has no such digest, and errChanged if the object has changed in either store
// since it was listed.
func (b *bucketImport) tryCopyWhole(ctx context.Context, job versionCopy) error {
	sourceMetadata, content, err := b.source.read(ctx, job.version)
	if err != nil {
		return err
	}
	defer content.Close()
	metadata, err := b.describeCopy(ctx, job, sourceMetadata)
	if err != nil {
		return err
	}

	etagIsMD5 := s3client.MD5In(job.ETag, sourceMetadata.ImmutableHeaders) != nil
	// A composite checksum is computed from the original parts, so it cannot verify a single PUT.
	hasFullChecksum := metadata.Checksum.Value != "" && !metadata.Checksum.Composite
	if !etagIsMD5 && !hasFullChecksum {
		return errNoDigest
	}
	body := s3client.Body{Reader: content, Size: job.Size}
	computesMD5 := b.hasOpaqueETags.Load()
	if computesMD5 {
		if body.MD5, err = b.computeMD5(ctx, job.version); err != nil {
			return err
		}
	} else if etagIsMD5 {
		body.MD5 = job.ETag
	}

	// If a client has written the object meanwhile, the preconditions fail.
	put := func(body s3client.Body) error { return b.to.Put(ctx, metadata, body, job.preconditions) }
	err = b.PutWithProgress(body, put)
	if job.Stored == nil || minio.ToErrorResponse(err).Code != "BadDigest" {
		return mapToErrChanged(err)
	}
	// Each block has passed MinIO's own checksum, so MinIO would serve exactly these bytes.
	if etagIsMD5 && !computesMD5 { // BadDigest does not tell whether the ETag or the checksum is wrong
		sum, err := b.computeMD5(ctx, job.version)
		if err != nil {
			return err
		}
		if !strings.EqualFold(sum, job.ETag) {
			b.noteOpaqueETag(job.version)
			return b.tryCopyWhole(ctx, job)
		}
	}
	if mayHaveWrongChecksum(job.version) {
		job.Checksum = s3client.Checksum{}
		return b.tryCopyWhole(ctx, job)
	}
	return s3client.Refusal(s3client.Describe(err)) // a folder would give the same bytes again
}

// computeMD5 reads a version once more, because S3 takes no locked object without a digest.
func (b *bucketImport) computeMD5(ctx context.Context, v version) (string, error) {
	_, content, err := b.source.read(ctx, v)
	if err != nil {
		return "", err
	}
	defer content.Close()
	sum := md5.New()
	_, err = io.Copy(sum, content)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// requestIfUnchanged sends a GET or HEAD for a version to the source, and asks for the checksums too. It returns
// errChanged if the version is gone, or no longer has the ETag with which it was listed.
func (s *store) requestIfUnchanged(ctx context.Context, r request, etag string) (*http.Response, error) {
	r.Header.Set("If-Match", quoted(etag))
	r.Header.Set("X-Amz-Checksum-Mode", "ENABLED")
	resp, err := s.Do(ctx, r)
	return resp, mapToErrChanged(err)
}
