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

// list returns what the operator still has to deal with after a credential was stolen: the ways in which the thief may
// still sign in, and the thief's changes that are still in effect. After an error, the list is incomplete.
func (r *revocation) list(ctx context.Context) ([]compromise.Finding, error) {
	const withLocks = true
	changes, err := r.search(ctx, r.plan, withLocks)
	if err != nil {
		return changes, err
	}
	signIns, err := r.plan.SignIns(r.credentialWasUsed(changes), r.lockedOut)
	findings := append(signIns, changes...)
	if err != nil {
		return findings, err
	}

	workRemains := len(onlyToRevert(findings)) > 0 || len(r.plan.Steps) > 0
	if workRemains {
		return findings, nil
	}
	// The period that the operator asked about is clean. But the compromise may have begun earlier.
	earlier, err := r.earlierChanges(ctx)
	return append(findings, earlier...), err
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
			locks, err = r.locksIn(ctx, bucket)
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

// locksIn returns a finding for each stolen credential that has changed S3 object locks in a bucket.
//
// Most stolen credentials are suspect up to the present. Root is suspect only until its password was replaced, so root
// needs a second search over that shorter period.
func (r *revocation) locksIn(ctx context.Context, bucket client.Bucket) ([]compromise.Finding, error) {
	var openEnded time.Time
	found, err := r.locksOfSuspectsUntil(ctx, bucket, openEnded)
	if err != nil {
		return found, err
	}

	replacedAt, wasReplaced := r.plan.RootPasswordReplaced()
	if !wasReplaced {
		return found, nil
	}
	byRoot, err := r.locksOfSuspectsUntil(ctx, bucket, replacedAt)
	return append(found, byRoot...), err
}

// locksOfSuspectsUntil returns a finding for each stolen credential that has changed S3 object locks in a bucket
// between r.since and end. A zero end leaves the period open.
//
// Credentials are under suspicion for different periods, and the caller makes one call for each period. So a credential
// is reported only if its own period has the given end.
func (r *revocation) locksOfSuspectsUntil(ctx context.Context, bucket client.Bucket,
	end time.Time) (found []compromise.Finding, _ error) {
	// These options name no credential, so ReleaseLocks changes nothing. It just reports who has changed locks.
	reportOnly := client.ReleaseOptions{Since: r.since, Until: end, DeletedID: deletedID(bucket)}
	report, err := r.c.ReleaseLocks(ctx, client.S3Bucket(bucket.Name), reportOnly)

	for _, author := range report.Counts { // after an error, the report is partial
		isStolen := r.plan.HasUsed(author.User, author.AccessKey)
		if isStolen && r.plan.UsedUntil(author.User, author.AccessKey).Equal(end) {
			found = append(found, compromise.Finding{
				Class:    compromise.ToRevert,
				Text:     "bucket " + bucket.Name + ": changed locks, which are final after a day",
				Commands: []string{r.releaseCommand(author.User, author.AccessKey, end)},
			})
		}
	}
	return found, err
}

// releaseCommand returns the command line that reverts what a stolen credential has done to object locks between
// r.since and end. A zero end leaves the period open.
func (r *revocation) releaseCommand(user, accessKey string, end time.Time) string {
	// A session is recorded with the access key that opened it. If only the session was stolen, that key's other locks
	// are legitimate, so the command must select by user instead.
	const withoutUser = ""
	keyItselfIsStolen := accessKey != "" && r.plan.HasUsed(withoutUser, accessKey)
	selector := "--user " + cli.ShellQuote(user)
	if keyItselfIsStolen {
		selector = cli.ShellQuote(accessKey)
	}

	command := "ozone admin locks release " + selector + " --since " + r.since.Format(time.RFC3339Nano)
	if !end.IsZero() {
		command += " --until " + end.Format(time.RFC3339Nano)
	}
	return command
}

// earlierChanges returns a warning if the stolen credential also made changes before --since. Operators tend to pass
// the time of the first visible damage, but a thief may have set up other ways in long before.
//
// Call it only when nothing after --since is left to disable or revert. It searches the whole history, and concludes
// that whatever it finds is older.
func (r *revocation) earlierChanges(ctx context.Context) ([]compromise.Finding, error) {
	beforeAllHistory := time.Unix(1, 0)
	var neverCarriedOut time.Time // in lieu of the start of a revocation: this plan only serves the search
	whole, err := compromise.NewPlan(ctx, r.c.Client, r.name, beforeAllHistory, neverCarriedOut)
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
