package restore

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// minPartSize is S3's minimum size of all parts except the last, in bytes.
const minPartSize = 5 << 20

// upload copies an original to the destination, on the condition that its key is free there. An object keeps its parts
// if possible, and thus its ETag.
func (r *objectRestore) upload(ctx context.Context, original version, stored *client.Object) error {
	restored := original
	restored.Bucket = r.Into
	if !r.owner.ownsUploads {
		restored.ImmutableHeaders = original.ImmutableHeaders.Clone()
		restored.ImmutableHeaders.Set("X-Amz-Acl", "bucket-owner-full-control")
	}
	ifFree := http.Header{"If-None-Match": {"*"}, api.KeepNullHeader: {"true"}}
	putWhole := func(body s3client.Body) error { return r.to.Put(ctx, restored, body, ifFree) }

	if isSmallAndPlain(stored) {
		// After a failure the gateway reads the object, because its status tells damage from an outage.
		if content, err := r.readAll(ctx, stored); err == nil {
			return r.Transfer(ctx, func() error {
				body := s3client.Body{Reader: bytes.NewReader(content), Size: stored.Size, Checksum: original.Checksum}
				return r.PutWithProgress(body, putWhole)
			})
		}
	}

	parts, err := stored.Parts.All(ctx)
	if err != nil {
		return sourceError(err)
	}
	// An object that has grown by appends can have parts that are too small for an upload.
	isSmall := func(p client.Part) bool { return p.Size < minPartSize }
	if len(parts) == 0 || slices.ContainsFunc(parts[:len(parts)-1], isSmall) {
		const wholeObject = 0
		return r.stream(ctx, original, wholeObject, putWhole)
	}

	var upload *s3client.Upload
	err = r.Retry(ctx, func() (err error) {
		upload, err = r.to.Begin(ctx, restored)
		return err
	})
	if err != nil {
		return err
	}
	sendPart := func(ctx context.Context, index int, put func(s3client.Body) error) error {
		return r.stream(ctx, original, parts[index].Number, put)
	}
	err = upload.PutParts(ctx, len(parts), Threads, sendPart)
	if err == nil {
		err = upload.Complete(ctx, ifFree)
	}
	if err != nil {
		upload.Abort(context.WithoutCancel(ctx)) // free the parts even if the restore was interrupted
	}
	return err
}

// readAll returns the verified bytes of a small object of the source.
func (r *objectRestore) readAll(ctx context.Context, stored *client.Object) ([]byte, error) {
	reader := r.Metadata.ReadObject(ctx, *stored, 0, stored.Size)
	defer func() { _ = reader.Close() }()
	content := make([]byte, stored.Size)
	_, err := io.ReadFull(reader, content)
	return content, err
}

// stream passes the part of an original that has this number to put, or all bytes for the number 0.
func (r *objectRestore) stream(ctx context.Context, original version, partNumber int,
	put func(s3client.Body) error) error {
	return r.Transfer(ctx, func() error {
		get := original.Request(http.MethodGet, "")
		get.Header.Set("X-Amz-Checksum-Mode", "ENABLED")
		if partNumber != 0 {
			get.Query.Set("partNumber", strconv.Itoa(partNumber))
		}
		resp, err := r.from.Do(ctx, get)
		if err != nil {
			return sourceError(err)
		}
		defer func() { _ = resp.Body.Close() }()

		body := s3client.Body{Reader: resp.Body, Size: resp.ContentLength}
		// An upload accepts only parts with its own kind of checksum.
		if sum := original.DescribedBy(resp.Header).Checksum; sum.Algorithm == original.Checksum.Algorithm {
			body.Checksum = sum
		}
		return r.PutWithProgress(body, put)
	})
}
