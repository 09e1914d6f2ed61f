package sh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// undoSettings does the part of an undo that concerns the bucket's settings. It runs before any object is restored, so
// that an attacker's policy, lifecycle rule or default retention never applies to the restored objects.
func (u *undo) undoSettings(ctx context.Context, result *outcome) error {
	switch {
	case u.isMerge():
		// The objects of a deleted bucket go into a new bucket, which keeps its own settings. The user has to accept
		// any differences.
		return u.compareWithDeleted(ctx)
	case u.isUndelete(), u.options.At.Emptied:
		// The deleted bucket itself is back, with its settings. This undo only refills it with the objects that it had
		// before it was emptied.
		return nil
	default:
		return u.undoSettingChanges(ctx, result)
	}
}

// undoSettingChanges prints the settings that were changed in the period of the undo. With --settings it also reverts
// them, except in a preview.
func (u *undo) undoSettingChanges(ctx context.Context, result *outcome) error {
	ref := u.bucket.Ref()
	dryRun := result.preview || !u.withSettings
	plan, err := u.store.UndoSettings(ctx, ref, u.options, dryRun)
	if err != nil {
		return err
	}

	if !dryRun && len(plan.Steps) > 0 {
		// The final report prints a command that reverses this undo. It needs the period and the author of our changes.
		result.before.Index = plan.BeforeIndex
		result.after.Index = plan.AfterIndex
		result.by = client.Caller(ctx)
		// Reload the bucket, because later advice depends on its current settings.
		if u.bucket, err = u.store.GetBucket(ctx, ref, ""); err != nil {
			return err
		}
	}

	u.reportSettingSteps(result, plan.Steps, dryRun)
	u.printSettingsAdvice(result, plan)
	return nil
}

// reportSettingSteps prints a line with the result for each changed setting, and counts the results in o.
func (u *undo) reportSettingSteps(o *outcome, steps []*ompb.SettingsUndo_Step, dryRun bool) {
	for _, step := range steps {
		// Stays is the reason why a setting is not reverted, or "".
		if !u.withSettings {
			step.Stays = "only --settings reverts settings"
		}
		resultText := o.countSetting(step)
		fmt.Fprintf(u.s.Out, "Setting %q, changed %s by %s, %s.\n", step.Setting,
			dayAndTime(time.Unix(0, step.ChangedNs), time.Now()), cli.OneLine(strings.Join(step.Users, " and ")),
			resultText)
		wasTried := !dryRun && step.Stays == ""
		isReverted := wasTried && step.Error == nil
		if isReverted && step.Setting == bucketsetting.Rules { // the rules of replication
			fmt.Fprintf(u.s.Out, "To send what was written under the other rules: ozone replicate resync %s\n",
				u.bucket.Name)
		}
	}
}

// printSettingsAdvice prints the limits of an undo of settings, and what the user can do about them.
func (u *undo) printSettingsAdvice(o *outcome, plan *ompb.SettingsUndo) {
	if o.revertedSettings > 0 && u.options.By != "" {
		fmt.Fprintf(u.s.Out, "What other callers have done under these settings stays; "+
			"\"ozone undo %s\" lists it.\n", u.bucket.Name)
	}
	wouldRevert := o.preview && o.revertedSettings > 0
	if wouldRevert && u.options.By == "" {
		fmt.Fprintln(u.s.Out, "If you have corrected a setting yourself since then, use --by.")
	}
	if plan.KnownFromNs != 0 && u.withSettings {
		fmt.Fprintf(u.s.Out, "Changes of settings before %s are no longer known, and stay.\n",
			dayAndTime(time.Unix(0, plan.KnownFromNs), time.Now()))
	}
	if u.bucket.ObjectLock != nil && !o.preview {
		fmt.Fprintln(u.s.Out, locksHint)
	}
}

const locksHint = `An undo does not revert changes of locks; "ozone admin locks list" shows who has made some.
For a stolen key, run "ozone admin locks release ACCESS-KEY" within a day, and repeat the undo if it has failed.`

// compareWithDeleted runs before a bucket gets the objects of a deleted one, and prints the settings in which the two
// differ. An attacker may have created the present bucket, so a difference is an error unless the user accepts it.
func (u *undo) compareWithDeleted(ctx context.Context) error {
	const dryRun = true
	// With options.DeletedID, UndoSettings only compares the two buckets.
	found, err := u.store.UndoSettings(ctx, u.bucket.Ref(), u.options, dryRun)
	if err != nil {
		return err
	}
	fmt.Fprintf(u.s.Out, "The present bucket was created %s by %s.\n", dayAndTime(u.bucket.Created, time.Now()),
		cli.OneLine(cmp.Or(found.CreatedBy, "-")))
	if len(found.Differing) == 0 {
		return nil
	}
	fmt.Fprintf(u.s.Out, "The deleted bucket has had other settings: %s.\n", strings.Join(found.Differing, ", "))
	consent := "add --keep-settings"
	if u.isUndelete() { // "undelete --merge" has no --keep-settings, so it asks
		fmt.Fprintln(u.s.Out, "The present settings will apply to the restored objects, and may open them to others.")
		if u.confirm() == nil {
			return nil
		}
		consent = "answer 'yes'"
	} else if u.keepSettings {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState, "nothing was changed: if you trust the present settings, %s; "+
		"otherwise delete the present bucket and undelete the earlier one with --id %d, or use: %s",
		consent, u.options.DeletedID, u.undeleteCommand())
}

// countSetting adds the result of a step, and returns it in words.
func (o *outcome) countSetting(step *ompb.SettingsUndo_Step) string {
	o.printedSettings = true // keeps the report from saying "Nothing to undo"
	if step.Stays != "" {
		return "stays: " + step.Stays
	}
	if err := ozerr.FromProto(step.Error); err != nil {
		o.settingFailure = cmp.Or(o.settingFailure, err)
		return "cannot be reverted: " + cli.OneLine(err.Error())
	}
	o.revertedSettings++
	if o.preview {
		return "would be reverted"
	}
	return "is reverted"
}

// printSettingChanges prints who has changed settings of the bucket, and returns the names of those settings.
func (u *undo) printSettingChanges(ctx context.Context) (names []string, err error) {
	const dryRun = true
	// Without a point in time, UndoSettings only lists the users, each with its first change.
	list, err := u.store.UndoSettings(ctx, u.bucket.Ref(), client.UndoOptions{}, dryRun)
	if err != nil {
		return nil, err
	}
	for _, user := range slices.Backward(list.GetUsers()) {
		fmt.Fprintf(u.s.Out, "Since %s, %s changed settings: %s.\n",
			dayAndTime(time.Unix(0, user.First.DateNs), time.Now()), cli.OneLine(user.First.User),
			strings.Join(user.Settings, ", "))
		names = append(names, user.Settings...)
	}
	if len(names) > 0 {
		fmt.Fprintln(u.s.Out, "An undo reverts settings only with --at and --settings.")
	}
	return names, nil
}

// describeUndeletedSettings prints the recent changes of an undeleted bucket's settings, because an attacker may have
// made them. It also warns that replication does not come back with the bucket.
func (u *undo) describeUndeletedSettings(ctx context.Context) error {
	// After an error, changed is empty, but the hint about locks is still printed.
	changed, err := u.printSettingChanges(ctx)
	if slices.ContainsFunc(changed, survivesDeletion) {
		fmt.Fprintln(u.s.Out, "Check those settings now: they apply again, and may open the objects to others.")
	}
	if slices.Contains(changed, bucketsetting.Targets) {
		fmt.Fprintf(u.s.Out, "The bucket is no longer replicated, because the history keeps no secrets. "+
			"To replicate it again: ozone replicate add %s URL\n", u.bucket.Name)
	}
	if u.bucket.ObjectLock != nil {
		fmt.Fprintln(u.s.Out, locksHint)
	}
	return err
}

func survivesDeletion(setting string) bool {
	return setting != bucketsetting.Targets && setting != bucketsetting.Rules
}

// confirmLaterSettings asks for consent if the settings of an undeleted bucket were changed after --at. It returns an
// error if the user declines.
//
// The bucket comes back with its last settings, but is refilled with the objects that it had at --at. Those settings
// may never have applied to these objects, and could make them public.
func (u *undo) confirmLaterSettings(ctx context.Context) error {
	restoresLastContents := u.options.At.Emptied // the default for --at: just before the bucket was emptied
	if restoresLastContents {
		return nil
	}

	changed, err := u.store.ChangedSettings(ctx, u.bucket.Ref(), u.options)
	if err != nil {
		return err
	}
	// Replication settings do not come back with the bucket, so changes to them do not matter.
	if !slices.ContainsFunc(changed, survivesDeletion) {
		return nil
	}

	fmt.Fprintln(u.s.Out, "The objects would come back under settings that are newer than that point in time.")
	if u.confirm() == nil {
		return nil
	}
	suggested := undo{s: u.s, command: "ozone undo", withSettings: true, scope: u.scope, bucket: u.bucket}
	return ozerr.New(ozerr.Canceled, "the bucket is still empty. To revert its settings and restore its objects: %s",
		suggested.commandLine(u.options))
}
