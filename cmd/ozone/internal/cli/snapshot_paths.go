package cli

import (
	"context"
	"io"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Cluster is the client that commands use. The folders below .snapshot/ show the past of a bucket, as they do in S3.
type Cluster struct {
	*client.Client
	ownersACLs *sync.Map // see handOver; nil in open mode
}

// GetObject is like Client.GetObject, but also accepts a key of the form .snapshot/NAME/KEY, which stands for KEY in
// the snapshot NAME.
func (c Cluster) GetObject(ctx context.Context, ref client.KeyRef, expectedOwner string) (client.Object, error) {
	snapshotFolder, err := snapshotpath.Of(ctx, c.Client, ref.BucketRef, ref.Key)
	if err != nil {
		return client.Object{}, err
	}

	// om knows the object as plain KEY, so strip the prefix .snapshot/NAME/ for the lookup, and put it back in the
	// result. For an ordinary key, the prefix is empty.
	object, err := c.Client.GetObject(ctx, snapshotFolder.Key(ref), expectedOwner)
	object.Key = snapshotFolder.Prefix + object.Key
	return object, err
}

// ListObjects lists objects, or the points in time in .snapshot/.
func (c Cluster) ListObjects(ctx context.Context, ref client.BucketRef,
	o client.ListOptions) (client.Listing, error) {
	// The index is the listing of .snapshot/ itself.
	index, err := snapshotpath.IsIndex(ctx, c.Client, ref, o)
	if err != nil {
		return client.Listing{}, err
	}
	if index {
		return snapshotpath.Index(ctx, c.Client, ref, o)
	}
	// f is a folder such as .snapshot/monday/. For an ordinary prefix it is the zero value, which lists the present.
	f, err := snapshotpath.Of(ctx, c.Client, ref, o.Prefix)
	if err != nil {
		return client.Listing{}, err
	}
	return f.List(ctx, c.Client, ref, o)
}

// CopyObject copies an object. Only the source may be below .snapshot/.
func (c Cluster) CopyObject(ctx context.Context, src, dst client.KeyRef,
	o client.CopyOptions) (client.Object, error) {
	sameBucket := src.Volume == dst.Volume && src.Bucket == dst.Bucket
	if sameBucket && src.Key == dst.Key { // such a copy would do nothing but reset the object's ACL
		return client.Object{}, ozerr.New(ozerr.InvalidArgument, "%q cannot be copied onto itself", src.Key)
	}
	snapshot, err := snapshotpath.Of(ctx, c.Client, src.BucketRef, src.Key)
	if err != nil {
		return client.Object{}, err
	}
	if err := snapshotpath.CheckWrite(ctx, c.Client, dst.BucketRef, dst.Key); err != nil {
		return client.Object{}, err
	}
	if err := c.handOver(ctx, dst.BucketRef, &o.Protection); err != nil {
		return client.Object{}, err
	}
	// Key turns .snapshot/monday/a into the key a at that point in time. It leaves ordinary keys as they are.
	return c.Client.CopyObject(ctx, snapshot.Key(src), dst, o)
}

// PutObject stores an object, unless its key is in the past.
func (c Cluster) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	if err := snapshotpath.CheckWrite(ctx, c.Client, ref.BucketRef, ref.Key); err != nil {
		return client.Object{}, err
	}
	if err := c.handOver(ctx, ref.BucketRef, &o.Protection); err != nil {
		return client.Object{}, err
	}
	return c.Client.PutObject(ctx, ref, body, o)
}

// RenameObject renames an object, unless one of the keys is in the past.
func (c Cluster) RenameObject(ctx context.Context, ref client.KeyRef, to string, o client.RenameOptions) error {
	if err := snapshotpath.CheckWrite(ctx, c.Client, ref.BucketRef, ref.Key, to); err != nil {
		return err
	}
	return c.Client.RenameObject(ctx, ref, to, o)
}

// DeleteObjects deletes objects, unless one of the keys is in the past.
func (c Cluster) DeleteObjects(ctx context.Context, ref client.BucketRef, keys []client.DeleteKey,
	expectedOwner string) ([]client.DeleteResult, error) {
	if err := snapshotpath.CheckDelete(ctx, c.Client, ref, keys); err != nil {
		return nil, err
	}
	return c.Client.DeleteObjects(ctx, ref, keys, expectedOwner)
}
