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

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// incident is something that can be undone: an accident in a bucket, changes of its settings, or its deletion.
type incident struct {
	client.Accident
	deleted    *client.Bucket
	ofSettings bool
}

// incidents returns what has happened to the bucket and to earlier ones with its name, the latest first. The
// changes of settings follow.
func (u *undo) incidents(ctx context.Context, ref client.BucketRef) ([]incident, error) {
	deleted, err := u.store.ListDeletedBuckets(ctx, ref, "")
	var all []incident
	add := func(of *client.Bucket, o client.UndoOptions, suffix string) {
		accidents, failed := u.store.ListAccidents(ctx, ref, o)
		err = cmp.Or(err, failed)
		for _, a := range accidents {
			if a.Description += suffix; u.options.By == "" || u.options.By == a.Undo.By {
				all = append(all, incident{Accident: a, deleted: of})
			}
		}
	}
	if u.bucket.ID != 0 {
		add(nil, client.UndoOptions{Prefix: u.options.Prefix}, "")
	}
	for i, b := range deleted {
		text := fmt.Sprintf("%s deleted the bucket (%s)", b.History.DeletedBy, humanize.IBytes(b.History.Bytes))
		undo := client.UndoOptions{At: b.History.Full}
		deletion := client.Accident{Description: text, Began: b.History.Deleted, Undo: undo}
		all = append(all, incident{Accident: deletion, deleted: &b})
		if i == 0 || i == len(deleted)-1 { // an attacker can create and delete many more
			add(&b, client.UndoOptions{Prefix: u.options.Prefix, DeletedID: b.ID}, ", in the deleted bucket")
		}
	}
	slices.SortStableFunc(all, func(a, b incident) int { return b.Began.Compare(a.Began) })
	if err != nil || u.bucket.ID == 0 {
		return all, err
	}
	settings, err := u.settingIncidents(ctx)
	return append(all, settings...), err
}

// choose lists the incidents of a bucket, and undoes the one that the user chooses. missing is the error that says that
// the bucket does not exist now, or nil.
func (u *undo) choose(ctx context.Context, a cli.URI, missing error) error {
	all, err := u.incidents(ctx, a.BucketRef())
	switch {
	case err != nil:
		return err
	case len(all) == 0 && missing != nil:
		return missing
	case len(all) == 0 && (u.bucket.History == nil || u.bucket.History.Window == 0):
		return u.s.Printf("Bucket %s has no undo window. With --at, you can go back to a snapshot.\n", a.Bucket)
	case len(all) == 0:
		return u.s.Printf("The history of %s has no deleted or overwritten objects%s.\n"+
			"To undo appends and new keys, use --at with --exact.\n", a.Bucket, u.selection())
	}
	now := time.Now()
	fmt.Fprintf(u.s.Out, "Deleted and overwritten in %s (it is now %s):\n", a.Bucket, now.Format("15:04 MST"))
	for i, in := range all {
		fmt.Fprintf(u.s.Out, "%2d  %-18s  %s\n", i+1, dayAndTime(in.Began, now), cli.OneLine(in.Description))
	}
	if len(all) >= ompb.LatestAccidents+ompb.LargestAccidents { // an attacker can cause many, to hide one
		fmt.Fprintln(u.s.Out, "These are only the latest and the largest changes; --at with --dry-run lists all.")
	}
	fmt.Fprint(u.s.Out, "Undo which? ")
	lines := bufio.NewReader(u.s.In)
	u.s.In = lines // it may have read the next answer too
	answer, _ := lines.ReadString('\n')
	n, err := strconv.Atoi(strings.TrimSpace(answer))
	if err != nil || n < 1 || n > len(all) {
		fmt.Fprintln(u.s.Out)
		return ozerr.New(ozerr.Canceled, "nothing was changed: answer with a number from the list, or use --at")
	}
	return u.undoIncident(ctx, all[n-1])
}

func (u *undo) selection() string {
	if u.options.Prefix != "" || u.options.By != "" {
		return " that match"
	}
	return ""
}

func (u *undo) undoIncident(ctx context.Context, in incident) error {
	if in.deleted != nil && u.options.Exact {
		fmt.Fprintln(u.s.Out, "The undo of a deleted bucket deletes nothing, so --exact has no effect here.")
		u.options.Exact = false
	}
	switch {
	case in.deleted == nil:
		in.Undo.Exact, in.Undo.LockFiles = u.options.Exact, u.options.LockFiles
		if in.Undo.Exact { // a ransom note is written after the last overwrite, and maybe in another folder
			in.Undo.Until, in.Undo.Prefix = client.Moment{}, u.options.Prefix
			u.explainExact(in.Undo)
		}
		u.options, u.keepObjects = in.Undo, in.ofSettings && !in.Undo.Exact
		return u.confirmAndRestore(ctx)
	case u.bucket.ID != 0:
		fmt.Fprintln(u.s.Out, "The bucket exists again. It can get the missing objects, but keeps its settings.")
		u.options.At, u.options.DeletedID = in.Undo.At, in.deleted.ID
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
	u.options = client.UndoOptions{At: in.Undo.At, Prefix: u.options.Prefix, LockFiles: u.options.LockFiles}
	return u.undelete(ctx, *in.deleted, "")
}

// explainExact says that an exact undo goes beyond the line that was chosen.
func (u *undo) explainExact(o client.UndoOptions) {
	where := "the whole bucket"
	if o.Prefix != "" {
		where = "all of " + o.Prefix
	}
	fmt.Fprintf(u.s.Out, "With --exact, this undoes more than that line: all that %s has deleted, overwritten,\n"+
		"created or appended in %s, from then until now.\n", cmp.Or(o.By, "anyone"), where)
}

// hint says what else could be undone, after an undo that has found nothing.
func (u *undo) hint(ctx context.Context) error {
	const shown = 3
	ref, selected := u.bucket.Ref(), u.options
	if u.bucket.S3 {
		ref = client.S3Bucket(u.bucket.Name)
	}
	u.options = client.UndoOptions{}
	all, err := u.incidents(ctx, ref)
	if u.options = selected; err != nil || len(all) == 0 {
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
