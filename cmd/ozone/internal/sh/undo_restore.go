package sh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
)

// outcome is what an undo has done, or would do.
type outcome struct {
	preview          bool
	undone           map[string]uint64 // by UndoStep.Change; without the next two
	returnedVersions uint64            // that were deleted by their id
	removedCopies    uint64            // from another store
	bytes            uint64            // that came back
	raced, failed    uint64
	firstRaced       string             // the first key that a client has written during the undo
	failure          error              // of the first step that failed
	err              error              // that has ended the undo
	began            client.PointInTime // when the plan was made
	before, after    client.PointInTime // the first and the last change
	by               string             // whom the history names for them

	warnings     undowarning.List
	folders      []undowarning.Folder
	staleTargets []string

	revertedSettings uint64
	namedSettings    bool
	settingFailure   error // the first one
}

func (o *outcome) restored() uint64 { return o.undone["deleted"] + o.undone["overwritten"] }
func (o *outcome) changes() uint64 {
	return o.restored() + o.undone["created"] + o.undone["unsent"] + o.returnedVersions + o.removedCopies +
		o.revertedSettings
}

// count adds the result of a step.
func (o *outcome) count(step *client.UndoStep, err error) {
	switch {
	case errors.Is(err, ozerr.PreconditionFailed): // a client has written the key since the step was planned
		o.raced++
		o.firstRaced = cmp.Or(o.firstRaced, step.Version.Key)
	case err != nil:
		o.failed++
		o.failure = cmp.Or(o.failure, ozerr.Wrap(ozerr.Internal, err, "%s", cli.OneLine(step.Version.Key)))
	case step.Noncurrent && !step.Deletes: // an older version, which was deleted by its id, is back
		o.returnedVersions++
	case step.Noncurrent && !step.Resends: // deletes a version that replication has brought from another store
		o.removedCopies++
	default:
		// The step restores or deletes a current object, or sends a missed deletion to the targets of replication.
		o.undone[step.Change()]++
		if !step.Deletes {
			o.bytes += uint64(step.Version.Size)
		}
	}
}

// runPlan drives an undo or its preview. First it handles the bucket's settings; with preview, it changes none.
// Then it fetches om's plan for the objects, and passes each page to f, in order. Any error is in the outcome.
func (u *undo) runPlan(ctx context.Context, preview bool, f func(*outcome, []client.UndoStep) error) *outcome {
	result := &outcome{preview: preview, undone: map[string]uint64{}}
	if result.err = u.undoSettings(ctx, result); result.err != nil {
		return result
	}
	// f works on one page in the background while om plans the next. result is touched only after running.Wait.
	var running errgroup.Group
	o := u.options
	o.AcceptIncomplete = true // restores what is left, even if the history has lost versions
	o.ByAdministrator = true  // may exceed quotas
	for more := true; more; {
		plan, err := u.store.PlanUndo(ctx, u.bucket.Ref(), o)
		previousErr := running.Wait()
		result.err = cmp.Or(previousErr, err)
		if result.err != nil {
			return result
		}
		o.After = plan.Next
		more = len(plan.Next) > 0
		result.began = plan.Began
		result.warnings.Add(plan.Warnings...)
		result.folders = plan.Folders
		running.Go(func() error { return f(result, plan.Steps) })
	}
	if result.err = running.Wait(); result.err == nil {
		result.staleTargets, result.err = u.findStaleTargets(ctx, result.warnings)
	}
	return result
}

// preview lists the first changes that the undo would revert; with a negative limit, all.
func (u *undo) preview(ctx context.Context, limit int) *outcome {
	listed := 0
	now := time.Now()
	const isPreview = true
	result := u.runPlan(ctx, isPreview, func(o *outcome, steps []client.UndoStep) error {
		for i := range steps {
			step := &steps[i]
			listed++
			if limit < 0 || listed <= limit {
				fmt.Fprintf(u.s.Out, "  %-11s  %s  %s  %s\n", step.Change(), dayAndTime(step.Changed, now),
					cli.OneLine(step.ChangedBy), cli.OneLine(step.Version.Key))
			}
			o.count(step, step.Refusal) // Refusal is the error with which the step would fail, or nil
		}
		return nil
	})
	if limit >= 0 && listed > limit {
		fmt.Fprintf(u.s.Out, "  and %s more; --dry-run lists all\n", humanize.Comma(int64(listed-limit)))
	}
	return result
}

// restore carries out the undo.
func (u *undo) restore(ctx context.Context) *outcome {
	bar := cli.NewCounter(u.s.Err, -1, "undo "+u.bucket.Name)
	defer bar.Close()
	const isPreview = false
	return u.runPlan(ctx, isPreview, func(o *outcome, steps []client.UndoStep) error {
		done, err := u.store.Restore(ctx, u.bucket.Ref(), steps, "")
		// The command that reverses the undo needs the period and the author of the undo's own changes. A page without
		// changes has zero values, so o keeps the first Before and the last After that are set.
		o.before = cmp.Or(o.before, done.Before)
		o.after = cmp.Or(done.After, o.after)
		o.by = cmp.Or(o.by, done.By)
		for i, err := range done.Errs { // one for each step, nil if the step has succeeded
			o.count(&steps[i], err)
		}
		bar.Add(len(done.Errs))
		return err
	})
}

const incompleteText = "nothing more is left: versions may have left the undo window, or were purged or evicted"

// report prints an outcome, also that of an undo which has ended early. It returns an error unless all is undone.
func (u *undo) report(ctx context.Context, o *outcome) error {
	if errors.Is(o.err, ozerr.DiskFull) && u.options.Exact {
		o.err = ozerr.Wrap(ozerr.DiskFull, o.err, "there is no space for --exact; without it, the objects come back")
	}
	if o.err != nil && o.changes() == 0 {
		return o.err
	}
	found := o.changes()+o.raced+o.failed > 0 // there was something to undo, with or without success
	// A misspelt --by finds nothing, and must not look like success. Unfinished uploads prove that the user exists.
	userIsKnown := found || o.warnings.Has(undowarning.Uploads)
	if !userIsKnown && u.verdict(o) == nil {
		if err := u.checkUser(ctx); err != nil {
			return err
		}
	}
	if found {
		u.summarize(o)
	} else if len(o.warnings) == 0 && !o.namedSettings {
		fmt.Fprintf(u.s.Out, "Nothing to undo%s after %s.\n", u.ofUser(), describePointInTime(u.options.At))
	}
	// An attacker may have replaced the bucket with a fork that expires, and would take the restored objects with it.
	if h := u.bucket.History; h != nil && !h.Expires.IsZero() {
		fmt.Fprintf(u.s.Out, "The bucket is a fork that expires at %s, unless it has a snapshot.\n",
			h.Expires.Format(time.RFC3339))
	}
	u.printWarnings(o.warnings)
	u.printNewerObjects(o.folders)
	followsPreview := !o.preview && u.needsConsent() // the preview has mentioned the earlier changes already
	// After an undo without a result, the user may have meant other changes. That is not so with the warning Taken:
	// then the objects were found in a deleted bucket, but their keys are in use.
	if !found && !o.warnings.Has(undowarning.Taken) {
		o.err = u.suggestOtherChanges(ctx)
	} else if o.err == nil && !followsPreview {
		o.err = u.mentionEarlierChanges(ctx)
	}
	return u.verdict(o)
}

// verdict returns the error with which the command ends, or nil if all is undone. Of several reasons, it names the
// first: what has ended the undo (o.err), then the first failed key (o.failure) or setting, then the warnings.
func (u *undo) verdict(o *outcome) error {
	isExactForAllUsers := u.options.Exact && u.options.By == ""
	hasRaced := o.raced > 0 && !o.preview
	isMerge := u.options.DeletedID != 0 // the objects come from a deleted bucket into a new one with its name
	switch {
	case o.err != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.err), o.err, "the undo is not complete; continue it with %s",
			u.commandLine(u.options))
	case o.failure != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.failure), o.failure, "%s cannot be undone", counted(o.failed, "change"))
	case o.settingFailure != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.settingFailure), o.settingFailure, "settings cannot be reverted")
	// The new bucket has other objects under some keys. "undelete --merge" asks only for the missing keys, so that is
	// no error there.
	case o.warnings.Has(undowarning.Taken) && !u.isUndelete():
		return ozerr.New(ozerr.InvalidBucketState, "this brings them back under another name: %s", u.undeleteCommand())
	// With gaps in the history, a key that seems to be new may be an old one, so --exact has not deleted it.
	case o.warnings.Has(undowarning.Incomplete) && isExactForAllUsers:
		return ozerr.New(ozerr.HistoryExpired, "%s; so keys that seem to be newer were not deleted. "+
			"Add --by USER to delete those of one user", incompleteText)
	case len(o.staleTargets) > 0:
		return ozerr.New(ozerr.HistoryExpired, "deletions that were not sent to %s were dropped from the history for "+
			"lack of space", strings.Join(o.staleTargets, " and "))
	case o.warnings.Has(undowarning.Incomplete), o.warnings.Has(undowarning.LostVersions),
		o.warnings.Has(undowarning.LostNewObjects):
		return ozerr.New(ozerr.HistoryExpired, incompleteText)
	case hasRaced && !isMerge: // a merge leaves new objects alone anyway
		return ozerr.New(ozerr.PreconditionFailed, "clients have written keys during the undo, such as %s: if you "+
			"need the earlier objects, stop those clients and repeat the undo", cli.OneLine(o.firstRaced))
	case o.warnings.Has(undowarning.Newer) && u.options.SingleKey:
		return ozerr.New(ozerr.KeyNotFound, "the object did not exist then: leave out --at for its last content")
	case o.warnings.Has(undowarning.ChangedSince), o.warnings.Has(undowarning.Superseded):
		return ozerr.New(ozerr.InvalidBucketState, "not all objects are back: see the advice above")
	case o.warnings.Has(undowarning.Uncovered) && u.options.By != "":
		return ozerr.New(ozerr.InvalidBucketState, "objects that had been deleted are visible: see the advice above")
	}
	return nil
}

func (u *undo) undeleteCommand() string {
	return fmt.Sprintf("ozone sh bucket undelete %s --id %d --as %s-old", bucketPath(u.bucket), u.options.DeletedID,
		u.bucket.Name)
}

// summarize prints the counts of an outcome, and the command that reverses the undo.
func (u *undo) summarize(o *outcome) {
	out := u.s.Out
	restored := "Restored"
	removed := "Deleted"
	if o.preview {
		restored = "Would restore"
		removed = "Would delete"
	}
	if !u.options.At.Time.IsZero() { // the store may be in another zone than the user thinks
		fmt.Fprintf(out, "Changes after %s:\n", describePointInTime(u.options.At))
	}
	fmt.Fprintf(out, "%s %s (%s): %s deleted, %s overwritten.\n", restored, keyCount(o.restored()),
		humanize.IBytes(o.bytes), humanize.Comma(int64(o.undone["deleted"])),
		humanize.Comma(int64(o.undone["overwritten"])))
	if n := o.returnedVersions; n > 0 {
		fmt.Fprintf(out, "%s %s that had been deleted by id.\n", restored, counted(n, "version"))
	}
	if n := o.removedCopies; n > 0 {
		fmt.Fprintf(out, "%s %s that had arrived from another store.\n", removed, counted(n, "version"))
	}
	if n := o.undone["unsent"]; n > 0 {
		fmt.Fprintf(out, "The undo also sends %s that replication has missed.\n", counted(n, "deletion"))
	}
	if n := o.undone["created"]; n > 0 {
		fmt.Fprintf(out, "%s %s that did not exist then.\n", removed, keyCount(n))
	}
	if o.raced > 0 {
		fmt.Fprintf(out, "Skipped %s that changed during the undo.\n", keyCount(o.raced))
	}
	hasChanged := o.changes() > 0 && !o.preview
	if hasChanged && !u.isUndelete() {
		// The reversal is an exact undo of this undo's own changes, in the same scope.
		back := client.UndoOptions{At: o.before, Until: o.after, By: o.by, Exact: true}
		back.Prefix = u.options.Prefix
		back.SingleKey = u.options.SingleKey
		fmt.Fprintf(out, "To take this undo back: %s\n", u.commandLine(back))
	}
	if _, ok := u.bucket.Documents[client.DocumentLifecycle]; ok {
		fmt.Fprintln(out, "The bucket has lifecycle rules, which delete restored keys again if they are due.")
	}
}

// bucketPath returns the path of a bucket. Nobody knows the volumes that S3 creates, so it is /s3v/NAME for those.
func bucketPath(b client.Bucket) string {
	if b.S3 && strings.HasPrefix(b.Volume, "s3") {
		return "/" + cli.S3Volume + "/" + b.Name
	}
	return "/" + b.Volume + "/" + b.Ref().Bucket
}

func keyCount(n uint64) string { return counted(n, "key") }

// counted returns "1 key", "1,200 keys" and so on.
func counted(n uint64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return humanize.Comma(int64(n)) + " " + noun
}
