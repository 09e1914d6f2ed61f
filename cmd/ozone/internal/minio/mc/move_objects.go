package mc

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// originals deletes the objects that a move has copied, all of which are in one bucket. Those that become due while a
// request is on its way share the next one. It is safe for concurrent use.
type originals struct {
	sending sync.Mutex
	mu      sync.Mutex
	due     []*original
}

type original struct {
	key, etag         string
	isSent, isDeleted bool // guarded by sending
}

// delete deletes the object b/name, unless it is no longer the one that was copied.
func (o *originals) delete(ctx context.Context, b bucketFolder, name string, copied minio.ObjectInfo) (err error) {
	object := &original{key: b.key + name, etag: `"` + copied.ETag + `"`}
	// Other stores, MinIO among them, ignore the condition of a deletion. There, only a last look can notice a change.
	heedsConditions := slices.Contains([]string{"Ozone", "AmazonS3"}, copied.Headers.Get("Server"))
	if !heedsConditions {
		var now minio.ObjectInfo
		now, err = b.StatObject(ctx, b.bucket, object.key, minio.StatObjectOptions{})
		if err == nil && now.ETag != copied.ETag {
			return overwrittenError(name)
		}
	} else if survivesXML(object.key) && o.deleteWithOthers(ctx, b, object) {
		return nil
	}

	// A request of its own is repeated if it fails, and gets a precise error.
	if err == nil {
		if copied.ETag != "" {
			ctx = context.WithValue(ctx, ifMatchKey{}, &object.etag)
		}
		err = b.remove(ctx, name)
	}
	switch minio.ToErrorResponse(err).Code {
	case minio.PreconditionFailed:
		return overwrittenError(name)
	case minio.NoSuchKey: // somebody else has deleted the original
		return nil
	}
	return err
}

// survivesXML reports whether a document is sure to carry a key unchanged.
func survivesXML(key string) bool {
	isDoubtful := func(r rune) bool { return !unicode.IsGraphic(r) || r == unicode.ReplacementChar }
	return !strings.ContainsFunc(key, isDoubtful)
}

// deleteWithOthers reports whether a shared request has deleted the object.
func (o *originals) deleteWithOthers(ctx context.Context, b bucketFolder, object *original) bool {
	o.mu.Lock()
	o.due = append(o.due, object)
	o.mu.Unlock()

	o.sending.Lock()
	defer o.sending.Unlock()
	if !object.isSent {
		o.mu.Lock()
		batch := o.due
		o.due = nil
		o.mu.Unlock()
		deleted := b.deleteIfUnchanged(ctx, batch)
		for _, other := range batch {
			other.isSent = true
			other.isDeleted = slices.ContainsFunc(deleted, func(d s3xml.Deleted) bool { return d.Key == other.key })
		}
	}
	return object.isDeleted
}

// deleteIfUnchanged sends DeleteObjects with ETags, which minio-go cannot. It returns the deletions that the store has
// confirmed, and none after an error.
func (t target) deleteIfUnchanged(ctx context.Context, objects []*original) []s3xml.Deleted {
	var doc s3xml.Delete
	for _, object := range objects {
		doc.Objects = append(doc.Objects, s3xml.ObjectIdentifier{Key: &object.key, ETag: &object.etag})
	}
	body := s3xml.Marshal(&doc)
	digest := md5.Sum(body)
	header := http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(digest[:])}}
	query := url.Values{"delete": {""}}
	signed, err := t.PresignHeader(ctx, http.MethodPost, t.bucket, "", 15*time.Minute, query, header)
	if err != nil {
		return nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, signed.String(), bytes.NewReader(body))
	if err != nil {
		return nil
	}
	request.Header = header
	response, err := t.CredContext().Client.Do(request)
	if err != nil {
		return nil
	}
	defer func() { _ = response.Body.Close() }()
	var result s3xml.DeleteResult
	if err := xml.NewDecoder(response.Body).Decode(&result); err != nil { // also for the document of an error
		return nil
	}
	return result.Deleted
}
