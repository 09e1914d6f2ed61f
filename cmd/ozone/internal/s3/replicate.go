package s3

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/storeurl"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

const replicateHelp = `Keep a copy of a bucket in another store: Mini Ozone, MinIO or any other with S3. Gateways send
each change soon after it was made. A replica repeats mistakes too, so it does not replace a backup.

  ozone replicate add photos https://KEY:SECRET@site2.example.com/photos
  ozone replicate ls photos

If both buckets have versioning and the other store is a Mini Ozone or MinIO, it gets all versions
with their ids. Otherwise it gets the current object of each key. docs/guides/replication.md says more.`

// NewReplicateCommand returns "ozone replicate".
func NewReplicateCommand(s *cli.Session) *cobra.Command {
	onTargets := func(use, short string, f func(context.Context, cli.Cluster, client.Target) error) *cobra.Command {
		name := strings.Fields(use)[0]
		return &cobra.Command{
			Use:   use,
			Short: short,
			Long:  short + ".\n\n  ozone replicate " + name + " photos https://site2.example.com/photos",
			RunE:  s.OnURI(cli.ParseS3Bucket, eachTarget(f)),
		}
	}
	return cli.NewGroup("replicate", "Replicate buckets to other stores", replicateHelp,
		newAddTargetCommand(s),
		onTargets("ls <bucket> [<url>]", "Show the targets of a bucket, and how far each one is",
			func(_ context.Context, _ cli.Cluster, t client.Target) error {
				return s.Printf("%s/%s (%s): %s\n", t.URL, t.Bucket, replication.ARN(t), replication.Summary(t))
			}),
		onTargets("backlog <bucket> [<url>]", "List the changes that have failed or wait",
			func(ctx context.Context, c cli.Cluster, t client.Target) error { return printBacklog(ctx, s, c, t) }),
		onTargets("wait <bucket> [<url>]", "Wait until no change waits, then download all copies to compare them",
			func(ctx context.Context, c cli.Cluster, t client.Target) error {
				fmt.Fprintf(s.Err, "When no change waits, every copy is downloaded from %s/%s and compared.\n",
					t.URL, t.Bucket)
				trusted, err := s.Authorities()
				if err != nil {
					return err
				}
				bar := cli.ShowWork(ctx, s.Err, c.Client, workOfTarget(t))
				defer bar.Close()
				return awaitTarget(ctx, c, t, trusted, differencePatience)
			}),
		onTargets("resync <bucket> [<url>]", "Download all copies to compare them, and send what a target lacks",
			func(ctx context.Context, c cli.Cluster, t client.Target) error {
				return s.PrintIfOK(c.ResyncTarget(ctx, t.Source, t.ID),
					"The resync to %s/%s has begun.\n", t.URL, t.Bucket)
			}),
		onTargets("rm <bucket> <url>", "Remove a target with its rules, and drop what has not been sent",
			func(ctx context.Context, c cli.Cluster, t client.Target) error {
				return s.PrintIfOK(replication.Remove(ctx, c, t), "%s/%s is no longer a target.\n", t.URL, t.Bucket)
			}))
}

// newAddTargetCommand returns "ozone replicate add". The "key" in its long help is the access key for the other store.
func newAddTargetCommand(s *cli.Session) *cobra.Command {
	var o replication.RuleOptions
	var region string
	var noRule bool
	cmd := &cobra.Command{
		Use:   "add <bucket> <url>",
		Short: "Replicate a bucket, with its existing objects, to a bucket of another store",
		Long: `Register a target and add a rule for it. The other bucket must exist. Repeat the command with
--no-rule to change the key. Without a key in the URL, it comes from OZONE_TARGET_ACCESS_KEY and
OZONE_TARGET_SECRET_KEY.

  ozone replicate add photos https://KEY:SECRET@site2.example.com/photos`,
		RunE: s.OnURI(cli.ParseS3Bucket, func(ctx context.Context, uri cli.URI, c cli.Cluster, args []string) error {
			targetURL := args[0] // OnURI has taken <bucket> off the arguments, and parsed it into uri
			address, err := targetAddress(targetURL)
			if err != nil {
				return err
			}
			address.Region = region
			if address.AccessKey == "" {
				address.AccessKey = usertext.Trim(s.Variable("OZONE_TARGET_ACCESS_KEY"))
				if address.Secret, err = usertext.Secret(s.Variable("OZONE_TARGET_SECRET_KEY")); err != nil {
					return cli.Usagef("OZONE_TARGET_SECRET_KEY: %v", err)
				}
			}
			const noTargetID = 0
			t, err := replication.Register(ctx, c, uri.BucketRef(), noTargetID, address)
			if err != nil {
				return err
			}
			if !noRule {
				if err := replication.AddRule(ctx, c, t, o); err != nil {
					return err
				}
			}
			return s.Printf("%s/%s is the target %s. It %s.\n", t.URL, t.Bucket, replication.ARN(t),
				replication.DescribeScope(t))
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.Prefix, "prefix", "", "replicate only keys that begin with this `text`")
	f.BoolVar(&o.KeepsDeleted, "no-deletes", false, "send no deletions at all")
	f.BoolVar(&o.KeepsVersions, "no-version-deletes", false, "send delete markers, but no deletions of versions")
	f.StringVar(&region, "region", "", "`region` of the other bucket (default: ask its store)")
	f.BoolVar(&noRule, "no-rule", false, "only register the target, for rules of PutBucketReplication")
	return cmd
}

// targetAddress returns the target that https://KEY:SECRET@host/bucket names.
func targetAddress(text string) (client.TargetAddress, error) {
	const usage = "a target has the form https://KEY:SECRET@host/bucket"
	u, err := storeurl.Parse(usertext.Trim(text))
	switch {
	case err != nil:
		return client.TargetAddress{}, cli.Usagef("%s: %v", usage, err)
	case u.Path == "" || strings.Contains(u.Path, "/"):
		return client.TargetAddress{}, cli.Usagef(usage)
	case u.SessionToken != "":
		return client.TargetAddress{}, cli.Usagef("a session token expires, so give the target a permanent access key")
	}
	return client.TargetAddress{URL: u.Endpoint(), Bucket: u.Path, AccessKey: u.AccessKey, Secret: u.Secret}, nil
}

// eachTarget returns a command that calls f for the target in its arguments, or for all targets of the bucket.
func eachTarget(f func(context.Context, cli.Cluster, client.Target) error,
) func(context.Context, cli.URI, cli.Cluster, []string) error {
	return func(ctx context.Context, uri cli.URI, c cli.Cluster, args []string) error {
		targets, err := c.ListTargets(ctx, uri.BucketRef())
		if err != nil {
			return err
		}
		if len(args) > 0 {
			named, err := targetAddress(args[0])
			if err != nil {
				return err
			}
			isOther := func(t client.Target) bool { return t.URL != named.URL || t.Bucket != named.Bucket }
			targets = slices.DeleteFunc(targets, isOther)
		}
		if len(targets) == 0 {
			return ozerr.New(ozerr.InvalidArgument, `bucket %s has no such target; "ozone replicate add" adds one`,
				uri.Bucket)
		}
		for _, t := range targets {
			if err := f(ctx, c, t); err != nil {
				return err
			}
		}
		return nil
	}
}

// printBacklog prints the changes that have failed at a target, and those that wait for it.
func printBacklog(ctx context.Context, s *cli.Session, c cli.Cluster, t client.Target) error {
	const withWaiting = true
	for row, err := range replication.Backlog(ctx, c, t, withWaiting) {
		if err != nil {
			return err
		}
		err = s.Printf("%s/%s  %s  %q %s  %s\n", t.URL, t.Bucket, row.Time.Format(time.DateTime), row.Key,
			row.VersionID, cmp.Or(row.Error, "waiting"))
		if err != nil {
			return err
		}
	}
	return nil
}

// workOfTarget chooses what the progress bar shows for a target: its running resync, which is in status.Work, or else
// the summary of its replication job, if changes wait.
func workOfTarget(t client.Target) cli.WorkChoice {
	return func(status client.ClusterStatus) *client.Work {
		for _, w := range status.Work {
			if w.Job == t.Job {
				return &w
			}
		}
		for _, j := range status.Jobs {
			if j.Job == t.Job && j.Waiting > 0 {
				return &client.Work{Title: j.Title, Summary: j.Summary()}
			}
		}
		return nil
	}
}

// differencePatience is how long a version may differ from its copy before "ozone replicate wait" fails. A target that
// replicates to this store needs up to ten seconds to notice that this store is back.
const differencePatience = 15 * time.Second

// awaitTarget waits until replication has nothing left to send to a target, and then verifies that the target matches
// its source bucket. Clients may still be writing, so a difference is an error only if it outlasts gracePeriod.
func awaitTarget(ctx context.Context, c cli.Cluster, target client.Target, trusted *x509.CertPool,
	gracePeriod time.Duration) error {
	const pollInterval = 100 * time.Millisecond
	name := target.URL + "/" + target.Bucket
	for ticks.Sleep(ctx, pollInterval) {
		current, err := reloadTarget(ctx, c, target)
		switch {
		case err != nil:
			return err
		case !current.Enabled:
			return ozerr.New(ozerr.InvalidRequest, "no enabled rule uses %s", name)
		case current.Scanning || current.Waiting > 0:
			continue // there is more to send
		case current.Failed > 0:
			return ozerr.New(ozerr.Unavailable, `%d changes have not arrived at %s; "ozone replicate backlog" says why`,
				current.Failed, name)
		case current.WhyUnverified != "":
			return ozerr.New(ozerr.Unavailable, "%s: %s", name, current.WhyUnverified)
		}

		// Even with nothing to send, the gateway may report that it cannot reach the target.
		if err := replication.CheckSender(ctx, c, current); err != nil {
			return err
		}
		if err := replication.Verify(ctx, c, current, trusted, gracePeriod); err != nil {
			return ozerr.Wrap(ozerr.Unavailable, err, "%s", name)
		}
		return nil
	}
	return ctx.Err()
}

// reloadTarget fetches the current state of a replication target, including its secret key.
func reloadTarget(ctx context.Context, c cli.Cluster, target client.Target) (client.Target, error) {
	// om sends that state along with any list of unsent changes. The list itself is of no interest here.
	const onlyFailed = true
	current, _, err := c.ListUnsent(ctx, &target, onlyFailed, nil)
	return current, err
}
