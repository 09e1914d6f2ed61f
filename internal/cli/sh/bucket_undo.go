package sh

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
)

const undoHelp = `New objects stay, and deleted lock files are not restored. --exact returns
the bucket to exactly the objects that it had at that time. Tags and ACLs of objects are not
reverted. An undo prints the command that reverses it. If an undo is interrupted, run it again.

The settings of the bucket, such as its policy, are reverted too. --exact also turns off versioning
and object lock if they are new. For the locks of a stolen key, run "ozone admin locks release" first.

` + momentHelp

// NewUndoCommand returns "ozone undo", which shows what has happened in a bucket and asks what to undo.
func NewUndoCommand(s *cli.Session) *cobra.Command {
	u := &undo{s: s, command: "ozone undo", asks: true}
	cmd := u.define(&cobra.Command{
		Use:   "undo <bucket>",
		Short: "Show what was deleted or overwritten in a bucket, and bring it back",
		Long: `List who has deleted or overwritten what in a bucket, and restore the soft-deleted objects after
a preview. With --at, undo all changes after a point in time.

` + undoHelp + `

  ozone undo photos
  ozone undo s3://photos/holiday/ --at 15m
  ozone undo photos --at monday --exact`,
	})
	cmd.Flags().BoolVarP(&u.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func newBucketUndoCommand(s *cli.Session) *cobra.Command {
	u := &undo{s: s, command: "ozone sh bucket undo"}
	return u.define(&cobra.Command{
		Use:   "undo <bucket-uri> --at <time>",
		Short: "Bring back deleted and overwritten keys",
		Long: `Restore the objects that were deleted or overwritten after a point in time. This is "ozone undo"
for scripts: it does not ask for confirmation.

` + undoHelp + `

  ozone sh bucket undo vol1/photos --at 10:05 --dry-run
  ozone sh bucket undo vol1/photos --at "15m ago" --prefix holiday/ --by alice`,
	})
}

// undo is one run of an undo command.
type undo struct {
	s                         *cli.Session
	command                   string
	asks, yes, dryRun         bool
	keepSettings, keepObjects bool
	options                   client.UndoOptions

	store  cli.Cluster
	bucket client.Bucket
}

// define gives cmd the flags and the action of an undo.
func (u *undo) define(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	momentFlag(f, "at", &u.options.At, "a point in `time` before the changes to undo")
	momentFlag(f, "until", &u.options.Until, "only keys that were changed before this `time`")
	f.StringVarP(&u.options.Prefix, "prefix", "p", "", "only keys that begin with this `prefix`")
	f.StringVar(&u.options.By, "by", "", "only what this `user` has changed")
	f.BoolVar(&u.options.Exact, "exact", false, "also delete the keys that were created since, and cut off appends")
	f.BoolVar(&u.options.LockFiles, "all", false, "also bring back lock files")
	f.BoolVar(&u.keepSettings, "keep-settings", false, "only name the changes of the bucket's settings")
	f.BoolVar(&u.dryRun, "dry-run", false, "list what would change, and change nothing")
	cmd.RunE = u.s.OnURI(cli.ParseAnyPrefix, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
		u.store = c
		return u.run(ctx, a)
	})
	return cmd
}

func (u *undo) run(ctx context.Context, a cli.URI) error {
	var err error
	if u.bucket, err = u.store.GetBucket(ctx, a.BucketRef(), ""); errors.Is(err, ozerr.VolumeNotFound) {
		// People write photos/holiday for s3://photos/holiday.
		a = cli.URI{Volume: cli.S3Volume, Bucket: a.Volume, Key: strings.TrimSuffix(a.Bucket+"/"+a.Key, "/") + "/"}
		u.bucket, err = u.store.GetBucket(ctx, a.BucketRef(), "")
	}
	u.options.Prefix = a.Key + u.options.Prefix
	missing := errors.Is(err, ozerr.BucketNotFound)
	switch {
	case err != nil && !missing:
		return err
	case u.options.At.IsZero() && !u.options.Until.IsZero():
		return cli.Usagef("--until needs --at")
	case u.options.At.IsZero():
		return u.choose(ctx, a, err)
	case missing:
		return ozerr.Wrap(ozerr.BucketNotFound, err, `use "ozone sh bucket undelete" for a deleted bucket`)
	}
	if err := u.resolveSnapshot(ctx); err != nil {
		return err
	}
	if err = u.confirmAndRestore(ctx); err != nil && !errors.Is(err, ozerr.HistoryExpired) {
		return err
	}
	return cmp.Or(u.checkSameBucket(ctx, a.BucketRef()), err)
}

// checkSameBucket returns an error if the name has belonged to another bucket since the moment. The undo has not
// brought back the objects of that bucket.
func (u *undo) checkSameBucket(ctx context.Context, ref client.BucketRef) error {
	at := u.options.At.Time
	if at.IsZero() || at.After(u.bucket.Created) {
		return nil
	}
	deleted, err := u.store.ListDeletedBuckets(ctx, ref, "")
	if !slices.ContainsFunc(deleted, func(b client.Bucket) bool { return !b.History.Deleted.Before(at) }) {
		return err
	}
	return ozerr.New(ozerr.HistoryExpired, `an earlier bucket with this name was deleted after that point in time, `+
		`and this undo does not reach its objects. `+
		`"ozone sh bucket undelete %[1]s --at %[2]s --merge" adds the missing ones. `+
		`Only if you need none of the present objects, run "ozone sh bucket delete -r %[1]s" and `+
		`"ozone sh bucket undelete %[1]s --at %[2]s" instead`, bucketPath(u.bucket), u.options.At)
}

// resolveSnapshot checks the snapshot that --at names. If there is none, a duration such as 5m means "5m ago".
func (u *undo) resolveSnapshot(ctx context.Context) error {
	name := u.options.At.Snapshot
	if name == "" {
		return nil
	}
	all, err := u.store.ListSnapshots(ctx, u.bucket.Ref())
	if err != nil || slices.ContainsFunc(all, func(s client.Snapshot) bool { return s.Name == name }) {
		return err
	}
	span, err := conf.ParseDuration(name)
	if err != nil {
		return ozerr.New(ozerr.SnapshotNotFound,
			`--at needs a time such as 10:05 or "15m ago", or a snapshot: bucket %s has no snapshot %q`,
			u.bucket.Name, name)
	}
	u.options.At = client.Moment{Time: time.Now().Add(-span).Truncate(time.Second)}
	return nil
}

// previewed is the number of keys that are listed before the question.
const previewed = 10

// confirmAndRestore shows what the undo would do and asks, if the command does that, and then carries it out.
func (u *undo) confirmAndRestore(ctx context.Context) error {
	if u.dryRun {
		return u.report(ctx, u.preview(ctx, -1))
	}
	if u.asks && !u.yes {
		preview := u.preview(ctx, previewed)
		if preview.err != nil || preview.changes() == 0 {
			return u.conclude(ctx, preview)
		}
		_ = u.report(ctx, preview) // the undo restores what it can, and then returns the same error
		if err := u.confirm(); err != nil {
			return err
		}
	}
	return u.conclude(ctx, u.restore(ctx))
}

// conclude reports the last outcome. If the chosen line may be only a part of a wipe, the undo succeeds only if the
// user says that the rest was routine work.
func (u *undo) conclude(ctx context.Context, o *outcome) error {
	if err := u.report(ctx, o); err != nil || !o.warnings.Has(undowarning.Adjacent) {
		return err
	}
	if u.asks && !u.yes {
		fmt.Fprint(u.s.Out, "Enter 'routine' if those other changes were intended: ")
		if answer, _ := bufio.NewReader(u.s.In).ReadString('\n'); strings.TrimSpace(answer) == "routine" {
			return nil
		}
		fmt.Fprintln(u.s.Out)
	}
	return ozerr.New(ozerr.InvalidBucketState, "this line is undone, but the adjacent changes of %s are not: "+
		"repeat the command for their lines, or use --at and --by", cli.OneLine(u.options.By))
}

func (u *undo) confirm() error {
	if u.yes || cli.AskYes(u.s) {
		return nil
	}
	_ = u.s.Printf("\n") // the error that follows matters more
	return ozerr.New(ozerr.Canceled, "nothing was changed: answer 'yes', or use -y")
}

// commandLine returns the command for an undo of the bucket with these options.
func (u *undo) commandLine(o client.UndoOptions) string {
	if o.DeletedID != 0 || o.Scope.OnlyDeleted { // no flag expresses these
		return "the same command"
	}
	words := []string{cmp.Or(u.command, "ozone sh bucket undo"), bucketPath(u.bucket), "--at", o.At.String()}
	if !o.Until.IsZero() {
		words = append(words, "--until", o.Until.String())
	}
	for _, flag := range [][2]string{{"--prefix", o.Prefix}, {"--by", o.By}} {
		if flag[1] != "" {
			words = append(words, flag[0], cli.ShellQuote(flag[1]))
		}
	}
	if o.Exact {
		words = append(words, "--exact")
	}
	if o.LockFiles {
		words = append(words, "--all")
	}
	if u.keepSettings {
		words = append(words, "--keep-settings")
	}
	return strings.Join(words, " ")
}
