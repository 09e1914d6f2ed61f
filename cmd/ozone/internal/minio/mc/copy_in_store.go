package mc

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

const copySourceHeader = "X-Amz-Copy-Source"

// copyPart is the smallest part of a copy that a store does not make in one request.
const copyPart = 512 << 20

// errCopyBroke stands for an error that a store reports after the status 200. minio-go overlooks that in a copy.
var errCopyBroke = errors.New("the store has begun the copy, but has not finished it")

// sharesStoreWith reports whether one request can read from b and write to other. Unlike mayBeOneStore, it says no
// when in doubt: another store may have a different object under the same name.
func (b bucketFolder) sharesStoreWith(other bucketFolder) bool {
	return b.EndpointURL().String() == other.EndpointURL().String() && b.accessKey == other.accessKey
}

// copyInStore makes the store copy from/name to b/newName, and describes the source. given has the flags.
func (b bucketFolder) copyInStore(ctx context.Context, from bucketFolder, name, newName string,
	given minio.PutObjectOptions, meter *transfer.Meter) (minio.ObjectInfo, error) {
	source, err := from.StatObject(ctx, from.bucket, from.key+name, minio.StatObjectOptions{VersionID: from.version})
	if err != nil {
		return source, err
	}
	inherited, err := propertiesOf(source)
	if err != nil {
		return source, err
	}
	if inherited.ServerSideEncryption != nil { // a copy does not inherit it by itself
		given.ServerSideEncryption = b.encryptionOfCopy(ctx, from, name, inherited.ServerSideEncryption)
	}
	condition := map[string]string{
		copySourceHeader:               s3utils.EncodePath(from.bucket + "/" + from.key + name),
		copySourceHeader + "-If-Match": `"` + source.ETag + `"`,
	}
	if from.version != "" {
		condition[copySourceHeader] += "?versionId=" + url.QueryEscape(from.version)
	}

	// S3 refuses a copy onto itself that replaces nothing.
	replacesMetadata := hasMetadata(given) || same(from, name, b, newName)
	header := given.Header()
	header.Del("Content-Type") // minio-go's default
	if replacesMetadata {
		header = withMetadataOf(inherited, given).Header()
		header.Set("X-Amz-Metadata-Directive", "REPLACE")
	}
	if len(given.UserTags) > 0 {
		header.Set("X-Amz-Tagging-Directive", "REPLACE")
	}
	fields := maps.Clone(condition)
	for field := range header {
		fields[field] = header.Get(field)
	}
	core := minio.Core{Client: b.Client}
	made, err := core.CopyObject(ctx, from.bucket, from.key+name, b.bucket, b.key+newName, fields,
		minio.CopySrcOptions{VersionID: from.version}, minio.PutObjectOptions{})
	if err == nil && made.ETag == "" {
		err = errCopyBroke
	}
	if err == nil {
		meter.Add(source.Size)
		return source, nil
	}

	// AWS copies at most 5 GiB in one request, and a proxy may not wait for a long one.
	status := minio.ToErrorResponse(err).StatusCode
	mayBeTooLarge := status == http.StatusBadRequest || status == http.StatusGatewayTimeout
	if !mayBeTooLarge || source.Size <= copyPart {
		return source, err
	}
	if inherited.UserTags, err = from.tagsOf(ctx, name, source); err != nil {
		return source, err
	}
	upload, err := b.beginUpload(ctx, b.key+newName, withMetadataOf(inherited, given))
	if err != nil {
		return source, err
	}
	defer upload.abortUnlessComplete(ctx)
	partSize := max(copyPart, source.Size/maxParts+1)
	sending, sendCtx := errgroup.WithContext(ctx)
	sending.SetLimit(4)
	count := int((source.Size + partSize - 1) / partSize)
	for i := range count {
		sending.Go(func() (err error) {
			offset := int64(i) * partSize
			length := min(partSize, source.Size-offset)
			upload.parts[i], err = core.CopyObjectPart(sendCtx, from.bucket, from.key+name, b.bucket, upload.key,
				upload.id, i+1, offset, length, condition)
			if err == nil && upload.parts[i].ETag == "" {
				return errCopyBroke
			}
			meter.Add(length)
			return err
		})
	}
	if err := sending.Wait(); err != nil {
		return source, err
	}
	_, err = upload.complete(ctx, count)
	return source, err
}

// refusesToCopy reports whether a download and an upload may succeed after this error of copyInStore: a policy may
// forbid copies, a store may lack them, or the source has just been overwritten. Otherwise they repeat the error.
func refusesToCopy(err error) bool {
	status := minio.ToErrorResponse(err).StatusCode
	return status/100 == 4 || status == http.StatusNotImplemented || errors.Is(err, errCopyBroke)
}

// copyRouter sends copies through a transport of their own.
type copyRouter struct{ usual, forCopies http.RoundTripper }

// patientWithCopies returns a transport that waits longer for the response to a copy. A store may be silent until it
// has rewritten the whole object, for example to encrypt it.
func patientWithCopies(usual *http.Transport) http.RoundTripper {
	patient := usual.Clone()
	patient.ResponseHeaderTimeout = 12 * time.Hour
	return copyRouter{usual, patient}
}

func (t copyRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get(copySourceHeader) != "" {
		return t.forCopies.RoundTrip(r)
	}
	return t.usual.RoundTrip(r)
}
