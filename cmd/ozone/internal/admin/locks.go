package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newLocksCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("locks", "Release what a stolen access key has locked",
		`Show and release the retentions and legal holds of the last day.

  ozone admin locks list
  ozone admin locks release app`,
		newLocksListCommand(s), newLocksReleaseCommand(s))
}

// newLocksListCommand returns "ozone admin locks list", which shows recent changes to S3 object locks.
func newLocksListCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show who has changed locks during the last day",
		Long: `Show for each bucket which access keys have changed the locks of versions during the last day.

  ozone admin locks list`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			versionCount, err := printLockChanges(ctx, s.Out, c)
			if err != nil {
				return err
			}
			if versionCount == 0 {
				return s.Printf("No locks were changed during the last day.\n")
			}
			return nil
		}),
	}
}

// printLockChanges prints who has changed object locks during the last day, and returns the number of affected
// versions.
//
// om has no separate request for this list. If a request to release locks names neither a user nor an access key, om
// releases nothing, and reports everybody's changes instead.
func printLockChanges(ctx context.Context, out io.Writer, c cli.Cluster) (uint64, error) {
	reportOnly := client.ReleaseOptions{}
	return releaseEverywhere(ctx, out, c, reportOnly)
}

const nothingToRelease = "Nothing to release. \"ozone admin locks list\" shows who has changed locks.\n"

func newLocksReleaseCommand(s *cli.Session) *cobra.Command {
	var yes, dryRun, user bool
	var since, until string
	cmd := &cobra.Command{
		Use:   "release <access-key>",
		Short: "Release what an access key has locked during the last day",
		Long: `Revert what an access key and its sessions have done to retentions and legal holds during the
last day, in all buckets and their histories, and also in COMPLIANCE mode.
Older locks and those of other keys stay. Nothing is deleted. Disable the key first.

  ozone admin locks release app --dry-run
  ozone admin locks release --user alice --since 10:05`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			if args[0] == "" {
				return cli.Usagef("the name must not be empty")
			}
			// Without --yes, the first pass only counts. A second pass releases, after the confirmation.
			o := client.ReleaseOptions{DryRun: dryRun || !yes}
			if user {
				o.User = args[0]
			} else {
				o.AccessKey = args[0]
			}
			if err := setPeriod(&o, since, until); err != nil {
				return err
			}
			versions, err := releaseEverywhere(ctx, s.Out, c, o)
			switch {
			case err != nil:
				return err
			case versions == 0 && user:
				return s.Printf(nothingToRelease)
			case versions == 0:
				return s.Printf(nothingToRelease + "Without --user, the name stands for an access key.\n")
			case dryRun:
				return s.Printf("These versions would be released.\n")
			}
			if !yes {
				if !cli.AskYes(s) {
					return ozerr.New(ozerr.Canceled, "nothing was released: answer 'yes', or use -y")
				}
				o.DryRun = false
				_, err = releaseEverywhere(ctx, io.Discard, c, o)
			}
			return s.PrintIfOK(err, "These versions are released.\n")
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&user, "user", false, "the name is that of a user, and stands for all its access keys")
	f.StringVar(&since, "since", "", "only the changes since this `time` (default: a day ago)")
	f.StringVar(&until, "until", "", "only the changes before this `time` (default: now)")
	f.BoolVar(&dryRun, "dry-run", false, "count the versions, and change nothing")
	f.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// setPeriod parses the flags --since and --until into opts. An empty flag leaves its field unset.
func setPeriod(opts *client.ReleaseOptions, since, until string) (err error) {
	if since != "" {
		if opts.Since, err = parseSince(since); err != nil {
			return err
		}
	}
	if until == "" {
		return nil
	}

	end, err := typedtime.Parse(until, time.Now())
	if err != nil {
		return cli.Usagef("--until: %v", err)
	}
	isSet := end.Unix() > 0 // om receives a Unix time, in which 0 means "not set"
	// An end slightly in the future does no harm, so only a date that is clearly wrong is rejected.
	tomorrow := time.Now().AddDate(0, 0, 1)
	if !isSet || !end.After(opts.Since) || end.After(tomorrow) {
		return cli.Usagef(`--until needs a time between --since and now, such as 10:05 or "3h ago"`)
	}
	opts.Until = end
	return nil
}

// releaseEverywhere releases the object locks that opts selects, in all buckets. It prints the number of affected
// versions for each bucket, and returns the total. If opts is a dry run, or names no user or access key, it only
// counts.
//
// It handles as many buckets as it can, and returns the first error at the end.
func releaseEverywhere(ctx context.Context, out io.Writer, c cli.Cluster,
	opts client.ReleaseOptions) (versions uint64, _ error) {
	buckets, firstErr := presentAndDeletedBuckets(ctx, c) // may return some buckets despite an error
	for _, bucket := range buckets {
		ref := client.S3Bucket(bucket.Name)
		opts.DeletedID = deletedID(bucket)
		released, err := c.ReleaseLocks(ctx, ref, opts)
		if errors.Is(err, ozerr.PermissionDenied) {
			return versions, err // give up, because every other bucket would fail in the same way
		}
		firstErr = cmp.Or(firstErr, err)

		// Even a failed call reports what it has released so far.
		printReleasedLocks(out, ref.Bucket, released)
		for _, count := range released.Counts {
			versions += count.Versions + count.PastVersions
		}
	}
	return versions, firstErr
}

// printReleasedLocks prints how many versions in a bucket are affected by a release of object locks.
func printReleasedLocks(out io.Writer, bucket string, released *ompb.ReleasedLocks) {
	for _, count := range released.Counts {
		fmt.Fprintf(out, "%s: %s (%s)", bucket, english.Plural(int(count.Versions), "version", ""),
			humanize.IBytes(count.Bytes))
		if count.User != "" {
			accessKey := cmp.Or(count.AccessKey, "-")
			fmt.Fprintf(out, " by %s, access key %s", cli.OneLine(count.User), cli.OneLine(accessKey))
		}
		if count.PastVersions > 0 {
			fmt.Fprintf(out, ", and %d in the history", count.PastVersions)
		}
		fmt.Fprintln(out)
	}
	if released.DefaultRemains {
		fmt.Fprintf(out, "%s: this key's change of the default retention still applies to new versions; "+
			"revert it with \"ozone undo --settings\", and release again\n", bucket)
	}
}

// presentAndDeletedBuckets returns all buckets that an access key could have reached, including those that have been
// deleted since. If only the listing of the deleted buckets fails, the others are returned with the error.
func presentAndDeletedBuckets(ctx context.Context, c cli.Cluster) (found []client.Bucket, err error) {
	// Neither request names a volume. om then lists the buckets that are visible through S3.
	opts := client.ListBucketsOptions{Limit: cli.ListPage}
	for more := true; more; {
		var page []client.Bucket
		if page, more, err = c.ListBuckets(ctx, opts); err != nil {
			return nil, err
		}
		for _, bucket := range page {
			opts.After = bucket.Name
			found = append(found, bucket)
		}
	}

	deleted, err := c.ListDeletedBuckets(ctx, client.BucketRef{}, "")
	return append(found, deleted...), err
}

// deletedID returns the id of a deleted bucket, and 0 for a present one.
func deletedID(b client.Bucket) uint64 {
	if b.History == nil || b.History.Deleted.IsZero() {
		return 0
	}
	return b.ID
}
