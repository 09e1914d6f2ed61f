package sh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// incident is a line of the list: a change set in a bucket, or the deletion of a bucket.
type incident struct {
	client.ChangeSet
	deleted *client.Bucket // nil: the line is about the present bucket
}

// incidents returns the events that the user can choose to undo, latest first: changes to the keys that query selects,
// and deletions of earlier buckets with the same name. If a listing fails, the incidents from the other listings are
// returned along with the first error.
func (u *undo) incidents(ctx context.Context, ref client.BucketRef, query client.UndoOptions) ([]incident, error) {
	deletedBuckets, firstErr := u.store.ListDeletedBuckets(ctx, ref, "")

	var all []incident
	if u.bucketExists() {
		changeSets, err := u.store.ListChangeSets(ctx, ref, query)
		firstErr = cmp.Or(firstErr, err)
		for _, set := range changeSets {
			all = append(all, incident{ChangeSet: set})
		}
	}

	for i, bucket := range deletedBuckets {
		all = append(all, bucketDeletion(&bucket))
		// An attacker can create and delete any number of buckets, so only the newest and the oldest are searched.
		if i == 0 || i == len(deletedBuckets)-1 {
			changes, err := u.incidentsInDeletedBucket(ctx, ref, query, &bucket)
			firstErr = cmp.Or(firstErr, err)
			all = append(all, changes...)
		}
	}

	slices.SortStableFunc(all, func(a, b incident) int { return b.Began.Compare(a.Began) })
	return all, firstErr
}

// bucketDeletion describes the deletion of a bucket as an incident that can be undone.
func bucketDeletion(bucket *client.Bucket) incident {
	history := bucket.History
	user := ompb.UserName(history.DeletedBy)
	deletion := client.ChangeSet{
		Description: fmt.Sprintf("%s deleted the bucket (%s)", user, humanize.IBytes(history.Bytes)),
		Began:       history.Deleted,
		At:          history.BeforeEmptying, // the point in time to go back to: just before the bucket was emptied
	}
	return incident{ChangeSet: deletion, deleted: bucket}
}

// incidentsInDeletedBucket lists the changes that match query in the history of a deleted bucket.
func (u *undo) incidentsInDeletedBucket(ctx context.Context, ref client.BucketRef, query client.UndoOptions,
	bucket *client.Bucket) ([]incident, error) {
	query.DeletedID = bucket.ID
	changeSets, err := u.store.ListChangeSets(ctx, ref, query)
	if err != nil {
		return nil, err
	}

	var all []incident
	for _, set := range changeSets {
		set.Description += ", in the deleted bucket"
		all = append(all, incident{ChangeSet: set, deleted: bucket})
	}
	return all, nil
}

// chooseAndUndo lists the incidents of a scope, and undoes the one that the user chooses. missing is the error that
// says that the bucket does not exist now, or nil.
func (u *undo) chooseAndUndo(ctx context.Context, missing error) error {
	all, err := u.incidents(ctx, u.scope.BucketRef(), u.options)
	name := cli.OneLine(strings.TrimSuffix(u.scope.Bucket+"/"+u.options.Prefix, "/"))
	switch {
	case err != nil:
		return err
	case len(all) == 0 && missing != nil:
		return missing
	case len(all) == 0:
		return u.explainEmptyList(ctx, name)
	}
	fmt.Fprintf(u.s.Out, "Deleted and overwritten in %s (it is now %s):\n", name, time.Now().Format("15:04 MST"))
	u.printList(all)
	if err := u.printGapsAndSettingChanges(ctx); err != nil {
		return err
	}
	n, err := u.askForLine(len(all))
	if err != nil {
		return err
	}
	chosen := all[n-1]
	if isInDeletedBucket := chosen.deleted != nil; isInDeletedBucket {
		return u.undoInDeletedBucket(ctx, chosen)
	}
	u.options.At = chosen.At
	u.options.Until = chosen.Until
	u.options.By = chosen.By
	u.isFromList = true
	fmt.Fprintf(u.s.Out, "Line %d stands for: %s\n", n, u.commandLine(u.options))
	return u.confirmAndRestore(ctx)
}

// askForLine asks which line of the list to undo, and returns its number, from 1 to count.
func (u *undo) askForLine(count int) (int, error) {
	fmt.Fprint(u.s.Out, "Undo which? ")
	answer := u.s.ReadAnswer()
	fmt.Fprintln(u.s.Out)
	n, err := strconv.Atoi(answer)
	isListed := 1 <= n && n <= count
	if err != nil || !isListed {
		return 0, ozerr.New(ozerr.Canceled, "nothing was changed: answer with a number from the list, or use --at")
	}
	return n, nil
}

// explainEmptyList tells the user why the history offers nothing to undo for the named bucket, folder or object.
func (u *undo) explainEmptyList(ctx context.Context, name string) error {
	if u.options.SingleKey {
		return ozerr.New(ozerr.KeyNotFound, "the history has no earlier content of %s%s", name, u.ofUser())
	}
	if err := u.checkUserExists(ctx); err != nil { // the cause may be a typo in --by
		return err
	}
	if u.bucket.History == nil || u.bucket.History.Window == 0 {
		return u.s.Printf("Bucket %s has no undo window. With --at, you can go back to a snapshot.\n", u.scope.Bucket)
	}

	fmt.Fprintf(u.s.Out, "The history of %s has no deleted or overwritten objects%s.\n"+
		"To undo appends and new keys, use --at with --exact.\n", name, u.ofUser())
	// The user may be looking for a change that the history has lost, or for a change to the bucket's settings.
	return u.printGapsAndSettingChanges(ctx)
}

func (u *undo) ofUser() string {
	if u.options.By == "" {
		return ""
	}
	return " from changes by " + cli.OneLine(u.options.By)
}

// printList prints the numbered list of incidents from which the user chooses what to undo.
func (u *undo) printList(incidents []incident) {
	for i, entry := range incidents {
		description := entry.Description
		// An incident can be part of a longer one, which has its own line in the list.
		if enclosing := indexOfEnclosing(incidents, entry); enclosing >= 0 {
			description += fmt.Sprintf(", as part of line %d", enclosing+1)
		}
		fmt.Fprintf(u.s.Out, "%2d  %-18s  %s\n", i+1, dayAndTime(entry.Began, time.Now()), cli.OneLine(description))
	}

	// om limits the length of the list. Tell the user, because an attacker could hide one incident behind many others.
	const limit = ompb.LatestChangeSets + ompb.LargestChangeSets
	if len(incidents) >= limit {
		fmt.Fprintln(u.s.Out, "These are only the latest and the largest changes; --at with --dry-run lists all.")
	}
}

// indexOfEnclosing returns the index of the longer incident that entry is a part of. It returns -1 if entry stands
// alone, or if the longer incident is not in the list.
func indexOfEnclosing(incidents []incident, entry incident) int {
	if !entry.IsPart {
		return -1
	}
	for i, other := range incidents {
		if other.IsPart || other.By != entry.By { // only a whole incident of the same user can enclose entry
			continue
		}
		coversPeriod := other.At.Index <= entry.At.Index && entry.Until.Index <= other.Until.Index
		if coversPeriod {
			return i
		}
	}
	return -1
}

// printGapsAndSettingChanges names what the list cannot show: gaps in the history, and changes of settings.
func (u *undo) printGapsAndSettingChanges(ctx context.Context) error {
	h := u.bucket.History
	if h == nil {
		return nil
	}
	// A complete history goes back to the creation of the bucket, or over the whole undo window. One second is
	// tolerated, because points in time are whole seconds.
	beginsAfterCreation := h.Oldest.After(u.bucket.Created.Add(time.Second))
	isShorterThanWindow := time.Since(h.Oldest) < h.Window
	if beginsAfterCreation && isShorterThanWindow {
		fmt.Fprintf(u.s.Out, "The history is incomplete before %s, so earlier changes may be missing.\n",
			dayAndTime(h.Oldest, time.Now()))
	}
	if u.options.Prefix != "" { // settings belong to the whole bucket
		return nil
	}
	_, err := u.printSettingChanges(ctx)
	return err
}

// undoInDeletedBucket undoes an incident that concerns a deleted bucket. The user has just chosen the incident from a
// numbered list, so the messages refer to it as "that line" and "that".
func (u *undo) undoInDeletedBucket(ctx context.Context, chosen incident) error {
	// Both ways below only add missing objects. Deleting newer objects (--exact) or reverting settings takes a second
	// undo, in the live bucket.
	if u.options.Exact || u.withSettings {
		return cli.Usagef("that line is about a deleted bucket: undo it without --exact and --settings first")
	}
	u.options.At = chosen.At

	// If a new bucket has taken the name, restore the objects into that bucket. --by still narrows the selection.
	if u.bucketExists() {
		fmt.Fprintln(u.s.Out, "The bucket exists again. It can get the missing objects, but keeps its settings.")
		u.options.DeletedID = chosen.deleted.ID
		u.warnOfOlderVersions(*chosen.deleted)
		return u.confirmAndRestore(ctx)
	}

	// The name is free, so undelete the bucket itself.
	fmt.Fprintln(u.s.Out, "This brings back the bucket with its settings, and the objects that it had before that.")
	if u.dryRun {
		return nil
	}
	if err := u.confirm(); err != nil {
		return err
	}
	u.options.By = "" // the bucket returns empty, and needs its objects no matter who has deleted them
	const sameName = ""
	return u.undelete(ctx, *chosen.deleted, sameName)
}

// mentionEarlierChanges points out that the user named in --by also made changes before --at, if there are any. It
// describes the latest set of such changes, and prints a command that would undo them too.
func (u *undo) mentionEarlierChanges(ctx context.Context) error {
	if u.options.By == "" {
		return nil
	}
	if u.mergesDeletedBucket() { // there is no command to print, because undo has no flag to select a deleted bucket
		return nil
	}

	// Search the history that ends where the undo's period begins. ListChangeSets ignores At. It returns the latest and
	// the largest change sets up to Until, latest first.
	query := u.options
	query.Until = u.options.At
	earlier, err := u.store.ListChangeSets(ctx, u.bucket.Ref(), query)
	if err != nil {
		return err
	}
	// Skip the change sets that are only a part of a longer one.
	i := slices.IndexFunc(earlier, func(set client.ChangeSet) bool { return !set.IsPart })
	if i < 0 {
		return nil
	}
	latest := earlier[i]

	extended := u.options
	extended.At = latest.At
	fmt.Fprintf(u.s.Out, "Earlier changes are not included: from %s, %s.\nTo include them: %s\n",
		dayAndTime(latest.Began, time.Now()), cli.OneLine(latest.Description), u.commandLine(extended))
	return nil
}

// suggestLatestIncidents helps a user whose undo has found nothing, by printing the bucket's latest incidents. An
// incident is something that can be undone: a series of changes, or the deletion of a bucket with the same name.
func (u *undo) suggestLatestIncidents(ctx context.Context) error {
	ref := u.bucket.Ref()
	if u.bucket.S3 {
		// An earlier bucket with this S3 name may have been in another volume, so search by the name alone.
		ref = client.S3Bucket(u.bucket.Name)
	}
	incidents, err := u.incidents(ctx, ref, client.UndoOptions{})
	if err != nil || len(incidents) == 0 {
		return err
	}

	const maxShown = 3
	fmt.Fprintf(u.s.Out, "These are the latest changes; \"ozone undo %s\" lets you choose one:\n", bucketPath(u.bucket))
	for _, entry := range incidents[:min(maxShown, len(incidents))] {
		if entry.deleted != nil { // the incident concerns a deleted bucket
			entry.Description += `; see also "ozone sh bucket undelete"`
		}
		fmt.Fprintf(u.s.Out, "  %-18s  %s\n", dayAndTime(entry.Began, time.Now()), cli.OneLine(entry.Description))
	}
	return nil
}
