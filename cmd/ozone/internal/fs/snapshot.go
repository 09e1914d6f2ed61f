package fs

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

const errNoBucket = problem("Only buckets have snapshots")

// onBucket returns the verb that calls do with the bucket at the first path, and with the names that follow.
func onBucket(do func(context.Context, *files, location, []string) error) func(context.Context, *files, flags,
	[]string) error {
	return func(ctx context.Context, f *files, _ flags, args []string) error {
		bucket := args[0]
		if cli.IsBareName(bucket) { // parse would take "photos" for a volume
			bucket = "s3://" + bucket
		}
		p, err := parse(bucket)
		if err != nil {
			return err
		}
		if p.Bucket == "" || p.Key != "" {
			return pathError(p, errNoBucket)
		}
		return asNotFound(p, do(ctx, f, p, args[1:]))
	}
}

func createSnapshot(ctx context.Context, f *files, p location, names []string) error {
	name := strings.Join(names, "")
	made, err := f.store.CreateSnapshot(ctx, p.BucketRef(), name, client.PointInTime{})
	return f.session.PrintIfOK(err, "Created snapshot %s\n", p.child(snapshotpath.Root+made.Name))
}

func renameSnapshot(ctx context.Context, f *files, p location, names []string) error {
	return f.store.RenameSnapshot(ctx, p.BucketRef(), names[0], names[1])
}

func deleteSnapshot(ctx context.Context, f *files, p location, names []string) error {
	return f.store.DeleteSnapshot(ctx, p.BucketRef(), names[0])
}
