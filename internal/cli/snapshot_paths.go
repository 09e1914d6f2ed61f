package cli

import (
	"context"
	"io"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

// snapshotPaths is a cluster in which the folders below .snapshot/ show the past of a bucket, as they do in S3.
type snapshotPaths struct{ Cluster }

func (c snapshotPaths) GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error) {
	f, err := snapshotpath.Of(ctx, c.Cluster, ref.BucketRef, ref.Key)
	if err != nil {
		return client.Object{}, err
	}
	o, err := c.Cluster.GetObject(ctx, f.Key(ref), expectedOwner)
	o.Key = f.Prefix + o.Key
	return o, err
}

func (c snapshotPaths) ListObjects(ctx context.Context, ref client.BucketRef,
	o client.ListOptions) (client.Listing, error) {
	index, err := snapshotpath.IsIndex(ctx, c.Cluster, ref, o)
	if err != nil {
		return client.Listing{}, err
	}
	if index {
		return snapshotpath.Index(ctx, c.Cluster, ref, o)
	}
	f, err := snapshotpath.Of(ctx, c.Cluster, ref, o.Prefix)
	if err != nil {
		return client.Listing{}, err
	}
	return f.List(ctx, c.Cluster, ref, o)
}

func (c snapshotPaths) CopyObject(ctx context.Context, src, dst client.KeyRef,
	o client.CopyOptions) (client.Object, error) {
	f, err := snapshotpath.Of(ctx, c.Cluster, src.BucketRef, src.Key)
	if err == nil {
		err = snapshotpath.CheckWrite(ctx, c.Cluster, dst.BucketRef, dst.Key)
	}
	if err != nil {
		return client.Object{}, err
	}
	return c.Cluster.CopyObject(ctx, f.Key(src), dst, o)
}

func (c snapshotPaths) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	if err := snapshotpath.CheckWrite(ctx, c.Cluster, ref.BucketRef, ref.Key); err != nil {
		return client.Object{}, err
	}
	return c.Cluster.PutObject(ctx, ref, body, o)
}

func (c snapshotPaths) RenameObject(ctx context.Context, ref client.KeyRef, to string, o client.RenameOptions) error {
	if err := snapshotpath.CheckWrite(ctx, c.Cluster, ref.BucketRef, ref.Key, to); err != nil {
		return err
	}
	return c.Cluster.RenameObject(ctx, ref, to, o)
}

func (c snapshotPaths) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
	expectedOwner string) ([]client.DeleteResult, error) {
	if err := snapshotpath.CheckDelete(ctx, c.Cluster, ref, keys); err != nil {
		return nil, err
	}
	return c.Cluster.DeleteObjects(ctx, ref, keys, expectedOwner)
}
