// What an undo cannot take back, and only names.

package sh

import (
	"cmp"
	"context"
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// findUploads counts the unfinished uploads among the changes of a plan. They may be those of honest clients, and an
// abort cannot be undone, so they stay.
func (u *undo) findUploads(ctx context.Context, plan client.UndoPlan) (found client.KeySample, err error) {
	o := client.UploadListOptions{Prefix: u.options.Prefix}
	for {
		page, err := u.store.ListUploads(ctx, u.bucket.Ref(), o)
		for _, upload := range page.Uploads {
			ofUser := u.options.By == "" || u.options.By == upload.CreatedBy
			if ofUser && plan.At.Index < upload.CreatedIndex && upload.CreatedIndex <= plan.Until.Index {
				found.Add(client.KeySample{Count: 1, First: upload.Key + " by " + cmp.Or(upload.CreatedBy, "-")})
			}
		}
		if err != nil || !page.Truncated {
			return found, err
		}
		o.AfterKey, o.AfterUploadID = page.NextKey, page.NextUploadID
	}
}

// findStaleTargets returns the targets of replication that may have missed deletions which the plan cannot send.
func (u *undo) findStaleTargets(ctx context.Context, plan client.UndoPlan) (names []string, err error) {
	if !plan.LostDeletions {
		return nil, nil
	}
	targets, err := u.store.ListTargets(ctx, u.bucket.Ref())
	for _, t := range targets {
		names = append(names, cli.OneLine(t.URL+"/"+t.Bucket))
	}
	return names, err
}

// ofAllUsers returns the options of an undo that restores the same period whoever has changed it, and deletes nothing.
func (u *undo) ofAllUsers() client.UndoOptions {
	o := u.options
	o.By, o.Exact, o.AcceptIncomplete = "", false, true
	return o
}

// findExpired counts the keys of which lifecycle rules have deleted an object that an undo of one user's changes does
// not restore. The history cannot tell whether that user caused the deletion with a rule, a tag or a new version.
func (u *undo) findExpired(ctx context.Context) (found client.KeySample, err error) {
	if u.options.By == "" || u.options.By == ompb.LifecycleActor || u.options.DeletedID != 0 {
		return found, nil
	}
	o, previous := u.ofAllUsers(), ""
	for {
		plan, err := u.store.PlanUndo(ctx, u.bucket.Ref(), o)
		for _, step := range plan.Steps {
			if v := step.Version; step.ChangedBy == ompb.LifecycleActor && !v.DeleteMarker && v.Key != previous {
				found.Add(client.KeySample{Count: 1, First: v.Key})
				previous = v.Key
			}
		}
		if o.After = plan.Next; err != nil || len(o.After) == 0 {
			return found, err
		}
	}
}

// findLeftovers completes the outcome of an undo, given the last page of its plan.
func (u *undo) findLeftovers(ctx context.Context, o *outcome, plan client.UndoPlan) (err error) {
	o.lostVersions = plan.LostVersions
	if o.staleTargets, err = u.findStaleTargets(ctx, plan); err != nil {
		return err
	}
	if o.expired, err = u.findExpired(ctx); err != nil {
		return err
	}
	o.uploads, err = u.findUploads(ctx, plan)
	return err
}

// nameLeftovers prints what the undo leaves as it is.
func (u *undo) nameLeftovers(o *outcome) {
	if n := o.shortLived; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Left out as lock files or temporary keys: %s. --all brings them back.\n", sample(n))
	}
	if n := o.newer; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Created after that point in time and overwritten since, so only a later one helps: %s.\n",
			sample(n))
	}
	if n := o.shared; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Changed by %s and by another user, so only an undo without --by goes back "+
			"to that point in time: %s.\n", u.options.By, sample(n))
	}
	if n := o.expired; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Not restored, because lifecycle rules deleted them, which %s may have caused: %s.\n"+
			"To restore them, and what other users have deleted or overwritten: %s\n",
			u.options.By, sample(n), u.commandLine(u.ofAllUsers()))
	}
	if n := o.relabelled; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Check the tags and ACLs of these keys, which have changed since that point in time and "+
			"are not undone: %s.\n", sample(n))
	}
	if n := o.uploads; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Unfinished uploads that began after that point in time stay, and take space: %s. "+
			"\"ozone mc rm --incomplete\" aborts them.\n", sample(n))
	}
	for _, name := range o.staleTargets {
		fmt.Fprintf(u.s.Out, "The replica %s may still have versions that were deleted here, also as current ones. "+
			"Undo the changes there too, or replicate to a new bucket.\n", name)
	}
}
