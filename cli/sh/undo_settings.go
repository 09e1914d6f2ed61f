package sh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/cli"
	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// whySettingsStay returns the reason why this undo only names the changes of settings, or "".
func (u *undo) whySettingsStay() string {
	switch {
	case u.keepSettings:
		return "--keep-settings is given"
	case u.options.Prefix != "":
		return "this undo is limited to a prefix"
	}
	return ""
}

// undoSettings takes back the changes of the bucket's settings, or previews that, and prints them. It comes before the
// objects, so that no policy, lifecycle rule or default retention of an attacker applies to these.
func (u *undo) undoSettings(ctx context.Context, o *outcome) error {
	if u.command == "" || u.options.DeletedID != 0 || u.options.At.Emptied { // a deleted bucket is filled again
		return u.nameSettings(ctx)
	}
	ref, stays := refOf(u.bucket), u.whySettingsStay()
	plan, err := u.store.UndoSettings(ctx, ref, u.options, true)
	if err != nil {
		return err
	}
	u.releaseLocks(ctx, plan, o) // locked versions would keep object lock on
	if stays == "" && !o.preview && len(plan.Steps) > 0 {
		if plan, err = u.store.UndoSettings(ctx, ref, u.options, false); err != nil {
			return err
		}
		u.releaseLocks(ctx, plan, o) // the default retention has locked what clients wrote meanwhile
		o.before.Index, o.after.Index, o.by = plan.BeforeIndex, plan.AfterIndex, client.Caller(ctx)
		if u.bucket, err = u.store.GetBucket(ctx, ref, ""); err != nil {
			return err
		}
	}
	for _, step := range plan.Steps {
		step.Stays = cmp.Or(stays, step.Stays)
		fmt.Fprintf(u.s.Out, "Setting %q, changed %s by %s, %s.\n", step.Setting,
			dayAndTime(time.Unix(0, step.ChangedNs), time.Now()), cli.OneLine(strings.Join(step.Users, " and ")),
			o.countSetting(step))
	}
	if o.preview && o.settings > 0 && u.options.By == "" {
		fmt.Fprintln(u.s.Out, "If you have corrected a setting yourself since then, use --by or --keep-settings.")
	}
	if plan.KnownFromNs != 0 {
		fmt.Fprintf(u.s.Out, "Changes of settings before %s are no longer known, and stay.\n",
			dayAndTime(time.Unix(0, plan.KnownFromNs), time.Now()))
	}
	if u.bucket.ObjectLock != nil && !o.preview {
		fmt.Fprintln(u.s.Out, `The bucket has object lock; "ozone admin locks list" shows who has locked versions.`)
	}
	return nil
}

// countSetting adds the result of a step, and returns it in words.
func (o *outcome) countSetting(step *ompb.SettingsUndo_Step) string {
	o.namedSettings = true
	if step.Stays != "" {
		return "stays: " + step.Stays
	}
	if err := ozerr.FromProto(step.Error); err != nil {
		o.settingFailure = cmp.Or(o.settingFailure, err)
		return "cannot be taken back: " + cli.OneLine(err.Error())
	}
	if o.settings++; o.preview {
		return "would be taken back"
	}
	return "is taken back"
}

// releaseLocks releases what the access keys that have changed the bucket's object lock since the moment have locked
// since then, if the undo is exact.
func (u *undo) releaseLocks(ctx context.Context, plan *ompb.SettingsUndo, o *outcome) {
	if len(plan.Lockers) == 0 || !u.options.Exact || !u.options.Until.IsZero() || u.whySettingsStay() != "" {
		return
	}
	options := client.ReleaseOptions{Names: plan.Lockers, AfterIndex: plan.AtIndex, DryRun: o.preview}
	done, err := u.store.ReleaseLocks(ctx, refOf(u.bucket), options)
	o.settingFailure = cmp.Or(o.settingFailure, err)
	verb := "Released"
	if o.preview {
		verb = "Would release"
	}
	for _, n := range done.Counts {
		o.settings++
		fmt.Fprintf(u.s.Out, "%s what %s has locked since then: %s (%s). No undo locks them again.\n", verb,
			cli.OneLine(strings.Join(plan.Lockers, " or ")), counted(n.Versions, "version"), humanize.IBytes(n.Bytes))
	}
}

// settingIncidents returns an incident for each user who has changed settings of the bucket, the latest first.
func (u *undo) settingIncidents(ctx context.Context) (all []incident, err error) {
	list, err := u.store.UndoSettings(ctx, refOf(u.bucket), client.UndoOptions{}, true)
	for _, user := range slices.Backward(list.GetUsers()) {
		if first := user.First; cmp.Or(u.options.By, first.User) == first.User {
			all = append(all, incident{ofSettings: true, Accident: client.Accident{
				Description: first.User + " changed settings: " + strings.Join(user.Settings, ", "),
				Began:       time.Unix(0, first.TimeNs),
				Undo:        client.UndoOptions{At: client.Moment{Index: first.Index() - 1}, By: first.User},
			}})
		}
	}
	return all, err
}

// nameSettings prints who has changed settings of the bucket. An attacker may have done so before deleting it.
func (u *undo) nameSettings(ctx context.Context) error {
	all, err := u.settingIncidents(ctx)
	for _, in := range all {
		fmt.Fprintf(u.s.Out, "Since %s, %s. \"ozone undo\" can take that back.\n", dayAndTime(in.Began, time.Now()),
			cli.OneLine(in.Description))
	}
	return err
}
