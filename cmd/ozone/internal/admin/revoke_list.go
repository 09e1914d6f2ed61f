package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin/compromise"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// list returns what remains of the compromise. After an error, the list is incomplete.
func (r *revocation) list(ctx context.Context) ([]compromise.Finding, error) {
	const withLocks = true
	found, err := r.search(ctx, r.plan, withLocks)
	if err != nil {
		return found, err
	}
	// hasChanges is the proof that the name was used, and so is not misspelt: something must be reverted, or a plan has
	// had steps (r.shown). Findings to check prove nothing, because the writes of any session can cause one.
	hasChanges := len(onlyToRevert(found)) > 0 || len(r.shown) > 0
	signIns, err := r.plan.SignIns(hasChanges, r.lockedOut) // the ways in which the thief may still sign in
	found = append(signIns, found...)
	isUnfinished := len(onlyToRevert(found)) > 0 || len(r.plan.Steps) > 0
	if err != nil || isUnfinished {
		return found, err
	}
	// Nothing is left to do since --since, so whatever a search of the whole history finds must be older.
	earlier, err := r.earlierChanges(ctx)
	return append(found, earlier...), err
}

// search returns the thief's changes in IAM and in all buckets. A failure in one bucket does not end the search.
func (r *revocation) search(ctx context.Context, plan *compromise.Plan, withLocks bool) ([]compromise.Finding, error) {
	found := plan.InIAM()
	// A failed listing may still return the present buckets. They are searched, and err collects all failures.
	buckets, err := presentAndDeletedBuckets(ctx, r.c)
	for _, b := range buckets {
		var locks []compromise.Finding
		changes, bucketErr := plan.InBucket(ctx, r.c.Client, b, deletedID(b), r.s.Verbose)
		if bucketErr == nil && withLocks {
			locks, bucketErr = r.locksIn(ctx, b)
		}
		if bucketErr != nil {
			err = errors.Join(err,
				fmt.Errorf("bucket %s was not searched, so repeat the command: %w", b.Name, bucketErr))
		}
		found = append(found, locks...) // first, because object lock cannot be turned off before the release
		found = append(found, changes...)
	}
	return found, err
}

// locksIn returns the changes of locks that the thief has made with any of the credentials.
func (r *revocation) locksIn(ctx context.Context, b client.Bucket) ([]compromise.Finding, error) {
	// The zero time selects the credentials that do not depend on a root password which has been changed since.
	found, err := r.locksUntil(ctx, b, time.Time{})
	ended, ok := r.plan.RootLockedOut()
	if err != nil || !ok {
		return found, err
	}
	// Root's locks need a search of their own, because those after the change of its password are legitimate.
	ofRoot, err := r.locksUntil(ctx, b, ended)
	return append(found, ofRoot...), err
}

// locksUntil returns a finding for each credential with which the thief has changed object locks in a bucket.
// One call covers only the credentials that the thief lost at the time end, through a new root password.
// A zero end selects all other credentials.
func (r *revocation) locksUntil(ctx context.Context, b client.Bucket,
	end time.Time) (found []compromise.Finding, _ error) {
	period := " --since " + r.since.Format(time.RFC3339Nano)
	if !end.IsZero() {
		period += " --until " + end.Format(time.RFC3339Nano)
	}
	o := client.ReleaseOptions{Since: r.since, Until: end, DeletedID: deletedID(b)}
	// Without a user or an access key in o, ReleaseLocks releases nothing, and only counts for each credential.
	locks, err := r.c.ReleaseLocks(ctx, client.S3Bucket(b.Name), o)
	for _, n := range locks.Counts { // after an error, these are the counts so far
		if !r.plan.HasUsed(n.User, n.AccessKey) || !r.plan.UsedUntil(n.User, n.AccessKey).Equal(end) {
			continue
		}
		who := cli.ShellQuote(n.AccessKey)
		// The command names the user if the access key alone is no suspect: an honest key may have begun the session
		// that was stolen.
		if n.AccessKey == "" || !r.plan.HasUsed("", n.AccessKey) {
			who = "--user " + cli.ShellQuote(n.User)
		}
		found = append(found, compromise.Finding{
			Class: compromise.ToRevert, Text: "bucket " + b.Name + ": changed locks, which are final after a day",
			Commands: []string{"ozone admin locks release " + who + period},
		})
	}
	return found, err
}

// earlierChanges says whether an earlier --since would find more. Thieves prepare their access before they do the
// damage by which an operator chooses the time.
func (r *revocation) earlierChanges(ctx context.Context) ([]compromise.Finding, error) {
	beforeAllHistory := time.Unix(1, 0)
	whole, err := compromise.NewPlan(ctx, r.c.Client, r.name, beforeAllHistory, time.Time{})
	if err != nil {
		return nil, err
	}
	const withLocks = false
	// The search goes on after a failure in one bucket, so its findings count even with an error.
	found, err := r.search(ctx, whole, withLocks)
	count := len(whole.Steps) + len(onlyToRevert(found))
	if count == 0 {
		return nil, err
	}
	text := fmt.Sprintf("changes from before --since are in effect too (%d); "+
		"--dry-run with an earlier time lists them", count)
	return []compromise.Finding{{Class: compromise.ToCheck, Text: text}}, err
}

func onlyToRevert(found []compromise.Finding) []compromise.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f compromise.Finding) bool {
		return f.Class == compromise.ToCheck
	})
}

func printFindings(out io.Writer, found []compromise.Finding) {
	headings := [...]string{
		compromise.ToRevert: "Changes to revert, unless they are legitimate (an earlier value may allow more):",
		compromise.ToCheck:  "Changes to check yourself:",
	}
	slices.SortStableFunc(found, func(a, b compromise.Finding) int { return cmp.Compare(a.Class, b.Class) })
	for i, f := range found {
		if i == 0 || found[i-1].Class != f.Class {
			fmt.Fprintf(out, "\n%s\n", headings[f.Class])
		}
		fmt.Fprintln(out, " ", cli.OneLine(f.Text))
		for _, command := range f.Commands {
			fmt.Fprintln(out, "     ", command)
		}
	}
	if slices.ContainsFunc(found, func(f compromise.Finding) bool { return len(f.Commands) > 0 }) {
		fmt.Fprintln(out, "\nFor aws, set AWS_ENDPOINT_URL to this store, and use the key of root.")
	}
}
