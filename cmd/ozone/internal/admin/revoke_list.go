package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin/compromise"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// collectFindings returns what the operator still has to deal with after a credential was stolen: the ways in which the
// thief may still sign in, and the thief's changes that are still in effect. After an error, the list is incomplete.
func (r *revocation) collectFindings(ctx context.Context) ([]compromise.Finding, error) {
	const includeObjectLocks = true
	changes, err := r.search(ctx, r.plan, includeObjectLocks)
	if err != nil {
		return changes, err
	}

	// The store may not know the credential that the operator has named. That counts as a typo, unless it was used.
	wasUsed := r.credentialWasUsed(changes)
	signIns, err := r.plan.RemainingSignIns(wasUsed, r.lockoutConfirmed)
	findings := append(signIns, changes...)
	if err != nil {
		return findings, err
	}

	hasMoreToRevert := len(onlyToRevert(findings)) > 0 // the other findings are mere warnings
	hasMoreToDisable := len(r.plan.Steps) > 0
	if hasMoreToRevert || hasMoreToDisable {
		return findings, nil
	}

	// The period that the operator asked about is clean. But the compromise may have begun earlier.
	warnings, err := r.warnOfEarlierChanges(ctx)
	return append(findings, warnings...), err
}

// credentialWasUsed reports whether the revocation has found any trace of the credential that the operator has named.
// If not, the operator may have mistyped the name.
func (r *revocation) credentialWasUsed(changes []compromise.Finding) bool {
	hadSomethingToDisable := len(r.printedSteps) > 0
	// The other findings are mere hints, which unrelated clients can cause too.
	hasSomethingToRevert := len(onlyToRevert(changes)) > 0
	return hadSomethingToDisable || hasSomethingToRevert
}

// search returns the changes in IAM and in all buckets that were made with the stolen credentials in plan. withLocks
// includes changes to S3 object locks. It searches as many buckets as it can, and returns its findings together with
// all errors.
func (r *revocation) search(ctx context.Context, plan *compromise.Plan, withLocks bool) ([]compromise.Finding, error) {
	found := plan.InIAM()
	buckets, allErrs := presentAndDeletedBuckets(ctx, r.c) // may return some buckets despite an error
	for _, bucket := range buckets {
		var locks []compromise.Finding
		changes, err := plan.InBucket(ctx, r.c.Client, bucket, deletedID(bucket), r.s.Verbose)
		if err == nil && withLocks {
			locks, err = r.lockFindings(ctx, bucket)
		}
		if err != nil {
			allErrs = errors.Join(allErrs,
				fmt.Errorf("bucket %s was not searched, so repeat the command: %w", bucket.Name, err))
		}

		// The operator reverts the findings in order. The locks on objects come first, because the bucket's object lock
		// setting cannot be turned off while they exist.
		found = append(found, locks...)
		found = append(found, changes...)
	}
	return found, allErrs
}

// lockFindings returns a finding for each stolen credential that has changed S3 object locks in a bucket.
//
// Only changes from the time when the thief had the credential count. The credentials fall into two groups by when that
// time ended, and each group needs its own search.
func (r *revocation) lockFindings(ctx context.Context, bucket client.Bucket) ([]compromise.Finding, error) {
	// The first group is still under suspicion, so all its changes up to now count.
	var notClearedYet time.Time
	found, err := r.locksOfSuspectsClearedAt(ctx, bucket, notClearedYet)
	if err != nil {
		return found, err
	}

	// The second group depended on a stolen root password, and was cleared when that password was replaced.
	replacedAt, wasReplaced := r.plan.RootPasswordReplaced()
	if !wasReplaced {
		return found, nil
	}
	byRoot, err := r.locksOfSuspectsClearedAt(ctx, bucket, replacedAt)
	return append(found, byRoot...), err
}

// locksOfSuspectsClearedAt returns a finding for each stolen credential that changed object locks in bucket between
// r.since and clearedAt. It covers only the credentials that became trustworthy again at clearedAt. The zero time
// selects those that are still under suspicion.
func (r *revocation) locksOfSuspectsClearedAt(ctx context.Context, bucket client.Bucket,
	clearedAt time.Time) (found []compromise.Finding, _ error) {
	// These options name no credential, so ReleaseLocks changes nothing. It just reports who has changed locks.
	reportOnly := client.ReleaseOptions{Since: r.since, Until: clearedAt, DeletedID: deletedID(bucket)}
	report, err := r.c.ReleaseLocks(ctx, client.S3Bucket(bucket.Name), reportOnly)

	for _, author := range report.Counts { // after an error, the report is partial
		if !r.plan.IsSuspect(author.User, author.AccessKey) {
			continue
		}
		if !r.plan.SuspectUntil(author.User, author.AccessKey).Equal(clearedAt) {
			continue // lockFindings searches for this author separately, with the author's own period
		}
		found = append(found, compromise.Finding{
			Class:    compromise.ToRevert,
			Text:     "bucket " + bucket.Name + ": changed locks, which are final after a day",
			Commands: []string{r.releaseCommand(author.User, author.AccessKey, clearedAt)},
		})
	}
	return found, err
}

// releaseCommand returns the command line that reverts what a stolen credential has done to object locks between
// r.since and end. A zero end leaves the period open.
func (r *revocation) releaseCommand(user, accessKey string, end time.Time) string {
	command := "ozone admin locks release"
	name := accessKey
	if !r.plan.IsSuspectKey(accessKey) {
		// The thief had no key, or only a session. A session's changes are recorded under the session's user, but with
		// the key that began the session. Selecting by that key would also revert the changes of the key's innocent
		// owner.
		command += " --user"
		name = user
	}

	period := " --since " + r.since.Format(time.RFC3339Nano)
	if !end.IsZero() {
		period += " --until " + end.Format(time.RFC3339Nano)
	}
	if strings.HasPrefix(name, "-") { // other names need no "--", after which the operator could not add --yes
		return command + period + " -- " + cli.ShellQuote(name)
	}
	return command + " " + cli.ShellQuote(name) + period
}

// warnOfEarlierChanges returns a warning if the stolen credential also made changes before --since. Operators tend to
// pass the time of the first visible damage, but the thief may have installed a back door much earlier.
//
// Call it only when nothing after --since is left to disable or revert, so that every change it finds must be older.
func (r *revocation) warnOfEarlierChanges(ctx context.Context) ([]compromise.Finding, error) {
	count, err := r.countChangesInWholeHistory(ctx) // after an error, a partial count still deserves the warning
	if count == 0 {
		return nil, err
	}
	text := fmt.Sprintf("changes from before --since are in effect too (%d); "+
		"--dry-run with an earlier time lists them", count)
	return []compromise.Finding{{Class: compromise.ToCheck, Text: text}}, err
}

// countChangesInWholeHistory returns how much there would be to disable or revert, apart from object locks, if the
// credential had been stolen from the very beginning. After an error, the count is partial.
func (r *revocation) countChangesInWholeHistory(ctx context.Context) (int, error) {
	stolenAt := time.Unix(1, 0)   // before all history
	var revocationStart time.Time // none, because we only inspect this plan
	plan, err := compromise.NewPlan(ctx, r.c.Client, r.name, stolenAt, revocationStart)
	if err != nil {
		return 0, err
	}

	const includeObjectLocks = false
	found, err := r.search(ctx, plan, includeObjectLocks)
	return len(plan.Steps) + len(onlyToRevert(found)), err
}

// onlyToRevert returns the findings that the operator must act on, without those that are only to be checked.
func onlyToRevert(found []compromise.Finding) []compromise.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f compromise.Finding) bool {
		return f.Class == compromise.ToCheck
	})
}

// printFindings sorts findings by class, and prints each class under its heading. Within a class it keeps the order,
// because the commands must run in that order.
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
