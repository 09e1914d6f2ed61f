package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// copyObjects uploads the objects of bucket that begin with r.prefix to the bucket r.into of the user's running store,
// and prints the outcome. source and sourceS3 both lead to the temporary store that serves the restore point.
func (r *restoring) copyObjects(ctx context.Context, source *client.Client, sourceS3, destination s3client.Endpoint,
	bucket client.Bucket, point backup.Point) error {
	if bucket.ObjectLock != nil {
		fmt.Fprintln(r.Err, "Note: the old retention and legal holds of the objects are not restored.")
	}

	var progress restore.Progress
	start := time.Now()
	status := r.ShowStatus(func() string { return progress.Status(time.Since(start)) })
	err := restore.Objects(ctx, restore.Selection{
		From: sourceS3, To: destination, Metadata: source, Bucket: r.bucket, Prefix: r.prefix, Into: r.into,
		DryRun: r.dryRun, Report: status.Println,
	}, &progress)
	status.Close()

	if errors.Is(err, restore.ErrNoObjects) {
		return ozerr.New(ozerr.KeyNotFound, "the restore point of %s has no object in bucket %s that begins with %q. "+
			"Check the prefix, or choose a time with --at at which the objects existed",
			timeOf(point), r.bucket, r.prefix)
	}
	if progress.Copied.Load()+progress.Present.Load() == 0 { // the error says everything
		return err
	}

	verb := "Restored"
	if r.dryRun {
		verb = "Would restore"
	}
	summary := fmt.Sprintf("%s %s (%s) of %s into bucket %s.", verb,
		english.Plural(int(progress.Copied.Load()), "object", ""),
		humanize.IBytes(uint64(progress.RestoredBytes.Load())), timeOf(point), r.into)
	if present := int(progress.Present.Load()); present > 0 {
		summary += fmt.Sprintf(" %s there already.", english.Plural(present, "object was", "objects were"))
	}
	return errors.Join(err, r.Printf("%s\n", summary))
}
