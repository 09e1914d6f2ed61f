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
)

// lockCommand returns a command that calls f for the object in its last argument or, with --recursive, for all below
// that prefix. f gets the other arguments.
func (s *session) lockCommand(use, short string, f func(context.Context, target, []string) error) *cobra.Command {
	var recursive bool
	var cmd *cobra.Command
	cmd = command(use, short, func(ctx context.Context, args []string) error {
		last := len(args) - 1
		one := func(ctx context.Context, t target) error { return f(ctx, t, args[:last]) }
		return s.eachBucket(ctx, args[last:], func(ctx context.Context, t target) error {
			namesObjects := recursive || t.key != ""
			// Only the commands of "retention" add the flag --default.
			if cmd.Flags().Changed("default") && namesObjects {
				return errors.New("--default is for a whole bucket; it takes neither a key nor --recursive")
			}
			if recursive {
				return t.changeEachObject(ctx, one)
			}
			return one(ctx, t)
		})
	})
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "all objects below the prefix")
	return cmd
}

// changeEachObject calls f for each object below the prefix t. It fails if the prefix is ambiguous or matches nothing.
func (t target) changeEachObject(ctx context.Context, f func(context.Context, target) error) error {
	const withVersions = false
	if err := t.checkUnambiguous(ctx, withVersions); err != nil {
		return err
	}
	found := false
	err := t.eachObject(ctx, func(ctx context.Context, object target) error {
		found = true
		return f(ctx, object)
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

func (s *session) newRetentionCommand() *cobra.Command {
	var ofBucketDefault, bypass bool
	set := s.lockCommand("set governance|compliance PERIOD ALIAS/BUCKET[/KEY]",
		"Protect objects from deletion for a period such as 30d or 1y",
		func(ctx context.Context, t target, args []string) error {
			mode := minio.RetentionMode(strings.ToUpper(args[0]))
			n, unit, err := validity(args[1])
			if err != nil {
				return err
			}
			if !mode.IsValid() {
				return fmt.Errorf("%q is neither governance nor compliance", args[0])
			}
			if ofBucketDefault {
				err = t.SetObjectLockConfig(ctx, t.bucket, &mode, &n, &unit)
			} else {
				until := time.Now().UTC().AddDate(0, 0, int(n))
				if unit == minio.Years {
					until = time.Now().UTC().AddDate(int(n), 0, 0)
				}
				err = t.PutObjectRetention(ctx, t.bucket, t.key,
					minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, GovernanceBypass: bypass})
			}
			return s.printIfOK(err, "Object retention successfully set for `%s`.\n", t)
		})
	remove := s.lockCommand("clear ALIAS/BUCKET[/KEY]", "Remove the protection",
		func(ctx context.Context, t target, _ []string) error {
			if ofBucketDefault {
				return t.SetObjectLockConfig(ctx, t.bucket, nil, nil, nil) // no mode and no period
			}
			// An empty retention removes the present one, which S3 allows only with the bypass.
			return t.PutObjectRetention(ctx, t.bucket, t.key, minio.PutObjectRetentionOptions{GovernanceBypass: true})
		})
	info := s.lockCommand("info ALIAS/BUCKET[/KEY]", "Show the protection",
		func(ctx context.Context, t target, _ []string) error {
			if ofBucketDefault {
				return s.showDefaultRetention(ctx, t)
			}
			mode, until, err := t.GetObjectRetention(ctx, t.bucket, t.key, "")
			isEmpty := err == nil && mode == nil
			if isEmpty || minio.ToErrorResponse(err).Code == "NoSuchObjectLockConfiguration" {
				return s.print(document{"urlpath": t.String()}, "%s no retention\n", t)
			}
			if err != nil {
				return err
			}
			d := document{"urlpath": t.String(), "mode": *mode, "until": *until}
			return s.print(d, "%s %s until %s\n", t, *mode, until.Local().Format(listTime))
		})
	for _, cmd := range []*cobra.Command{set, remove, info} {
		cmd.Flags().BoolVar(&ofBucketDefault, "default", false, "of new objects in the bucket")
	}
	set.Flags().BoolVar(&bypass, "bypass", false, "shorten or replace governance")
	return group("retention", "Protect objects from deletion", set, remove, info)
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
	return group("legalhold", "Protect objects from deletion without an end",
		change("set", "Protect objects", "set", minio.LegalHoldEnabled),
		change("clear", "Remove the protection", "cleared", minio.LegalHoldDisabled), info)
}
