package sh

import (
	"bufio"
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

// incidents returns what has happened to the selected keys of the bucket, and of earlier buckets with its name. The
// latest incident comes first. If a listing fails, it returns the other incidents together with the first error.
func (u *undo) incidents(ctx context.Context, ref client.BucketRef, o client.UndoOptions) ([]incident, error) {
	deleted, err := u.store.ListDeletedBuckets(ctx, ref, "")
	var all []incident
	addChangeSets := func(deletedBucket *client.Bucket, suffix string) {
		query := o
		if deletedBucket != nil {
			query.DeletedID = deletedBucket.ID
		}
		changeSets, listErr := u.store.ListChangeSets(ctx, ref, query)
		err = cmp.Or(err, listErr)
		for _, set := range changeSets {
			set.Description += suffix
			all = append(all, incident{ChangeSet: set, deleted: deletedBucket})
		}
	}
	if u.bucketExists() {
		addChangeSets(nil, "")
	}
	for i, b := range deleted {
		h := b.History
		// The deletion of the bucket is an incident itself. Its undo goes back to h.Full, before the bucket was
		// emptied.
		text := fmt.Sprintf("%s deleted the bucket (%s)", ompb.UserName(h.DeletedBy), humanize.IBytes(h.Bytes))
		all = append(all, incident{client.ChangeSet{Description: text, Began: h.Deleted, At: h.Full}, &b})
		// Only the last and the first deleted bucket are searched, because an attacker can create and delete many.
		if i == 0 || i == len(deleted)-1 {
			addChangeSets(&b, ", in the deleted bucket")
		}
	}
	slices.SortStableFunc(all, func(a, b incident) int { return b.Began.Compare(a.Began) })
	return all, err
}

// choose lists the incidents of a scope, and undoes the one that the user chooses. missing is the error that says that
// the bucket does not exist now, or nil.
func (u *undo) choose(ctx context.Context, missing error) error {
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
	if err := u.printUnlisted(ctx); err != nil {
		return err
	}
	n, err := u.askForLine(len(all))
	if err != nil {
		return err
	}
	chosen := all[n-1]
	if chosen.deleted != nil {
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
	lines := bufio.NewReader(u.s.In)
	u.s.In = lines // the buffer may already hold the answer to the next question
	answer, _ := lines.ReadString('\n')
	fmt.Fprintln(u.s.Out)
	n, err := strconv.Atoi(strings.TrimSpace(answer))
	isListed := 1 <= n && n <= count
	if err != nil || !isListed {
		return 0, ozerr.New(ozerr.Canceled, "nothing was changed: answer with a number from the list, or use --at")
	}
	return n, nil
}

// explainEmptyList says why there is nothing to choose in the scope with this name.
func (u *undo) explainEmptyList(ctx context.Context, name string) error {
	if u.options.SingleKey {
		return ozerr.New(ozerr.KeyNotFound, "the history has no earlier content of %s%s", name, u.ofUser())
	}
	if err := u.checkUser(ctx); err != nil {
		return err
	}
	if u.bucket.History == nil || u.bucket.History.Window == 0 {
		return u.s.Printf("Bucket %s has no undo window. With --at, you can go back to a snapshot.\n", u.scope.Bucket)
	}
	fmt.Fprintf(u.s.Out, "The history of %s has no deleted or overwritten objects%s.\n"+
		"To undo appends and new keys, use --at with --exact.\n", name, u.ofUser())
	return u.printUnlisted(ctx)
}

func (u *undo) ofUser() string {
	if u.options.By == "" {
		return ""
	}
	return " from changes by " + cli.OneLine(u.options.By)
}

// printList prints a numbered line for each incident. A burst within a longer series names the line of that series.
func (u *undo) printList(all []incident) {
	for i, in := range all {
		if whole := indexOfSeries(all, in); whole >= 0 {
			in.Description += fmt.Sprintf(", as part of line %d", whole+1)
		}
		fmt.Fprintf(u.s.Out, "%2d  %-18s  %s\n", i+1, dayAndTime(in.Began, time.Now()), cli.OneLine(in.Description))
	}
	// om lists a limited number of change sets. The user must know, because an attacker can cause many to hide one.
	if len(all) >= ompb.LatestChangeSets+ompb.LargestChangeSets {
		fmt.Fprintln(u.s.Out, "These are only the latest and the largest changes; --at with --dry-run lists all.")
	}
}

// indexOfSeries returns the index of the series of changes to which a burst belongs. It returns -1 if in is no burst,
// or if its series is not listed.
func indexOfSeries(all []incident, in incident) int {
	if !in.IsPart {
		return -1
	}
	return slices.IndexFunc(all, func(other incident) bool {
		isSeriesOfSameUser := !other.IsPart && other.By == in.By
		coversPeriod := other.At.Index <= in.At.Index && in.Until.Index <= other.Until.Index
		return isSeriesOfSameUser && coversPeriod
	})
}

// printUnlisted names what the list cannot show: gaps in the history, and changes of settings.
func (u *undo) printUnlisted(ctx context.Context) error {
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

// undoInDeletedBucket brings back a deleted bucket, or adds its objects to the bucket that has its name now.
func (u *undo) undoInDeletedBucket(ctx context.Context, in incident) error {
	if u.options.Exact || u.withSettings {
		return cli.Usagef("that line is about a deleted bucket: undo it without --exact and --settings first")
	}
	u.options.At = in.At
	if u.bucketExists() {
		fmt.Fprintln(u.s.Out, "The bucket exists again. It can get the missing objects, but keeps its settings.")
		u.options.DeletedID = in.deleted.ID
		u.warnOfOlderVersions(*in.deleted)
		return u.confirmAndRestore(ctx)
	}
	fmt.Fprintln(u.s.Out, "This brings back the bucket with its settings, and the objects that it had before that.")
	if u.dryRun {
		return nil
	}
	if err := u.confirm(); err != nil {
		return err
	}
	u.options.By = "" // the objects come back, whoever has deleted them
	const sameName = ""
	return u.undelete(ctx, *in.deleted, sameName)
}

// mentionEarlierChanges names the last series of changes that the selected user has made before the period.
func (u *undo) mentionEarlierChanges(ctx context.Context) error {
	if u.options.By == "" || u.options.DeletedID != 0 {
		return nil
	}
	before := u.options
	before.Until = u.options.At
	earlier, err := u.store.ListChangeSets(ctx, u.bucket.Ref(), before)
	if err != nil {
		return err
	}
	// The latest change set comes first. One with IsPart is only a burst within a series.
	if i := slices.IndexFunc(earlier, func(a client.ChangeSet) bool { return !a.IsPart }); i >= 0 {
		longer := u.options
		longer.At = earlier[i].At
		fmt.Fprintf(u.s.Out, "Earlier changes are not included: from %s, %s.\nTo include them: %s\n",
			dayAndTime(earlier[i].Began, time.Now()), cli.OneLine(earlier[i].Description), u.commandLine(longer))
	}
	return nil
}

// suggestOtherChanges says what else could be undone, after an undo that has found nothing.
func (u *undo) suggestOtherChanges(ctx context.Context) error {
	const shown = 3
	ref := u.bucket.Ref()
	if u.bucket.S3 { // the name in S3 also finds deleted buckets of other volumes
		ref = client.S3Bucket(u.bucket.Name)
	}
	all, err := u.incidents(ctx, ref, client.UndoOptions{})
	if err != nil || len(all) == 0 {
		return err
	}
	fmt.Fprintf(u.s.Out, "These are the latest changes; \"ozone undo %s\" lets you choose one:\n", bucketPath(u.bucket))
	for _, in := range all[:min(shown, len(all))] {
		if in.deleted != nil {
			in.Description += `; see also "ozone sh bucket undelete"`
		}
		fmt.Fprintf(u.s.Out, "  %-18s  %s\n", dayAndTime(in.Began, time.Now()), cli.OneLine(in.Description))
	}
	return nil
}
