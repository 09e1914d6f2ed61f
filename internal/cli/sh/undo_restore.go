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

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// outcome is what an undo has done, or would do.
type outcome struct {
	preview           bool
	undone            map[string]uint64 // by UndoStep.Change; without the next two
	returnedVersions  uint64            // that were deleted by their id
	removedCopies     uint64            // from another store
	bytes             uint64            // that came back
	raced, failed     uint64
	shortLived, newer client.KeySample
	taken, shared     client.KeySample
	relabelled        client.KeySample
	incomplete        bool          // versions of the moment may have been dropped
	failure           error         // of the first step that failed
	err               error         // that has ended the undo
	before, after     client.Moment // the first and the last change
	by                string        // whom the history names for them

	uploads      client.KeySample // that stay unfinished
	expired      client.KeySample // see findExpired
	lostVersions bool             // see client.UndoPlan
	staleTargets []string

	settings       uint64 // that were taken back
	namedSettings  bool
	settingFailure error // the first one
}

func (o *outcome) restored() uint64 { return o.undone["deleted"] + o.undone["overwritten"] }
func (o *outcome) changes() uint64 {
	return o.restored() + o.undone["created"] + o.undone["unsent"] + o.returnedVersions + o.removedCopies + o.settings
}

// count adds the result of a step.
func (o *outcome) count(step *client.UndoStep, err error) {
	switch {
	case errors.Is(err, ozerr.PreconditionFailed):
		o.raced++
	case err != nil:
		o.failed++
		o.failure = cmp.Or(o.failure, ozerr.Wrap(ozerr.Internal, err, "%s", cli.OneLine(step.Version.Key)))
	case step.Noncurrent && !step.Deletes:
		o.returnedVersions++
	case step.Noncurrent && !step.Resends:
		o.removedCopies++
	default:
		if o.undone[step.Change()]++; !step.Deletes {
			o.bytes += uint64(step.Version.Size)
		}
	}
}

// eachPage undoes the settings, and calls f with the steps of one page after the other. Meanwhile om plans the next
// one.
func (u *undo) eachPage(ctx context.Context, preview bool, f func(*outcome, []client.UndoStep) error) *outcome {
	result := &outcome{preview: preview, undone: map[string]uint64{}}
	if result.err = u.undoSettings(ctx, result); result.err != nil {
		return result
	}
	if u.keepObjects {
		result.expired, result.err = u.findExpired(ctx)
		return result
	}
	var running errgroup.Group
	var last client.UndoPlan
	o := u.options
	o.AcceptIncomplete, o.ByAdministrator = true, true
	for more := true; more; more = len(o.After) > 0 {
		plan, err := u.store.PlanUndo(ctx, u.bucket.Ref(), o)
		if result.err = cmp.Or(running.Wait(), err); result.err != nil {
			return result
		}
		o.After, result.incomplete = plan.Next, result.incomplete || plan.Incomplete
		last = plan
		result.shortLived.Add(plan.ShortLived)
		result.newer.Add(plan.Newer)
		result.taken.Add(plan.Taken)
		result.shared.Add(plan.Shared)
		result.relabelled.Add(plan.Relabelled)
		running.Go(func() error { return f(result, plan.Steps) })
	}
	if result.err = running.Wait(); result.err == nil {
		result.err = u.findLeftovers(ctx, result, last)
	}
	return result
}

// preview lists the first changes that the undo would take back; with a negative limit, all.
func (u *undo) preview(ctx context.Context, limit int) *outcome {
	listed, now := 0, time.Now()
	result := u.eachPage(ctx, true, func(o *outcome, steps []client.UndoStep) error {
		for i := range steps {
			step := &steps[i]
			if listed++; limit < 0 || listed <= limit {
				fmt.Fprintf(u.s.Out, "  %-11s  %s  %s  %s\n", step.Change(), dayAndTime(step.Changed, now),
					cli.OneLine(cmp.Or(step.ChangedBy, "-")), cli.OneLine(step.Version.Key))
			}
			o.count(step, step.Refusal)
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
	return u.eachPage(ctx, false, func(o *outcome, steps []client.UndoStep) error {
		done, err := u.store.Restore(ctx, u.bucket.Ref(), steps, "")
		o.before, o.after = cmp.Or(o.before, done.Before), cmp.Or(done.After, o.after)
		o.by = cmp.Or(o.by, done.By)
		for i, err := range done.Errs {
			o.count(&steps[i], err)
		}
		bar.Add(len(done.Errs))
		return err
	})
}

const incompleteText = "nothing more is left: " +
	"some versions of that point in time may have left the undo window, or were purged, or evicted for lack of space"

// report prints an outcome, also that of an undo which has ended early. It returns an error unless all is undone.
func (u *undo) report(ctx context.Context, o *outcome) error {
	if errors.Is(o.err, ozerr.DiskFull) && u.options.Exact {
		o.err = ozerr.Wrap(ozerr.DiskFull, o.err, "there is no room for --exact; without it, the objects come back")
	}
	if o.err != nil && o.changes() == 0 {
		return o.err
	}
	found := o.changes()+o.raced+o.failed > 0
	if found {
		u.summarize(o)
	} else if o.shortLived.Count+o.newer.Count+o.taken.Count+o.shared.Count+o.relabelled.Count+o.expired.Count == 0 &&
		!o.incomplete && !o.lostVersions && len(o.staleTargets) == 0 && !o.namedSettings {
		fmt.Fprintf(u.s.Out, "Nothing to undo after %s.\n", describeMoment(u.options.At))
	}
	if h := u.bucket.History; h != nil && !h.Expires.IsZero() { // an attacker may have swapped the bucket
		fmt.Fprintf(u.s.Out, "The bucket is a fork that expires at %s, unless it has a snapshot.\n",
			h.Expires.Format(time.RFC3339))
	}
	u.nameLeftovers(o)
	if n := o.taken; n.Count > 0 {
		fmt.Fprintf(u.s.Out, "Left out, because the new bucket has another object there: %s.\n", sample(n))
	} else if !found {
		o.err = u.hint(ctx)
	}
	return u.verdict(o)
}

// verdict returns an error unless all is undone.
func (u *undo) verdict(o *outcome) error {
	switch {
	case o.err != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.err), o.err, "the undo is not complete; continue it with %s",
			u.commandLine(u.options))
	case o.failure != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.failure), o.failure, "%s cannot be undone", counted(o.failed, "change"))
	case o.settingFailure != nil:
		return ozerr.Wrap(ozerr.CodeOf(o.settingFailure), o.settingFailure, "settings cannot be taken back")
	case o.taken.Count > 0 && u.command != "": // a merge asks only for the missing keys
		return ozerr.New(ozerr.InvalidBucketState, "this brings them back under another name: %s", u.undeleteCommand())
	case o.incomplete && u.options.Exact && u.options.By == "":
		return ozerr.New(ozerr.HistoryExpired, "%s; so keys that seem to be newer were not deleted. "+
			"Add --by USER to delete those of one user", incompleteText)
	case o.incomplete:
		return ozerr.New(ozerr.HistoryExpired, incompleteText)
	case len(o.staleTargets) > 0:
		return ozerr.New(ozerr.HistoryExpired, "deletions that were not sent to %s were dropped from the history for "+
			"lack of space", strings.Join(o.staleTargets, " and "))
	case o.lostVersions:
		return ozerr.New(ozerr.HistoryExpired,
			"older versions that were deleted by their id may have been evicted for lack of space")
	}
	return nil
}

func (u *undo) undeleteCommand() string {
	return fmt.Sprintf("ozone sh bucket undelete %s --id %d --as %s-old", bucketPath(u.bucket), u.options.DeletedID,
		u.bucket.Name)
}

func (u *undo) summarize(o *outcome) {
	out, restored, removed := u.s.Out, "Restored", "Deleted"
	if o.preview {
		restored, removed = "Would restore", "Would delete"
	}
	if !u.options.At.Time.IsZero() { // the store may be in another zone than the user thinks
		fmt.Fprintf(out, "Changes after %s:\n", describeMoment(u.options.At))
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
	if o.changes() > 0 && !o.preview && u.command != "" {
		back := client.UndoOptions{At: o.before, Until: o.after, By: o.by, Prefix: u.options.Prefix, Exact: true}
		fmt.Fprintf(out, "To take this undo back: %s\n", u.commandLine(back))
	}
	if _, ok := u.bucket.Documents[client.DocumentLifecycle]; ok {
		fmt.Fprintln(out, "The bucket has lifecycle rules, which delete restored keys again if they are due.")
	}
}

// sample returns the first key, and the number of the others.
func sample(s client.KeySample) string {
	if s.Count == 1 {
		return cli.OneLine(s.First)
	}
	return cli.OneLine(s.First) + " and " + counted(s.Count-1, "other")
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
