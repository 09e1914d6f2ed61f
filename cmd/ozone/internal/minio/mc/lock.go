package mc

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// lockAction is what a subcommand of "retention" or "legalhold" does with one object or bucket. args are the arguments
// before the path.
type lockAction func(ctx context.Context, t target, args []string) error

// lockCommand returns a subcommand of "retention" or "legalhold", which applies action to the path in its last
// argument.
func (s *session) lockCommand(use, short string, action lockAction) *cobra.Command {
	var recursive bool
	var cmd *cobra.Command
	cmd = command(use, short, func(ctx context.Context, args []string) error {
		// The subcommands of "retention" add the flag --default to cmd. For the others, this is always false.
		forBucketDefault := cmd.Flags().Changed("default")
		onlyShows := cmd.Name() == "info"
		return s.runLockAction(ctx, action, args, recursive, forBucketDefault, onlyShows)
	})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "all objects below the prefix")
	return cmd
}

// runLockAction applies action to the path in the last argument or, if recursive is set, to each object below that
// path. forBucketDefault is the flag --default, with which the path must be a bucket.
func (s *session) runLockAction(ctx context.Context, action lockAction, args []string,
	recursive, forBucketDefault, inOrder bool) error {
	last := len(args) - 1
	apply := func(ctx context.Context, t target) error { return action(ctx, t, args[:last]) }

	// eachBucket parses the path, and adds it to any error.
	return s.eachBucket(ctx, args[last:], func(ctx context.Context, t target) error {
		namesObjects := recursive || t.key != ""
		if forBucketDefault && namesObjects {
			return errors.New("--default is for a whole bucket; it takes neither a key nor --recursive")
		}
		if recursive {
			return s.changeEachObject(ctx, t, inOrder, apply)
		}
		return apply(ctx, t)
	})
}

// changeEachObject calls f for each object below the prefix t, for several at a time unless inOrder is set. It fails if
// the prefix is ambiguous or matches nothing.
func (s *session) changeEachObject(ctx context.Context, t target, inOrder bool,
	f func(context.Context, target) error) error {
	const withVersions = false
	if err := t.checkUnambiguous(ctx, withVersions); err != nil {
		return err
	}
	found := false
	count := func(ctx context.Context, add func(int64)) error {
		return t.eachObject(ctx, func(context.Context, target) error { add(0); return nil })
	}
	err := s.sideBySide(ctx, new(transfer.Progress), count, func(g *transfer.Group) error {
		return t.eachObject(ctx, func(ctx context.Context, object target) error {
			found = true
			if inOrder {
				return f(ctx, object)
			}
			return g.Go(0, 0, func(*transfer.Meter) error { return inPath(object.key, markOverload(f(ctx, object))) })
		})
	})
	prefixMatchesNothing := t.key != "" && !found
	if err == nil && prefixMatchesNothing {
		return errors.New("there are no objects with this prefix")
	}
	return err
}

// validity parses a period such as 30d or 1y.
func validity(text string) (uint, minio.ValidityUnit, error) {
	units := map[string]minio.ValidityUnit{"d": minio.Days, "y": minio.Years}
	for suffix, unit := range units {
		if number, ok := strings.CutSuffix(text, suffix); ok {
			if n, err := strconv.ParseUint(number, 10, 16); err == nil && n > 0 {
				return uint(n), unit, nil
			}
		}
	}
	return 0, "", fmt.Errorf("%q is not a period such as 30d or 1y", text)
}

// retentionCommand implements the subcommands of "retention", and holds their flags.
type retentionCommand struct {
	session          *session
	forBucketDefault bool // --default
	bypass           bool
}

func (s *session) newRetentionCommand() *cobra.Command {
	r := &retentionCommand{session: s}
	set := s.lockCommand("set governance|compliance PERIOD ALIAS/BUCKET[/KEY]",
		"Protect objects from deletion for a period such as 30d or 1y", r.set)
	remove := s.lockCommand("clear ALIAS/BUCKET[/KEY]", "Remove the protection", r.remove)
	info := s.lockCommand("info ALIAS/BUCKET[/KEY]", "Show the protection", r.show)

	for _, cmd := range []*cobra.Command{set, remove, info} {
		cmd.Flags().BoolVar(&r.forBucketDefault, "default", false, "of new objects in the bucket")
	}
	set.Flags().BoolVar(&r.bypass, "bypass", false, "shorten or replace governance")
	return group("retention", "Protect objects from deletion", set, remove, info)
}

// set sets the retention of an object, or the default retention of a bucket. args are the mode and a period like 30d.
func (r *retentionCommand) set(ctx context.Context, t target, args []string) error {
	count, unit, err := validity(args[1])
	if err != nil {
		return err
	}
	mode := minio.RetentionMode(strings.ToUpper(args[0]))
	if !mode.IsValid() {
		return fmt.Errorf("%q is neither governance nor compliance", args[0])
	}

	if r.forBucketDefault {
		err = t.SetObjectLockConfig(ctx, t.bucket, &mode, &count, &unit)
	} else {
		until := endOfRetention(count, unit)
		err = t.PutObjectRetention(ctx, t.bucket, t.key,
			minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, GovernanceBypass: r.bypass})
	}
	return r.session.printIfOK(err, "Object retention successfully set for `%s`.\n", t)
}

// endOfRetention returns the time that is count days or years from now.
func endOfRetention(count uint, unit minio.ValidityUnit) time.Time {
	now := time.Now().UTC()
	if unit == minio.Years {
		return now.AddDate(int(count), 0, 0)
	}
	return now.AddDate(0, 0, int(count))
}

// remove removes the retention of an object, or the default retention of a bucket.
func (r *retentionCommand) remove(ctx context.Context, t target, _ []string) error {
	if r.forBucketDefault {
		return t.SetObjectLockConfig(ctx, t.bucket, nil, nil, nil) // no mode and no period
	}
	// An empty retention removes the present one, which S3 allows only with the bypass.
	return t.PutObjectRetention(ctx, t.bucket, t.key, minio.PutObjectRetentionOptions{GovernanceBypass: true})
}

// show prints the retention of an object, or the default retention of a bucket.
func (r *retentionCommand) show(ctx context.Context, t target, _ []string) error {
	if r.forBucketDefault {
		return r.session.showDefaultRetention(ctx, t)
	}

	const currentVersion = ""
	mode, until, err := t.GetObjectRetention(ctx, t.bucket, t.key, currentVersion)
	// For an object without retention, a store sends either an empty answer or this error.
	isEmpty := err == nil && mode == nil
	if isEmpty || minio.ToErrorResponse(err).Code == "NoSuchObjectLockConfiguration" {
		return r.session.print(document{"urlpath": t.String()}, "%s no retention\n", t)
	}
	if err != nil {
		return err
	}
	fields := document{"urlpath": t.String(), "mode": *mode, "until": *until}
	return r.session.print(fields, "%s %s until %s\n", t, *mode, until.Local().Format(listTime))
}

func (s *session) showDefaultRetention(ctx context.Context, t target) error {
	mode, n, unit, err := t.GetBucketObjectLockConfig(ctx, t.bucket)
	if err != nil {
		return err
	}
	hasPeriod := n != nil && unit != nil
	if mode == nil || !hasPeriod {
		return s.print(document{"enabled": "Enabled"}, "%s no default retention\n", t)
	}
	d := document{"enabled": "Enabled", "mode": *mode, "validity": fmt.Sprint(*n, *unit)}
	return s.print(d, "%s %s %d %s\n", t, *mode, *n, *unit)
}

func (s *session) newLegalHoldCommand() *cobra.Command {
	change := func(use, short, done string, status minio.LegalHoldStatus) *cobra.Command {
		return s.lockCommand(use+" ALIAS/BUCKET/KEY", short, func(ctx context.Context, t target, _ []string) error {
			err := t.PutObjectLegalHold(ctx, t.bucket, t.key, minio.PutObjectLegalHoldOptions{Status: &status})
			return s.printIfOK(err, "Object legal hold successfully %s for `%s`.\n", done, t)
		})
	}
	info := s.lockCommand("info ALIAS/BUCKET/KEY", "Show whether objects are protected",
		func(ctx context.Context, t target, _ []string) error {
			status, err := t.GetObjectLegalHold(ctx, t.bucket, t.key, minio.GetObjectLegalHoldOptions{})
			if minio.ToErrorResponse(err).Code == "NoSuchObjectLockConfiguration" {
				// That is S3's answer for an object that has never had a legal hold.
				status = new(minio.LegalHoldDisabled)
				err = nil
			}
			if err != nil {
				return err
			}
			return s.print(document{"urlpath": t.String(), "legalhold": *status}, "%s %s\n", t, *status)
		})
	return group("legalhold", "Protect objects from deletion with a legal hold",
		change("set", "Protect objects", "set", minio.LegalHoldEnabled),
		change("clear", "Remove the protection", "cleared", minio.LegalHoldDisabled), info)
}
