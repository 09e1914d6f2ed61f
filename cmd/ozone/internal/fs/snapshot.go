package fs

import (
	"context"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

const errNoBucket = problem("Only buckets have snapshots")

// snapshotOperation creates, renames or deletes a snapshot of a bucket.
type snapshotOperation func(ctx context.Context, f *files, bucket location, snapshotNames []string) error

// onBucket turns an operation on snapshots into a command of "ozone fs". The command's first argument must name a
// bucket, and the remaining arguments are names of snapshots.
func onBucket(operation snapshotOperation) commandFunc {
	return func(ctx context.Context, f *files, _ flags, args []string) error {
		bucketPath := args[0]
		if cli.IsBareName(bucketPath) { // parse would take "photos" for a volume
			bucketPath = "s3://" + bucketPath
		}
		loc, err := parse(bucketPath)
		if err != nil {
			return err
		}
		if isBucket := loc.Bucket != "" && loc.Key == ""; !isBucket {
			return pathError(loc, errNoBucket)
		}

		err = operation(ctx, f, loc, args[1:])
		return asNotFound(loc, err) // report a missing bucket in Hadoop's words
	}
}

func createSnapshot(ctx context.Context, f *files, p location, names []string) error {
	name := strings.Join(names, "") // the name is optional, so names has one element at most
	made, err := f.store.CreateSnapshot(ctx, p.BucketRef(), name, client.PointInTime{})
	return f.session.PrintIfOK(err, "Created snapshot %s\n", p.child(snapshotpath.Root+made.Name))
}

func renameSnapshot(ctx context.Context, f *files, p location, names []string) error {
	return f.store.RenameSnapshot(ctx, p.BucketRef(), names[0], names[1])
}

func deleteSnapshot(ctx context.Context, f *files, p location, names []string) error {
	return f.store.DeleteSnapshot(ctx, p.BucketRef(), names[0])
}
