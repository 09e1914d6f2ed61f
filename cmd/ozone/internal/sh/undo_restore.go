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
	keyFailure       error              // of the first step that failed
	fatalErr         error              // that has ended the undo
	began            client.PointInTime // when the plan was made
	before, after    client.PointInTime // the first and the last change
	by               string             // whom the history names for them

	warnings     undowarning.List
	folders      []undowarning.Folder
	staleTargets []string

	revertedSettings uint64
	printedSettings  bool
	settingFailure   error // the first one
}

func (o *outcome) restored() uint64 { return o.undone["deleted"] + o.undone["overwritten"] }
func (o *outcome) changes() uint64 {
	return o.restored() + o.undone["created"] + o.undone["unsent"] + o.returnedVersions + o.removedCopies +
		o.revertedSettings
}

// count adds one step of an undo to the totals. err is the result of the step.
func (o *outcome) count(step *client.UndoStep, err error) {
	switch {
	case errors.Is(err, ozerr.PreconditionFailed): // a client has written the key since the step was planned
		o.raced++
		o.firstRaced = cmp.Or(o.firstRaced, step.Version.Key)
	case err != nil:
		o.failed++
		o.keyFailure = cmp.Or(o.keyFailure, ozerr.Wrap(ozerr.Internal, err, "%s", cli.OneLine(step.Version.Key)))
	case step.Deletes:
		o.countDeletion(step)
	case step.Noncurrent: // the step has restored an older version of the key
		o.returnedVersions++
	default: // the step has restored the current version
		o.undone[step.Change()]++
		o.bytes += uint64(step.Version.Size)
	}
}

// countDeletion adds a step that deletes something to the totals. The keys of o.undone name the problem that a step has
// corrected, not the action that it took.
func (o *outcome) countDeletion(step *client.UndoStep) {
	switch {
	case step.Resends:
		// A deletion had never been sent to the replication targets, and the step has sent it.
		o.undone["unsent"]++
	case step.Noncurrent:
		// The step has deleted one version instead of a key. An undo does that only to versions that replication has
		// copied here from another store.
		o.removedCopies++
	default:
		// A key had been created during the period, and the step has deleted it.
		o.undone["created"]++
	}
}

// foundAnything reports whether there was anything to undo, regardless of whether undoing it has succeeded.
func (o *outcome) foundAnything() bool { return o.changes()+o.raced+o.failed > 0 }

// runPlan drives an undo or its preview: first the bucket's settings, then its objects. om plans the steps for the
// objects, and handlePage carries out or prints each page of steps. An error is returned in the outcome's fatalErr.
func (u *undo) runPlan(ctx context.Context, preview bool, handlePage pageHandler) *outcome {
	result := &outcome{preview: preview, undone: map[string]uint64{}}
	if err := u.undoSettings(ctx, result); err != nil {
		result.fatalErr = err
		return result
	}
	if err := u.forEachPlanPage(ctx, result, handlePage); err != nil {
		result.fatalErr = err
		return result
	}

	// If om has warned that replication targets may stay out of date, the final report needs their names.
	result.staleTargets, result.fatalErr = u.findStaleTargets(ctx, result.warnings)
	return result
}

// A pageHandler carries out or previews a page of steps, and counts them in result.
type pageHandler func(result *outcome, steps []client.UndoStep) error

// forEachPlanPage fetches om's plan for the undo, and passes each page to handlePage, in order. To save time, a page is
// handled in the background while om plans the next one.
func (u *undo) forEachPlanPage(ctx context.Context, result *outcome, handlePage pageHandler) error {
	options := u.options
	options.AcceptIncomplete = true // restore what is left, even if the history has lost versions
	options.ByAdministrator = true  // the undo may exceed quotas

	var handler errgroup.Group
	for {
		page, planErr := u.store.PlanUndo(ctx, u.bucket.Ref(), options)
		previousPageErr := handler.Wait() // the handler writes to result, so it must finish before we do the same
		if err := cmp.Or(previousPageErr, planErr); err != nil {
			return err
		}

		result.began = page.Began
		result.warnings.Add(page.Warnings...)
		result.folders = page.Folders // the last page lists the folders of the whole plan
		handler.Go(func() error { return handlePage(result, page.Steps) })

		if len(page.Next) == 0 {
			return handler.Wait()
		}
		options.After = page.Next
	}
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
	const unknownTotal = -1
	bar := cli.NewCounter(u.s.Err, unknownTotal, "undo "+u.bucket.Name)
	defer bar.Close()
	const isPreview = false
	return u.runPlan(ctx, isPreview, func(o *outcome, steps []client.UndoStep) error {
		done, err := u.store.Restore(ctx, u.bucket.Ref(), steps, "" /* expectedOwner */)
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

// report prints the outcome of an undo or a preview, even one that failed halfway. It returns an error unless
// everything was undone.
func (u *undo) report(ctx context.Context, result *outcome) error {
	// A full store may still manage a plain undo, which only restores objects. Suggest dropping --exact.
	if errors.Is(result.fatalErr, ozerr.DiskFull) && u.options.Exact {
		result.fatalErr = ozerr.Wrap(ozerr.DiskFull, result.fatalErr,
			"there is no space for --exact; without it, the objects come back")
	}
	if result.fatalErr != nil && result.changes() == 0 { // there is no progress to print
		return result.fatalErr
	}
	if err := u.checkForMisspeltUser(ctx, result); err != nil {
		return err
	}

	u.printOutcome(result)
	if result.fatalErr == nil {
		// The suggestions need further requests to om. Record a failure in result, where exitError looks for it.
		result.fatalErr = u.suggestFurtherUndos(ctx, result)
	}
	return u.exitError(result)
}

// checkForMisspeltUser returns an error if an undo has found nothing because --by names an unknown user. Without this
// check, a typo would look like success.
func (u *undo) checkForMisspeltUser(ctx context.Context, result *outcome) error {
	hasUnfinishedUploads := result.warnings.Has(undowarning.Uploads)
	if result.foundAnything() || hasUnfinishedUploads {
		return nil // the user evidently exists
	}
	if u.exitError(result) != nil {
		return nil // the command is going to fail anyway
	}
	return u.checkUserExists(ctx)
}

// printOutcome prints the totals of an undo or a preview, followed by its warnings.
func (u *undo) printOutcome(result *outcome) {
	hasOtherOutput := len(result.warnings) > 0 || result.printedSettings
	if result.foundAnything() {
		u.summarize(result)
	} else if !hasOtherOutput {
		fmt.Fprintf(u.s.Out, "Nothing to undo%s after %s.\n", u.ofUser(), describePointInTime(u.options.At))
	}

	// An attacker may have replaced the bucket with a fork that expires. The restored objects would expire with it.
	if history := u.bucket.History; history != nil && !history.Expires.IsZero() {
		fmt.Fprintf(u.s.Out, "The bucket is a fork that expires at %s, unless it has a snapshot.\n",
			history.Expires.Format(time.RFC3339))
	}
	u.printWarnings(result.warnings)
	u.printNewerObjects(result.folders)
}

// suggestFurtherUndos ends the report of an undo by pointing the user to changes that the undo does not cover.
func (u *undo) suggestFurtherUndos(ctx context.Context, result *outcome) error {
	// If the undo has matched nothing, not even objects that it had to skip, the user probably meant something else.
	skippedObjects := result.warnings.Has(undowarning.KeyOccupied)
	if !result.foundAnything() && !skippedObjects {
		return u.suggestLatestIncidents(ctx)
	}

	// Otherwise, the damage may have begun before --at. An undo that asks for consent prints two reports, the preview
	// and the final one. Only the preview needs to mention this.
	isSecondReport := u.needsConsent() && !result.preview
	if isSecondReport {
		return nil
	}
	return u.mentionEarlierChanges(ctx)
}

// exitError returns the error with which the command ends, or nil if everything was undone. If there are several
// problems, only the first in the order below is reported.
func (u *undo) exitError(result *outcome) error {
	if err := result.fatalErr; err != nil {
		return ozerr.Wrap(ozerr.CodeOf(err), err, "the undo is not complete; continue it with %s",
			u.commandLine(u.options))
	}
	if err := result.keyFailure; err != nil {
		return ozerr.Wrap(ozerr.CodeOf(err), err, "%s cannot be undone", counted(result.failed, "change"))
	}
	if err := result.settingFailure; err != nil {
		return ozerr.Wrap(ozerr.CodeOf(err), err, "settings cannot be reverted")
	}

	// Nothing has failed, but the undo may still have achieved less than the user asked for.
	if err := u.occupiedKeysError(result); err != nil {
		return err
	}
	if err := u.historyGapError(result); err != nil {
		return err
	}
	return u.unrestoredKeysError(result)
}

// occupiedKeysError returns an error if objects of a deleted bucket could not be restored, because the new bucket of
// the same name has other objects under their keys.
func (u *undo) occupiedKeysError(result *outcome) error {
	if !result.warnings.Has(undowarning.KeyOccupied) {
		return nil
	}

	// An undelete gets here only with --merge, which asks for just the missing keys. Occupied keys are expected then.
	if u.isUndelete() {
		return nil
	}

	// A warning just above this message has stated the problem and listed the objects. Only the remedy is left to say.
	return ozerr.New(ozerr.InvalidBucketState, "this brings them back under another name: %s", u.undeleteCommand())
}

// historyGapError returns an error if the bucket's history has lost entries that the undo may have needed.
func (u *undo) historyGapError(result *outcome) error {
	warnings := result.warnings
	isExactForAllUsers := u.options.Exact && u.options.By == ""
	switch {
	case warnings.Has(undowarning.Incomplete) && isExactForAllUsers:
		// --exact normally deletes new keys. With gaps in the history, an old key can look new, so none were deleted.
		// --by confines the deletions to keys that the named user has written.
		return ozerr.New(ozerr.HistoryExpired, "%s; so keys that seem to be newer were not deleted. "+
			"Add --by USER to delete those of one user", incompleteText)
	case len(result.staleTargets) > 0:
		// These replication targets have missed deletions. The undo would send them now, but the history has lost them.
		return ozerr.New(ozerr.HistoryExpired, "deletions that were not sent to %s were dropped from the history for "+
			"lack of space", strings.Join(result.staleTargets, " and "))
	case warnings.Has(undowarning.Incomplete), warnings.Has(undowarning.LostVersions),
		warnings.Has(undowarning.LostNewObjects):
		return ozerr.New(ozerr.HistoryExpired, incompleteText)
	}
	return nil
}

// unrestoredKeysError returns an error if the undo ran to its end, but left keys in a state that the user did not ask
// for. It checks four independent causes, and reports the first that applies.
func (u *undo) unrestoredKeysError(result *outcome) error {
	// Clients wrote keys while the undo was restoring them, so the undo skipped those keys. A preview restores nothing,
	// and cannot lose such a race.
	racedWithClients := result.raced > 0 && !result.preview
	onlyFillsMissingKeys := u.mergesDeletedBucket() // a key that a client has written is no longer missing
	if racedWithClients && !onlyFillsMissingKeys {
		return ozerr.New(ozerr.PreconditionFailed, "clients have written keys during the undo, such as %s: if you "+
			"need the earlier objects, stop those clients and repeat the undo", cli.OneLine(result.firstRaced))
	}

	// The user asked for a single object, but it was created after --at, so there is no content to go back to.
	warnings := result.warnings
	if warnings.Has(undowarning.CreatedInPeriod) && u.options.SingleKey {
		return ozerr.New(ozerr.KeyNotFound, "the object did not exist then: leave out --at for its last content")
	}

	// Later changes, which this undo does not cover, have kept objects from coming back.
	if warnings.Has(undowarning.ChangedSinceByOthers) || warnings.Has(undowarning.BlockedByLaterDeletion) {
		return ozerr.New(ozerr.InvalidBucketState, "not all objects are back: see the advice above")
	}

	// The user named in --by made deleted objects visible by erasing their delete markers, and they are still visible.
	if warnings.Has(undowarning.DeleteMarkerErased) && u.options.By != "" {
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

	// o.undone counts keys by what had happened to them: they were "deleted", "overwritten" or "created", or their
	// deletion was left "unsent" by replication.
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

	// Offer a way back, unless this undo is only a step of "ozone sh bucket undelete".
	hasChanged := o.changes() > 0 && !o.preview
	if hasChanged && !u.isUndelete() {
		// The way back is to undo this undo's own changes. That takes --exact, without which the restored keys would
		// count as new objects and stay.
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
