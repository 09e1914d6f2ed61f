package sh

import (
	"context"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
)

// printWarnings prints each warning with its keys, and with what the user can do about it.
func (u *undo) printWarnings(warnings undowarning.List) {
	for _, w := range warnings {
		if isBlockedByErasedMarker(w, warnings) {
			continue
		}
		text := w.Kind.Text(u.options.By)
		if w.Count > 0 { // Count is the number of keys; a warning about the whole bucket has none
			text += ": " + w.First
		}
		if w.Count > 1 {
			text += " and " + counted(w.Count-1, "other")
		}
		fmt.Fprintf(u.s.Out, "%s.%s\n", cli.OneLine(text), u.advice(w))
	}
}

// isBlockedByErasedMarker reports whether w is about versions that stay away because a delete marker was erased. There
// is then no later deletion to undo, and the warning about the marker has the right advice.
func isBlockedByErasedMarker(w undowarning.Warning, all undowarning.List) bool {
	coversItsKeys := func(other undowarning.Warning) bool {
		return other.Kind == undowarning.DeleteMarkerErased && other.First == w.First && other.Count >= w.Count
	}
	return w.Kind == undowarning.BlockedByLaterDeletion && slices.ContainsFunc(all, coversItsKeys)
}

// printNewerObjects warns about each folder in which restored objects end up next to newer ones. It also prints a
// command that would give the user the earlier objects alone.
func (u *undo) printNewerObjects(folders []undowarning.Folder) {
	for _, folder := range folders {
		warning := folder.Text()
		if warning == "" { // the folder has no newer objects to warn about
			continue
		}
		fmt.Fprintf(u.s.Out, "%s.\n%s.\n", cli.OneLine(warning), cli.OneLine(folder.Consequence()))

		if u.mergesDeletedBucket() { // --exact is not available when the objects come from a deleted bucket
			fmt.Fprintf(u.s.Out, "To get the earlier objects alone, in another bucket: %s\n", u.undeleteCommand())
			continue
		}
		exact := client.UndoOptions{At: u.options.At, Prefix: folder.Name, Exact: true}
		fmt.Fprintf(u.s.Out, "To return %s to how it was, without the newer objects of any user: %s\n",
			cli.OneLine(folder.Title()), u.commandWithPreview(exact))
	}

	// A period chosen from the interactive list begins at the first deletion. But a job such as a compaction writes its
	// new files first, and deletes the old ones afterwards. Those new files predate the period, so the loop above
	// neither warns of them nor offers a command that removes them.
	if u.isFromList && len(folders) > 0 {
		fmt.Fprintln(u.s.Out, "If a job wrote new files before it deleted the old ones, as a compaction does, "+
			"use --exact with an --at from before that job.")
	}
}

// commandWithPreview returns the command for another undo of the bucket's objects, which asks before it acts.
func (u *undo) commandWithPreview(o client.UndoOptions) string {
	other := undo{s: u.s, command: "ozone undo", scope: u.scope, bucket: u.bucket}
	return other.commandLine(o)
}

// advice returns what the user can do about a warning, or "" if there is no advice. The text is appended to the
// warning, so it begins with a space or a newline. For example:
//
//	Left out as lock files: a.lock and 2 others. --all brings them back.
func (u *undo) advice(w undowarning.Warning) string {
	switch w.Kind {
	case undowarning.LockFile, undowarning.JobFile:
		return u.adviceForWorkFiles()
	case undowarning.ChangedBySeveralUsers:
		return " Use --at without --by for that."
	case undowarning.ChangedUnderOtherNames:
		return " If a thief may have used those names, preview the undo with --at and without --by."
	case undowarning.ChangedSinceByOthers, undowarning.ChangedAfterPeriod:
		return u.adviceForChangedKeys(w)
	case undowarning.ShortLived:
		return " To leave them out, name only the damaged folder, or add --exact, which also deletes new objects."
	case undowarning.RestoredWithPublicACL:
		return ` To keep them private, first finish the upgrade with "ozone admin om finalize".`
	case undowarning.NotEmptied:
		return " --exact empties them."
	case undowarning.DeleteMarkerErased:
		// For the whole bucket, --exact would also delete unrelated new objects.
		return fmt.Sprintf("\nTo return each key to a time before its marker was erased: "+
			"ozone undo %s/KEY --exact --at TIME", bucketPath(u.bucket))
	case undowarning.BlockedByLaterDeletion:
		return " If you need them, undo that deletion, and then repeat this undo."
	case undowarning.CreatedInPeriod:
		return fmt.Sprintf(` If they are damaged, use a later --at, or "ozone undo %s/KEY".`, bucketPath(u.bucket))
	case undowarning.Expired: // deleted by lifecycle rules, not by the user in --by
		forAllUsers := u.options
		forAllUsers.By = ""
		forAllUsers.Exact = false // --exact would also delete everybody's new objects
		return "\nTo restore them, and what other users have deleted or overwritten: " + u.commandLine(forAllUsers)
	case undowarning.Uploads:
		return ` "ozone mc rm --incomplete" aborts them.`
	case undowarning.LostDeletions:
		return " Undo the changes there too, or replicate to a new bucket."
	}
	return ""
}

// adviceForChangedKeys names the narrowest undo that also reverts the later changes to the keys of a warning.
func (u *undo) adviceForChangedKeys(w undowarning.Warning) string {
	// Without By and Until, the undo covers all users until now.
	ofAll := client.UndoOptions{At: u.options.At, Prefix: u.options.Prefix, Exact: u.options.Exact}
	caution := "\nRead its preview: it reverts the changes of all users until now, also to other keys."
	// If the warning is about one key (w.First), the command names only that key. That is impossible if the key has
	// control characters, which OneLine escapes.
	isPrintable := cli.OneLine(w.First) == w.First
	if w.Count == 1 && isPrintable {
		ofAll.Prefix = w.First
		ofAll.SingleKey = true
		caution = ""
	}
	return "\nTo revert the later changes too: " + u.commandWithPreview(ofAll) + caution
}

// adviceForWorkFiles says how to bring back lock files and temporary files, which an undo leaves out unless it is run
// with --all. The text is appended to a warning, so it begins with a space or a newline.
func (u *undo) adviceForWorkFiles() string {
	if u.mergesDeletedBucket() {
		// The undo has copied objects from a deleted bucket into a new bucket of the same name. The files remain in the
		// deleted bucket, which "ozone undo" can select only from its interactive list.
		return fmt.Sprintf(` To bring them back, choose the line of the deleted bucket in "ozone undo %s --all".`,
			bucketPath(u.bucket))
	}
	if u.hasUndeletedBucket() {
		// This command has brought back the deleted bucket itself, which cannot be done twice. An ordinary undo in that
		// bucket restores the files.
		withAllFlag := client.UndoOptions{At: u.options.At, LockFiles: true} // LockFiles is the option behind --all
		return "\nTo bring them back: " + u.commandLine(withAllFlag)
	}
	return " --all brings them back."
}

// hasUndeletedBucket reports whether this command has brought back the bucket itself. Only undelete sets DeletedBy.
func (u *undo) hasUndeletedBucket() bool { return u.options.DeletedBy != "" }

// findStaleTargets returns the targets of replication that may have missed deletions which the undo cannot send.
func (u *undo) findStaleTargets(ctx context.Context, warnings undowarning.List) (names []string, err error) {
	if !warnings.Has(undowarning.LostDeletions) {
		return nil, nil
	}
	// The warning does not say which target has missed them, so all targets are named.
	targets, err := u.store.ListTargets(ctx, u.bucket.Ref())
	for _, t := range targets {
		names = append(names, cli.OneLine(t.URL+"/"+t.Bucket))
	}
	return names, err
}
