package backup

import (
	"context"
	"errors"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// DescribeExcluded says which buckets the backup leaves out, and which names of the setting belong to no bucket, as
// after a typing error. It returns "" if the setting is empty.
func (w *Writer) DescribeExcluded(ctx context.Context) string {
	var found, unknown, text []string
	for _, name := range w.exclude {
		if w.lacksBucket(ctx, name) {
			unknown = append(unknown, name)
		} else {
			found = append(found, name)
		}
	}
	if len(found) > 0 {
		text = append(text, "leaves out "+strings.Join(found, ", "))
	}
	if len(unknown) > 0 {
		text = append(text, "finds no bucket "+strings.Join(unknown, " or ")+" to leave out (mini.backup.exclude)")
	}
	return strings.Join(text, ", and ")
}

// lacksBucket reports whether the named bucket is known not to exist. name is an S3 bucket name, or /volume/bucket.
func (w *Writer) lacksBucket(ctx context.Context, name string) bool {
	ref := client.S3Bucket(name)
	if strings.HasPrefix(name, "/") {
		ref.Volume, ref.Bucket, _ = strings.Cut(name[1:], "/")
	}
	_, err := w.store.Client.StatBucket(ctx, ref, "")
	notFound := errors.Is(err, ozerr.BucketNotFound) || errors.Is(err, ozerr.VolumeNotFound)
	return notFound || errors.Is(err, ozerr.InvalidBucketName)
}
