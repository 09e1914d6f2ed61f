package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin/compromise"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// maxPasses is how often a revocation looks again while a thief is still making changes.
const maxPasses = 50

// newRevokeCommand returns "ozone admin revoke", which locks out the thief of a credential.
//
// It does not revert the thief's changes, but prints shell commands that do, and exits with an error if it has printed
// any. The operator runs those commands and then "revoke" again, until nothing is left.
func newRevokeCommand(s *cli.Session) *cobra.Command {
	var yes, dryRun, lockedOut bool
	var since string
	cmd := &cobra.Command{
		Use:   "revoke <user-or-access-key>",
		Short: "Disable a stolen key, and list what it has changed",
		Long: `Disable a user or an access key, its sessions, and the users, keys and roles that it has created or
whose secrets it knows. Then list their changes that are still in effect, each with the command that
puts the earlier value back. Nothing is reverted or deleted. The command fails while it prints such commands.

  ozone admin revoke app --since 10:05 --dry-run
  ozone admin revoke app --since "3h ago"`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			began, err := parseSince(since)
			if err != nil {
				return err
			} else if args[0] == "" {
				return cli.Usagef("the name must not be empty")
			}
			r := &revocation{s: s, c: c, name: args[0], since: began, lockoutConfirmed: lockedOut}
			return r.run(ctx, dryRun, yes)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "a `time` before the compromise (required)")
	f.BoolVar(&dryRun, "dry-run", false, "only list, and disable nothing")
	f.BoolVar(&lockedOut, "locked-out", false, "confirm that the thief is locked out of this web identity or role")
	f.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// parseSince returns the value of --since, or a usage error unless that is a time in the past.
func parseSince(text string) (time.Time, error) {
	since, err := typedtime.Parse(text, time.Now())
	if err != nil && !errors.Is(err, typedtime.ErrNoTime) {
		return since, cli.Usagef("--since: %v", err)
	}
	isValid := err == nil && since.Unix() > 0
	if !isValid || since.After(time.Now()) {
		return since, cli.Usagef(`--since needs a time before the compromise, ` +
			`such as 10:05, "yesterday 22:00" or "3h ago"`)
	}
	return since, nil
}

// revocation disables first, so that the thief can change nothing while the buckets are searched.
type revocation struct {
	s     *cli.Session
	c     cli.Cluster
	name  string
	since time.Time
	// lockoutConfirmed is the operator's word for a name that the store can neither disable nor check.
	lockoutConfirmed bool

	plan         *compromise.Plan // the latest one
	printedSteps []string         // its steps, and those of earlier plans

	refused []string // what om has refused to disable
}

// run disables the stolen credential and all others that its thief has gained. It then prints the thief's changes,
// which the operator must revert by hand. Unless this is a dry run, it fails if any such change remains.
func (r *revocation) run(ctx context.Context, dryRun, confirmed bool) error {
	if err := r.makePlan(ctx, time.Now()); err != nil { // also prints the planned steps
		return err
	}

	var disableErr error
	if !dryRun {
		needsConsent := len(r.plan.Steps) > 0 && !confirmed
		if needsConsent && !cli.AskYes(r.s) {
			return ozerr.New(ozerr.Canceled, "nothing was changed: answer 'yes', or use -y")
		}
		disableErr = r.disable(ctx)
	}

	// Even a partial result helps the operator, so print what we know before reporting any failure.
	r.printDisabledCredentials()
	findings, searchErr := r.collectFindings(ctx)
	printFindings(r.s.Out, findings)

	if err := errors.Join(disableErr, r.checkNoStepRefused(), searchErr, r.checkHistoryIsComplete()); err != nil {
		return err
	}
	if dryRun {
		return r.s.Printf("Nothing was changed.\n")
	}
	return r.reportVerdict(findings)
}

// printDisabledCredentials tells the operator which stolen credentials no longer work.
func (r *revocation) printDisabledCredentials() {
	if len(r.plan.AlreadyDisabled) > 0 {
		fmt.Fprintf(r.s.Out, "Disabled: %s.\n", cli.OneLine(strings.Join(r.plan.AlreadyDisabled, ", ")))
	}
	// Root cannot be disabled, so the operator changes a stolen root password instead. That helps only if the change
	// came after the compromise. Print the date of the change ("the root password of DATE"), so that the operator can
	// check.
	if replacedAt, ok := r.plan.RootPasswordReplaced(); ok {
		fmt.Fprintf(r.s.Out, "The root password of %s is trusted. "+
			"If the compromise was later, change the password again.\n", replacedAt.Format(time.DateTime))
	}
}

// reportVerdict prints the last line of the output, or returns an error if the operator still has changes to revert.
func (r *revocation) reportVerdict(findings []compromise.Finding) error {
	if len(onlyToRevert(findings)) > 0 {
		return ozerr.New(ozerr.InvalidRequest, "the revocation is not finished: "+
			"run the commands above, except for changes that you want to keep, and then repeat this command")
	}
	if len(findings) > 0 { // only the operator can judge these
		return r.s.Printf("The changes above may still give access. Check them.\n")
	}
	// Whatever was changed with the stolen key has its original value again.
	return r.s.Printf("Found no policy, ACL or setting that differs from before the key wrote it.\n")
}

// makePlan replaces r.plan with a plan for the present state of IAM, and prints the steps that are new.
// began is the start of the revocation: if a role was stolen, the plan ends the sessions from before that time.
func (r *revocation) makePlan(ctx context.Context, began time.Time) error {
	plan, err := compromise.NewPlan(ctx, r.c.Client, r.name, r.since, began)
	if err != nil {
		return err
	}
	r.plan = plan
	for _, step := range r.plan.Steps {
		if !slices.Contains(r.printedSteps, step) {
			r.printedSteps = append(r.printedSteps, step)
			fmt.Fprintln(r.s.Out, cli.OneLine(step))
		}
	}
	return nil
}

// disable locks out the thief of a credential.
//
// One pass is not enough, because the thief can create new credentials until the gateways learn that the old ones are
// disabled. So we repeat until a pass changes nothing, wait for the gateways, and confirm with one more pass.
func (r *revocation) disable(ctx context.Context) error {
	const gatewayWait = compromise.GatewayLag + time.Second // a second more, as sessions are dated in whole seconds
	began := time.Now()
	waitedSinceLastChange := false
	for range maxPasses {
		foundMore, err := r.disableOnce(ctx, began)
		if err != nil {
			return err
		}
		if foundMore {
			waitedSinceLastChange = false
			continue
		}
		if waitedSinceLastChange {
			return nil
		}
		waitedSinceLastChange = ticks.Sleep(ctx, gatewayWait) // false if ctx has cut the wait short
	}

	// Every pass has been used up. Either the thief is still active, or the server has refused to disable a role, so
	// that each pass had to end the sessions of roles again.
	if len(r.refused) > 0 {
		return nil // the caller turns r.refused into the error for this case
	}
	return ozerr.New(ozerr.Unavailable, "the thief is still making changes: "+
		"disable the listed users or change the root password, and repeat the command")
}

// disableOnce finds the stolen credentials that are still enabled, and disables them. foundMore is false if there were
// none, apart from those that om refuses to disable. began is when the whole revocation started.
func (r *revocation) disableOnce(ctx context.Context, began time.Time) (foundMore bool, err error) {
	if err := r.makePlan(ctx, began); err != nil {
		return false, err
	}
	r.refused, err = r.plan.CarryOut(ctx, r.c.Client)
	// PreconditionFailed means that IAM has changed since the plan was made. The caller's next pass makes a new plan.
	if err != nil && !errors.Is(err, ozerr.PreconditionFailed) {
		return false, fmt.Errorf("the thief may not be locked out, so repeat the command: %w", err)
	}
	return r.plan.UpdateCount() != len(r.refused), nil
}

// checkNoStepRefused returns an error if om has refused to disable a user or a role.
//
// Disabling adds a few bytes to the IAM document of the user or role, and a stored document may have no room left for
// them. So the error advises the operator to shrink the document.
func (r *revocation) checkNoStepRefused() error {
	if len(r.refused) == 0 {
		return nil
	}
	return ozerr.New(ozerr.InvalidRequest, "the thief is not locked out: %s. "+
		"Delete an access key or an inline policy of each, and repeat the command", strings.Join(r.refused, "; "))
}

// checkHistoryIsComplete returns an error if the store has forgotten some of what has happened since the compromise.
func (r *revocation) checkHistoryIsComplete() error {
	if !r.since.Before(r.plan.KnownFrom) {
		return nil
	}
	return ozerr.New(ozerr.HistoryExpired, "the history of users and settings goes back only to %s: "+
		"search the audit log for the thief's earlier changes", r.plan.KnownFrom.Local().Format(time.DateTime))
}
