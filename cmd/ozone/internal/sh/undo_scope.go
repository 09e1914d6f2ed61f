package sh

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// findScope resolves the argument of an undo to a bucket, a folder or one object. If the bucket does not exist now, it
// still selects the keys, and returns ozerr.BucketNotFound.
func (u *undo) findScope(ctx context.Context, a cli.URI, argument string) (err error) {
	u.bucket, err = u.store.GetBucket(ctx, a.BucketRef(), "")
	// People write photos/holiday for s3://photos/holiday. The parser has then taken photos for the volume.
	key, isBarePath := strings.CutPrefix(argument, a.Volume+"/") // bare: without a scheme or a leading slash
	if errors.Is(err, ozerr.VolumeNotFound) && isBarePath {
		a = cli.URI{Volume: cli.S3Volume, Bucket: a.Volume, Key: key}
		u.bucket, err = u.store.GetBucket(ctx, a.BucketRef(), "")
	}
	if err != nil && !errors.Is(err, ozerr.BucketNotFound) {
		return err
	}
	u.scope = a
	missingBucket := err // nil or BucketNotFound
	found, err := u.selectKeys(ctx, a.Key)
	switch {
	case err != nil:
		return err
	case missingBucket != nil:
		return missingBucket
	case found:
		return nil
	}
	return ozerr.New(ozerr.KeyNotFound, "neither the bucket %s nor its history has an object or a folder %q: "+
		"check the name, or restore a backup if the undo window has passed", a.Bucket, a.Key)
}

// selectKeys limits the undo to an object or a folder, and reports whether the bucket or its history has it.
// The name "notes" selects the object notes if there is one, and otherwise the folder notes/. "" selects the whole
// bucket. The selection goes into u.options.Prefix and u.options.SingleKey.
func (u *undo) selectKeys(ctx context.Context, name string) (found bool, err error) {
	if name == "" {
		return true, nil
	}
	folder := strings.TrimSuffix(name, "/") + "/"
	// The keys are selected even after an error. The undo goes on after BucketNotFound, and must not cover all keys.
	isFolder, err := u.exists(ctx, client.UndoOptions{Prefix: folder})
	mayBeObject := name != folder && u.options.Prefix == "" // a slash at the end, or --prefix, asks for the folder
	if err == nil && mayBeObject {
		u.options.SingleKey, err = u.exists(ctx, client.UndoOptions{Prefix: name, SingleKey: true})
	}
	if !u.options.SingleKey {
		u.options.Prefix = folder + u.options.Prefix // --prefix applies inside of the folder
		return isFolder, err
	}
	u.options.Prefix = name
	if isFolder {
		fmt.Fprintf(u.s.Out, "This undo is for the object %q. For the folder, name %q.\n", name, folder)
	}
	return true, err
}

// exists reports whether the bucket, its history, or an earlier bucket with its name has the selected keys.
func (u *undo) exists(ctx context.Context, keys client.UndoOptions) (bool, error) {
	ref := u.scope.BucketRef()
	deleted, err := u.store.ListDeletedBuckets(ctx, ref, "")
	if err != nil {
		return false, err
	}
	for _, b := range deleted {
		keys.DeletedID = b.ID
		if found, err := u.store.FindUndoScope(ctx, ref, keys); found.Exists || err != nil {
			return found.Exists, err
		}
	}
	if !u.bucketExists() {
		return false, nil
	}
	keys.DeletedID = 0 // the present bucket
	found, err := u.store.FindUndoScope(ctx, ref, keys)
	return found.Exists, err
}

// selectLastLoss begins the period just before the named object was last deleted or overwritten. The period stays
// unset if the history of the bucket has no such change.
func (u *undo) selectLastLoss(ctx context.Context) error {
	found, err := u.store.FindUndoScope(ctx, u.bucket.Ref(), u.options)
	u.options.At = found.BeforeLastLoss
	return err
}
