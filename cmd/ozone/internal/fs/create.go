package fs

import (
	"context"
	"errors"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func makeFolders(ctx context.Context, f *files, given flags, args []string) error {
	withParents := given.has("p")
	f.eachLocation(args, func(p location) error { return f.makeFolder(ctx, p, withParents) })
	return nil // eachLocation has reported any failures
}

// makeFolder creates a volume, a bucket, or the empty key of a folder. With parents, as in "mkdir -p", it also creates
// the folders above, and accepts a folder that exists.
func (f *files) makeFolder(ctx context.Context, p location, parents bool) error {
	found, err := f.stat(ctx, p)
	switch {
	case err == nil && !parents:
		return pathError(p, errExists)
	case err == nil && !found.folder:
		return pathError(p, errNoFolder)
	case err == nil:
		return nil
	case !errors.Is(err, errNotFound):
		return err
	}
	if err := f.ensureParent(ctx, p, parents); err != nil {
		return err
	}
	return f.createFolder(ctx, p)
}

// ensureParent returns an error unless the folder above p exists. With create, it creates that folder if necessary.
func (f *files) ensureParent(ctx context.Context, p location, create bool) error {
	if create {
		const withParents = true
		return f.makeFolder(ctx, p.parent(), withParents)
	}
	found, err := f.stat(ctx, p.parent())
	if err == nil && !found.folder {
		return pathError(p.parent(), errNoFolder)
	}
	return err
}

// createFolder creates a volume, a bucket, or an empty key such as "dir/", depending on the depth of p.
func (f *files) createFolder(ctx context.Context, p location) error {
	switch {
	case p.Bucket == "":
		return f.store.CreateVolume(ctx, p.Volume, "")
	case p.Key == "":
		b, err := f.store.CreateBucket(ctx, client.CreateBucketOptions{Volume: p.Volume, Bucket: p.Bucket,
			S3: p.Volume == cli.S3Volume})
		if err == nil {
			cli.WarnIfHiddenFromS3(f.session.Err, b)
		}
		return err
	}
	ref := p.KeyRef()
	ref.Key += "/"
	return cli.PutKey(ctx, f.store, ref, strings.NewReader(""), client.PutOptions{})
}

// touch implements -touch: it creates an empty key at each path where nothing exists.
func touch(ctx context.Context, f *files, given flags, args []string) error {
	f.eachLocation(args, func(p location) error {
		if _, err := f.stat(ctx, p); !errors.Is(err, errNotFound) {
			return err // an existing key keeps its date, which is that of its bytes
		}
		if given.has("c") { // -c: do not create
			return nil
		}
		return asNotFound(p, cli.PutKey(ctx, f.store, p.KeyRef(), strings.NewReader(""), client.PutOptions{}))
	})
	return nil // eachLocation has reported any failures
}
