package sh

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

func newBucketUpdateCommand(s *cli.Session) *cobra.Command {
	var owner string
	var window *time.Duration
	var yes bool
	cmd := &cobra.Command{
		Use:   "update <bucket-uri>",
		Short: "Change the owner or the undo window of a bucket",
		Long: `Change the owner or the undo window of a bucket.

  ozone sh bucket update vol1/bucket1 -u bob
  ozone sh bucket update vol1/bucket1 --undo-window 7d`,
		PreRunE: func(*cobra.Command, []string) error {
			if owner == "" && window == nil {
				return cli.Usagef("missing option --user or --undo-window")
			}
			return nil
		},
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			if owner != "" {
				if err := checkOwner(ctx, s, c, owner); err != nil {
					return err
				}
				b, err := c.SetBucket(ctx, a.BucketRef(), client.BucketChange{Owner: owner}, "")
				if err != nil {
					return err
				}
				fmt.Fprintf(s.Out, "%s is the owner of %s/%s\n", b.Owner, b.Volume, b.Ref().Bucket)
			}
			if window == nil {
				return nil
			}
			if !yes {
				if err := confirmWindow(ctx, s, c, a.BucketRef(), *window); err != nil {
					return err
				}
			}
			return setWindow(ctx, s, c, a.BucketRef(), window)
		}),
	}
	cmd.Flags().StringVarP(&owner, "user", "u", "", "the new `owner`")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before a shorter window erases a part of the history")
	windowFlag(cmd.Flags(), &window)
	return cmd
}

// checkOwner returns an error if a secure store has no such user. In open mode, every name is a user.
func checkOwner(ctx context.Context, s *cli.Session, c cli.Cluster, owner string) error {
	secure, err := s.NeedsAdminKey()
	if err != nil {
		return err
	}
	if !secure || owner == identity.Account { // the account can own buckets, but is no user
		return nil
	}
	_, err = c.GetUser(ctx, client.UserQuery{Name: owner})
	if errors.Is(err, ozerr.UserNotFound) {
		return ozerr.New(ozerr.UserNotFound, "there is no user %q: the owner must be a user or %q",
			owner, identity.Account)
	}
	return err
}

// confirmWindow asks the user for confirmation if changing a bucket's undo window may erase objects from its history.
func confirmWindow(ctx context.Context, s *cli.Session, c cli.Cluster, ref client.BucketRef,
	newWindow time.Duration) error {
	bucket, err := c.GetBucket(ctx, ref, "")
	if err != nil {
		return err
	}
	history := bucket.History
	isEmpty := history == nil || history.Objects == 0
	if isEmpty || !mayShortenWindow(history, newWindow) {
		return nil
	}

	atRisk := fmt.Sprintf("up to %s (%s) in the history of %s",
		counted(history.Objects, "soft-deleted object"), humanize.IBytes(history.Bytes), bucketPath(bucket))
	return cli.Confirm(s, atRisk) // prints "This deletes <atRisk>", and asks
}

// mayShortenWindow reports whether newWindow may be shorter than a bucket's current undo window. A negative newWindow
// stands for the cluster's default.
func mayShortenWindow(current *client.History, newWindow time.Duration) bool {
	if current.Window <= 0 { // the window is off, and cannot get any shorter
		return false
	}
	if newWindow < 0 {
		// Only om knows how long the default is. Assume that it is shorter, unless the bucket already uses it.
		return !current.DefaultWindow
	}
	return newWindow < current.Window
}

// setWindow sets the undo window of a bucket. It reads the bucket again to print the window, because only om knows the
// length of the default.
func setWindow(ctx context.Context, s *cli.Session, c cli.Cluster, ref client.BucketRef, window *time.Duration) error {
	if _, err := c.SetBucket(ctx, ref, client.BucketChange{UndoWindow: window}, ""); err != nil {
		return err
	}
	b, err := c.GetBucket(ctx, ref, "")
	if b.History != nil {
		fmt.Fprintf(s.Out, "The undo window of %s/%s is %s\n", b.Volume, b.Ref().Bucket, windowText(b.History.Window))
	}
	return err
}

// windowFlag defines --undo-window. *window stays nil without it.
// The value 0 turns the window off, and a negative one asks for the cluster's default.
func windowFlag(f *pflag.FlagSet, window **time.Duration) {
	f.Func("undo-window", "keep deleted and overwritten keys for this `duration`, such as 7d; or off, or default",
		func(text string) (err error) {
			d, named := map[string]time.Duration{"off": 0, "default": -1}[text]
			if !named {
				d, err = conf.ParseDuration(text)
			}
			*window = &d
			return err
		})
}

// windowText returns an undo window as --undo-window accepts it.
func windowText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d == 0:
		return "off"
	case d > day && d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}
