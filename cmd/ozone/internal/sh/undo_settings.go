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
	case u.mergesDeletedBucket():
		// The objects of a deleted bucket go into a new bucket, which keeps its own settings. The user has to accept
		// any differences.
		return u.confirmSettingsForMerge(ctx)
	case u.isUndelete():
		// The deleted bucket itself is back, with its settings. This undo only refills it.
		return nil
	case u.options.At.Emptied:
		// The undo goes back to just before the bucket was emptied for its deletion. So this too is the refill of an
		// undeleted bucket, started by another command.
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

	if !u.withSettings {
		for _, step := range plan.Steps {
			step.Stays = "only --settings reverts settings" // printed as the reason why the setting stays as it is
		}
	}
	u.reportSettingSteps(result, plan.Steps, dryRun)
	u.printSettingsAdvice(result, plan)
	return nil
}

// reportSettingSteps prints the fate of each changed setting, and adds it to the totals in result. dryRun says that no
// setting was actually reverted, as in a preview, or in a real undo without --settings.
func (u *undo) reportSettingSteps(result *outcome, steps []*ompb.SettingsUndo_Step, dryRun bool) {
	for _, step := range steps {
		result.countSetting(step)
		fmt.Fprintf(u.s.Out, "Setting %q, changed %s by %s, %s.\n", step.Setting,
			dayAndTime(time.Unix(0, step.ChangedNs), time.Now()), cli.OneLine(strings.Join(step.Users, " and ")),
			describeSettingResult(step, result.preview))

		// While the wrong replication rules were in force, objects may have gone unreplicated. Reverting the rules
		// does not send those objects.
		wasReverted := !dryRun && isRevertible(step) // outside a dry run, om reverts every setting that it can
		if wasReverted && step.Setting == bucketsetting.Rules {
			fmt.Fprintf(u.s.Out, "To send what was written under the other rules: ozone replicate resync %s\n",
				u.bucket.Name)
		}
	}
}

// isRevertible reports whether a step has neither a reason to leave its setting alone nor an error.
func isRevertible(step *ompb.SettingsUndo_Step) bool { return step.Stays == "" && step.Error == nil }

// printSettingsAdvice prints the limits of an undo of settings, and what the user can do about them.
func (u *undo) printSettingsAdvice(o *outcome, plan *ompb.SettingsUndo) {
	if o.revertedSettings > 0 && u.options.By != "" {
		fmt.Fprintf(u.s.Out, "What other callers have done under these settings stays; "+
			"\"ozone undo %s\" lists it.\n", u.bucket.Name)
	}

	// Without --by, the undo reverts everybody's changes, including any repairs that the user has made since.
	wouldRevert := o.preview && o.revertedSettings > 0
	if wouldRevert && u.options.By == "" {
		fmt.Fprintln(u.s.Out, "If you have corrected a setting yourself since then, use --by.")
	}

	historyIsTooShort := plan.KnownFromNs != 0
	if historyIsTooShort && u.withSettings {
		fmt.Fprintf(u.s.Out, "Changes of settings before %s are no longer known, and stay.\n",
			dayAndTime(time.Unix(0, plan.KnownFromNs), time.Now()))
	}

	// After a real undo, the user may assume that the locks of objects were reverted too. They never are.
	if u.bucket.ObjectLock != nil && !o.preview {
		fmt.Fprintln(u.s.Out, locksHint)
	}
}

const locksHint = `An undo does not revert changes of locks; "ozone admin locks list" shows who has made some.
For a stolen key, run "ozone admin locks release ACCESS-KEY" within a day, and repeat the undo if it has failed.`

// confirmSettingsForMerge runs before the objects of a deleted bucket are restored into the present bucket of the same
// name. An attacker may have created the present bucket, with settings that expose the objects. So if the settings of
// the two buckets differ, the user has to accept that, or the result is an error.
func (u *undo) confirmSettingsForMerge(ctx context.Context) error {
	comparison, err := u.compareSettingsWithDeleted(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(u.s.Out, "The present bucket was created %s by %s.\n", dayAndTime(u.bucket.Created, time.Now()),
		cli.OneLine(cmp.Or(comparison.CreatedBy, "-")))
	if len(comparison.Differing) == 0 {
		return nil
	}
	fmt.Fprintf(u.s.Out, "The deleted bucket has had other settings: %s.\n", strings.Join(comparison.Differing, ", "))

	accepted, howToAccept := u.acceptsPresentSettings()
	if accepted {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState, "nothing was changed: if you trust the present settings, %s; "+
		"otherwise delete the present bucket and undelete the earlier one with --id %d, or use: %s",
		howToAccept, u.options.DeletedID, u.undeleteCommand())
}

// compareSettingsWithDeleted asks om how the settings of u.bucket differ from those of the deleted bucket
// u.options.DeletedID. Given such an id, the request UndoSettings only compares.
func (u *undo) compareSettingsWithDeleted(ctx context.Context) (*ompb.SettingsUndo, error) {
	const dryRun = true
	return u.store.UndoSettings(ctx, u.bucket.Ref(), u.options, dryRun)
}

// acceptsPresentSettings finds out whether the user agrees to restore objects under the present bucket's settings.
// The undo command has a flag for this, whereas the undelete command asks. howToAccept is advice for an error message.
func (u *undo) acceptsPresentSettings() (accepted bool, howToAccept string) {
	if !u.isUndelete() {
		return u.keepSettings, "add --keep-settings"
	}
	fmt.Fprintln(u.s.Out, "The present settings will apply to the restored objects, and may open them to others.")
	return u.confirm() == nil, "answer 'yes'"
}

// countSetting adds the result of reverting one setting to the totals.
func (o *outcome) countSetting(step *ompb.SettingsUndo_Step) {
	o.printedSettings = true // keeps the report from saying "Nothing to undo"
	if step.Stays != "" {    // the setting was left alone on purpose
		return
	}
	if err := ozerr.FromProto(step.Error); err != nil {
		o.settingFailure = cmp.Or(o.settingFailure, err)
		return
	}
	o.revertedSettings++
}

// describeSettingResult says what an undo does with a setting, in words that complete the sentence "The setting ...".
func describeSettingResult(step *ompb.SettingsUndo_Step, preview bool) string {
	if reason := step.Stays; reason != "" {
		return "stays: " + reason
	}
	if err := ozerr.FromProto(step.Error); err != nil {
		return "cannot be reverted: " + cli.OneLine(err.Error())
	}
	if preview {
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

// describeUndeletedSettings tells the user which settings of a bucket need attention after an undelete.
func (u *undo) describeUndeletedSettings(ctx context.Context) error {
	// An attacker may have changed settings before deleting the bucket.
	changed, listErr := u.printSettingChanges(ctx)
	if slices.ContainsFunc(changed, survivesDeletion) {
		fmt.Fprintln(u.s.Out, "Check those settings now: they apply again, and may open the objects to others.")
	}

	// Deleting a bucket removes its replication targets, which is recorded as a change of that setting. The targets
	// cannot come back, because their secret keys were not saved.
	wasReplicated := slices.Contains(changed, bucketsetting.Targets)
	if wasReplicated {
		fmt.Fprintf(u.s.Out, "The bucket is no longer replicated, because the history keeps no secrets. "+
			"To replicate it again: ozone replicate add %s URL\n", u.bucket.Name)
	}

	// An attacker may also have locked objects. Say how to find and release such locks, even if the listing has failed.
	if u.bucket.ObjectLock != nil {
		fmt.Fprintln(u.s.Out, locksHint)
	}
	return listErr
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
		return nil // the bucket's last objects belong with its last settings
	}

	changed, err := u.store.ChangedSettings(ctx, u.bucket.Ref(), u.options)
	if err != nil {
		return err
	}

	// A change matters only if the setting has come back with the bucket. Replication settings, for example, have not.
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
