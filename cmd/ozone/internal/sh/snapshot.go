package sh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newSnapshotCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("snapshot", "Create, list, compare and delete snapshots of buckets",
		`Create, list, compare and delete snapshots. A snapshot is a name for the state of a bucket at
one point in time, and copies nothing. Its keys are in the folder .snapshot/NAME/ of the bucket.

  ozone sh snapshot create vol1/bucket1 monday
  ozone sh key get vol1/bucket1/.snapshot/monday/notes.txt
  ozone undo vol1/bucket1 --at monday`,
		newSnapshotCreateCommand(s), newSnapshotListCommand(s), newSnapshotInfoCommand(s), newSnapshotDiffCommand(s),
		newSnapshotRenameCommand(s), newSnapshotDeleteCommand(s), newSnapshotScheduleCommand(s),
		newSnapshotLockCommand(s))
}

func newSnapshotCreateCommand(s *cli.Session) *cobra.Command {
	var at client.PointInTime
	cmd := &cobra.Command{
		Use:   "create <bucket-uri> [name]",
		Short: "Create a snapshot",
		Long: `Create a snapshot, which lasts until it is deleted. Without a name, it gets one from the time, which
is printed.

` + pointInTimeHelp + `

  ozone sh snapshot create vol1/bucket1 before-upgrade
  ozone sh snapshot create vol1/bucket1 before-the-bug --at 10:05`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			name := strings.Join(args, "") // one argument, or none
			if err := resolveNames(ctx, c, a.BucketRef(), &at); err != nil {
				return err
			}
			made, err := c.CreateSnapshot(ctx, a.BucketRef(), name, at)
			if err == nil && name == "" {
				_, err = fmt.Fprintln(s.Out, made.Name)
			}
			return err
		}),
	}
	pointInTimeFlag(cmd.Flags(), "at", &at, "keep the bucket as it was at this `time` (default: now)")
	return cmd
}

func newSnapshotListCommand(s *cli.Session) *cobra.Command {
	var o listOptions
	cmd := &cobra.Command{
		Use:     "list <bucket-uri>",
		Aliases: []string{"ls"},
		Short:   "List the snapshots of a bucket",
		Long: `List the snapshots of a bucket as a JSON array, in order of name. exclusiveSize is the
bytes that deleting one would free.

  ozone sh snapshot list vol1/bucket1 -p daily-`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			all, err := c.MeasureSnapshots(ctx, a.BucketRef())
			if err != nil {
				return err
			}
			slices.SortFunc(all, func(a, b client.Snapshot) int { return cmp.Compare(a.Name, b.Name) })
			show := func(n client.Snapshot) snapshotJSON { return snapshotJSONOf(a.BucketRef(), n) }
			return printSlice(s, o, all, func(n client.Snapshot) string { return n.Name }, show)
		}),
	}
	o.addFlags(cmd, "snapshots")
	return cmd
}

func newSnapshotInfoCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "info <bucket-uri> <name>",
		Short: "Show a snapshot",
		Long: `Show a snapshot as a JSON object.

  ozone sh snapshot info vol1/bucket1 monday`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			all, err := c.MeasureSnapshots(ctx, a.BucketRef())
			if err != nil {
				return err
			}
			i := slices.IndexFunc(all, func(n client.Snapshot) bool { return n.Name == args[0] })
			if i < 0 {
				return ozerr.New(ozerr.SnapshotNotFound, "bucket %s has no snapshot %s", a.Bucket, args[0])
			}
			return cli.PrintJSON(s.Out, snapshotJSONOf(a.BucketRef(), all[i]))
		}),
	}
}

// snapshotJSON uses Ozone's field names.
type snapshotJSON struct {
	VolumeName     string   `json:"volumeName"`
	BucketName     string   `json:"bucketName"`
	Name           string   `json:"name"`
	CreationTime   cli.Time `json:"creationTime"`
	SnapshotStatus string   `json:"snapshotStatus"`
	// Not in Ozone:
	Time     cli.Time `json:"time"` // of the state that it shows
	Creator  string   `json:"creator,omitempty"`
	Schedule string   `json:"schedule,omitempty"`

	ExclusiveSize uint64    `json:"exclusiveSize"` // as in Ozone: the bytes that only this snapshot keeps
	LockedUntil   time.Time `json:"lockedUntil,omitzero"`
	Expires       time.Time `json:"expires,omitzero"`
	Incomplete    bool      `json:"incomplete,omitempty"`
}

func snapshotJSONOf(ref client.BucketRef, n client.Snapshot) snapshotJSON {
	return snapshotJSON{
		VolumeName:     cmp.Or(ref.Volume, cli.S3Volume),
		BucketName:     ref.Bucket,
		Name:           n.Name,
		CreationTime:   cli.Time(n.Created),
		SnapshotStatus: "SNAPSHOT_ACTIVE",
		Time:           cli.Time(n.Time),
		Creator:        n.Creator,
		Schedule:       n.Schedule,
		ExclusiveSize:  n.ExclusiveBytes,
		LockedUntil:    n.LockedUntil.UTC(),
		Expires:        n.Expires.UTC(),
		Incomplete:     n.Incomplete,
	}
}

func newSnapshotDiffCommand(s *cli.Session) *cobra.Command {
	var prefix string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "diff <bucket-uri> <from> [to]",
		Short: "List the keys that differ between two points in time",
		Long: `List the keys that were created (+), deleted (-) or overwritten (M) between two points in time,
or between one and now. A renamed key is a deleted and a created one.

` + pointInTimeHelp + `

  ozone sh snapshot diff vol1/bucket1 monday tuesday
  ozone sh snapshot diff vol1/bucket1 "1h ago" --prefix holiday/`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, uri cli.URI, c cli.Cluster, fromAndTo []string) error {
			from, to, err := parseFromAndTo(fromAndTo)
			if err != nil {
				return err
			}
			if err := resolveNames(ctx, c, uri.BucketRef(), &from, &to); err != nil {
				return err
			}
			list, err := newDiffList(s, uri, fromAndTo, asJSON)
			if err != nil {
				return err
			}
			show := func(difference client.Difference) error {
				sign, kind := kindOf(difference)
				jsonEntry := map[string]string{"diffType": kind, "sourcePath": "./" + difference.Key}
				textLine := sign + "\t./" + difference.Key + "\n"
				return list.Add(jsonEntry, textLine)
			}
			if err := c.Diff(ctx, uri.BucketRef(), from, to, prefix, show); err != nil {
				return err
			}
			return list.Close()
		}),
	}
	f := cmd.Flags()
	f.StringVar(&prefix, "prefix", "", "only keys that begin with this `prefix`")
	f.BoolVar(&asJSON, "json", false, "print a JSON object")
	f.Bool("get-report", false, "has no effect: the differences are always listed at once")
	return cmd
}

// parseFromAndTo parses the arguments "<from> [to]". If the second one is missing, to is zero, which means now.
func parseFromAndTo(args []string) (from, to client.PointInTime, err error) {
	var points [2]client.PointInTime
	for i, text := range args {
		if points[i], err = parsePointInTime(text, time.Now()); err != nil {
			return from, to, cli.Usagef("invalid point in time %q: %v", text, err)
		}
	}
	return points[0], points[1], nil
}

// newDiffList returns a list that prints differences, either as lines of text or as an array within a JSON report.
func newDiffList(s *cli.Session, uri cli.URI, fromAndTo []string, asJSON bool) (*cli.List, error) {
	if asJSON {
		return cli.NewListIn(s.Out, emptyDiffReport(uri, fromAndTo))
	}
	return cli.NewList(s.Out, asJSON), nil
}

// diffJSON is Ozone's report of a finished comparison.
type diffJSON struct {
	Report struct {
		Volume string `json:"volumeName"`
		Bucket string `json:"bucketName"`
		From   string `json:"fromSnapshot"`
		To     string `json:"toSnapshot,omitempty"`
		List   [0]any `json:"diffList"` // filled while it is printed
	} `json:"snapshotDiffReport"`
	JobStatus string `json:"jobStatus"`
}

// emptyDiffReport returns the JSON report of "snapshot diff" in Apache Ozone's format, without any differences yet.
// fromAndTo holds the command's arguments "<from> [to]".
func emptyDiffReport(uri cli.URI, fromAndTo []string) diffJSON {
	diff := diffJSON{JobStatus: "DONE"} // Apache Ozone compares in a background job, whereas we answer at once
	diff.Report.Volume = uri.Volume
	diff.Report.Bucket = uri.Bucket
	diff.Report.From = fromAndTo[0]
	if len(fromAndTo) > 1 {
		diff.Report.To = fromAndTo[1]
	}
	return diff
}

// kindOf returns Ozone's sign and name for a difference.
func kindOf(d client.Difference) (sign, name string) {
	switch {
	case d.From == nil:
		return "+", "CREATE"
	case d.To == nil:
		return "-", "DELETE"
	}
	return "M", "MODIFY"
}

// newSnapshotRenameCommand returns "ozone sh snapshot rename".
func newSnapshotRenameCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "rename <bucket-uri> <name> <new-name>",
		Short: "Rename a snapshot",
		Long: `Rename a snapshot. It prints nothing on success.

A renamed snapshot is kept until you delete it. The schedule no longer removes it
in favour of newer ones. If it was deleted through S3 and has not expired
yet, renaming cancels the deletion.

  ozone sh snapshot rename vol1/bucket1 daily-20261222 release-1`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			return c.RenameSnapshot(ctx, a.BucketRef(), args[0], args[1])
		}),
	}
}

func newSnapshotDeleteCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "delete <bucket-uri> <name...>",
		Short: "Delete snapshots",
		Long: `Delete snapshots. The keys that only they show are erased when the undo window has passed for them. It
prints nothing on success.

  ozone sh snapshot delete vol1/bucket1 monday`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, names []string) error {
			for _, name := range names {
				if err := c.DeleteSnapshot(ctx, a.BucketRef(), name); err != nil {
					return err
				}
			}
			return nil
		}),
	}
}

func newSnapshotLockCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "lock <bucket-uri> <name> <date>",
		Short: "Lock a snapshot until a date",
		Long: `Lock a snapshot until the beginning of a day in UTC, or until a date with a time, which is local
unless it has a zone. Until then nobody can delete, rename or purge it, not even with the admin key.
A lock can only be extended.

  ozone sh snapshot lock vol1/bucket1 monday 2027-03-01`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			until, err := typedtime.ParseDate(args[1], time.Local, time.UTC)
			if err != nil {
				return cli.Usagef("invalid date %q: %v", args[1], err)
			}
			return c.LockSnapshot(ctx, a.BucketRef(), args[0], until)
		}),
	}
}

func newSnapshotScheduleCommand(s *cli.Session) *cobra.Command {
	var wanted client.SnapshotSchedule
	cmd := &cobra.Command{
		Use:   "schedule <bucket-uri>",
		Short: "Take snapshots every hour or day",
		Long: `Show or change how many hourly and daily snapshots of a bucket are kept. They have names such as
hourly-20261222-10 and daily-20261222, in UTC. With 0, none of that kind are taken or deleted.

  ozone sh snapshot schedule vol1/bucket1 --hourly 24 --daily 14
  ozone sh snapshot schedule vol1/bucket1 --hourly 0`,
	}
	f := cmd.Flags()
	f.Uint32Var(&wanted.Hourly, "hourly", 0, "keep `N` hourly snapshots")
	f.Uint32Var(&wanted.Daily, "daily", 0, "keep `N` daily snapshots")
	cmd.RunE = s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
		b, err := c.GetBucket(ctx, a.BucketRef(), "")
		if err != nil {
			return err
		}
		// A number without its flag keeps its present value.
		if b.History != nil && !f.Changed("hourly") {
			wanted.Hourly = b.History.Schedule.Hourly
		}
		if b.History != nil && !f.Changed("daily") {
			wanted.Daily = b.History.Schedule.Daily
		}
		if f.Changed("hourly") || f.Changed("daily") {
			if _, err := c.SetBucket(ctx, a.BucketRef(), client.BucketChange{Schedule: &wanted}, ""); err != nil {
				return err
			}
		}
		return s.Printf("%s keeps %d hourly and %d daily snapshots\n", bucketPath(b), wanted.Hourly, wanted.Daily)
	})
	return cmd
}
