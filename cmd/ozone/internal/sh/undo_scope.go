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

// findScope resolves the argument of an undo to a bucket, a folder or one object, and records the result in u.
//
// If the bucket does not exist, findScope returns ozerr.BucketNotFound, but records the selected keys all the same.
// The caller may go on to restore those keys from a deleted bucket.
func (u *undo) findScope(ctx context.Context, parsed cli.URI, argument string) error {
	scope, bucketErr := u.findBucket(ctx, parsed, argument)
	if bucketErr != nil && !errors.Is(bucketErr, ozerr.BucketNotFound) {
		return bucketErr
	}
	u.scope = scope

	found, err := u.selectKeys(ctx, scope.Key)
	if err != nil {
		return err
	}
	if bucketErr != nil {
		return bucketErr
	}
	if !found {
		return ozerr.New(ozerr.KeyNotFound, "neither the bucket %s nor its history has an object or a folder %q: "+
			"check the name, or restore a backup if the undo window has passed", scope.Bucket, scope.Key)
	}
	return nil
}

// findBucket loads the bucket that the argument names into u.bucket. It returns the URI that it has looked up, even if
// the lookup fails.
//
// People write photos/holiday when they mean s3://photos/holiday, and the parser then takes "photos" for a volume. If
// there is no such volume, findBucket tries "photos" as an S3 bucket.
func (u *undo) findBucket(ctx context.Context, parsed cli.URI, argument string) (uri cli.URI, err error) {
	uri = parsed
	u.bucket, err = u.store.GetBucket(ctx, uri.BucketRef(), "")

	key, isBarePath := strings.CutPrefix(argument, parsed.Volume+"/") // bare: without a scheme or a leading slash
	if errors.Is(err, ozerr.VolumeNotFound) && isBarePath {
		uri = cli.URI{Volume: cli.S3Volume, Bucket: parsed.Volume, Key: key}
		u.bucket, err = u.store.GetBucket(ctx, uri.BucketRef(), "")
	}
	return uri, err
}

// selectKeys narrows u.options to an object or a folder, and reports whether the bucket or its history has it.
// The name "notes" selects the object notes if there is one, and otherwise the folder notes/. An empty name selects the
// whole bucket.
func (u *undo) selectKeys(ctx context.Context, name string) (found bool, err error) {
	if name == "" {
		return true, nil
	}
	prefixFlag := u.options.Prefix // the value of --prefix, which is relative to the folder
	folder := strings.TrimSuffix(name, "/") + "/"

	// Assume a folder until we find an object. This selection must be in place even if a lookup fails: after
	// BucketNotFound, the caller goes on to search deleted buckets, and an empty prefix would select all their keys.
	u.options.Prefix = folder + prefixFlag
	folderExists, err := u.exists(ctx, client.UndoOptions{Prefix: folder})
	mustBeFolder := strings.HasSuffix(name, "/") || prefixFlag != ""
	if err != nil || mustBeFolder {
		return folderExists, err
	}

	objectExists, err := u.exists(ctx, client.UndoOptions{Prefix: name, SingleKey: true})
	if err != nil || !objectExists {
		return folderExists, err
	}

	// The object takes precedence over the folder.
	u.options.Prefix = name
	u.options.SingleKey = true
	if folderExists {
		fmt.Fprintf(u.s.Out, "This undo is for the object %q. For the folder, name %q.\n", name, folder)
	}
	return true, nil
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

// beginPeriodBeforeLastLoss begins the period just before the named object was last deleted or overwritten. The period
// stays unset if the history of the bucket has no such change.
func (u *undo) beginPeriodBeforeLastLoss(ctx context.Context) error {
	found, err := u.store.FindUndoScope(ctx, u.bucket.Ref(), u.options)
	u.options.At = found.BeforeLastLoss
	return err
}
