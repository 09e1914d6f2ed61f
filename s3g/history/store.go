package history

import (
	"context"
	"errors"
	"io"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Store wraps the gateway's store. It lists the folders that Locate has found, and refuses writes to them.
type Store struct {
	storage.Store
	// Base is the store without the objects that other wrappers add, such as Veeam's documents, which have no past.
	Base storage.Store
}

// lister lists a folder below .snapshot/.
type lister func(context.Context, snapshotpath.Store, client.BucketRef, client.ListOptions) (client.Listing, error)

type listerKey struct{}

// ListObjects implements storage.Objects.
func (s *Store) ListObjects(ctx context.Context, ref client.BucketRef, o client.ListOptions) (client.Listing, error) {
	if list, ok := ctx.Value(listerKey{}).(lister); ok {
		return list(ctx, s.Base, ref, o)
	}
	return s.Store.ListObjects(ctx, ref, o)
}

// GetObject implements storage.Objects.
func (s *Store) GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error) {
	if !ref.At.IsZero() {
		return s.Base.GetObject(ctx, ref, expectedOwner)
	}
	return s.Store.GetObject(ctx, ref, expectedOwner)
}

// PutObject implements storage.Objects.
func (s *Store) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	if err := snapshotpath.CheckWrite(ctx, s.Base, ref.BucketRef, ref.Key); err != nil {
		return client.Object{}, err
	}
	return s.Store.PutObject(ctx, ref, body, o)
}

// CopyObject implements storage.Objects.
func (s *Store) CopyObject(ctx context.Context, src, dst client.KeyRef, o client.CopyOptions) (client.Object, error) {
	if err := snapshotpath.CheckWrite(ctx, s.Base, dst.BucketRef, dst.Key); err != nil {
		return client.Object{}, err
	}
	return s.Store.CopyObject(ctx, src, dst, o)
}

// RenameObject implements storage.Objects.
func (s *Store) RenameObject(ctx context.Context, ref client.KeyRef, to string, o client.RenameOptions) error {
	if err := snapshotpath.CheckWrite(ctx, s.Base, ref.BucketRef, ref.Key, to); err != nil {
		return err
	}
	return s.Store.RenameObject(ctx, ref, to, o)
}

// CreateUpload implements storage.Uploads.
func (s *Store) CreateUpload(ctx context.Context, ref client.KeyRef, o client.UploadOptions) (client.Upload, error) {
	if err := snapshotpath.CheckWrite(ctx, s.Base, ref.BucketRef, ref.Key); err != nil {
		return client.Upload{}, err
	}
	return s.Store.CreateUpload(ctx, ref, o)
}

// DeleteBucket implements storage.Buckets. Its error says if snapshots are the reason why a bucket is not empty.
// S3 has no code for that, so programs get the folder of the snapshots as Key.
func (s *Store) DeleteBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) error {
	err := s.Store.DeleteBucket(ctx, ref, expectedOwner)
	if errors.Is(err, ozerr.BucketNotEmpty) {
		if b, _ := s.GetBucket(ctx, ref, expectedOwner); b.History != nil && b.History.Snapshots > 0 {
			return s3err.BucketNotEmpty.With(
				"The bucket you tried to delete has snapshots, which an administrator must delete first.").
				WithField("BucketName", ref.Bucket).WithField("Key", snapshotpath.Root)
		}
	}
	return err
}

// DeleteObjects implements storage.Objects. If one of the keys is in the past, it deletes none.
func (s *Store) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
	expectedOwner string) ([]client.DeleteResult, error) {
	if err := snapshotpath.CheckDelete(ctx, s.Base, ref, keys); err != nil {
		return nil, err
	}
	return s.Store.DeleteObjects(ctx, ref, keys, expectedOwner)
}
