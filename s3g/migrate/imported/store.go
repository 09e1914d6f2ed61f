package imported

import (
	"cmp"
	"context"
	"io"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Store is a store in which imported versions keep the properties of their originals.
type Store struct{ storage.Store }

func originalOf(ctx context.Context) *original {
	o, _ := ctx.Value(originalKey{}).(*original)
	return o
}

// PutObject implements storage.Objects. An imported object keeps the date, the version id and the ETag of its original.
func (s *Store) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	if from := originalOf(ctx); from != nil {
		o.Modified = from.modified
		o.VersionID = from.version
		// A caller who may not delete a version must not replace it by importing another one with its id.
		o.Condition.KeepVersions = from.mustNotReplace
		// Finish supplies the ETag after the body has been read, so the original's ETag is put in there.
		finish := o.Finish
		o.Finish = func(n int64) (client.Digests, error) {
			digests, err := finish(n)
			digests.ETag = cmp.Or(from.etag, digests.ETag)
			return digests, err
		}
	}
	return s.Store.PutObject(ctx, ref, body, o)
}

// CreateUpload implements storage.Uploads.
func (s *Store) CreateUpload(ctx context.Context, ref client.KeyRef, o client.UploadOptions) (client.Upload, error) {
	if from := originalOf(ctx); from != nil {
		o.VersionID = from.version
	}
	return s.Store.CreateUpload(ctx, ref, o)
}

// CompleteUpload implements storage.Uploads.
func (s *Store) CompleteUpload(ctx context.Context, ref client.UploadRef, parts []client.Part,
	o client.CompleteOptions) (client.Object, error) {
	if from := originalOf(ctx); from != nil {
		o.Modified = from.modified
		o.ETag = from.etag
		o.Condition.KeepVersions = from.mustNotReplace
	}
	return s.Store.CompleteUpload(ctx, ref, parts, o)
}

// DeleteObjects implements storage.Objects. A deletion that is imported from another store keeps its original date, and
// an imported delete marker also keeps its version id.
func (s *Store) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
	expectedOwner string) ([]client.DeleteResult, error) {
	if from := originalOf(ctx); from != nil {
		for i := range keys {
			keys[i].Modified = from.modified
			if from.marker {
				// A version id in a deletion normally names the version to remove. Here it names the marker to create.
				keys[i].MarkerID = from.version
				keys[i].VersionID = ""
			}
		}
	}
	return s.Store.DeleteObjects(ctx, ref, keys, expectedOwner)
}
