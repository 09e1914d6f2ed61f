package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/cli/admin/theft"
	"github.com/mini-ozone/mini-ozone/internal/cli/sh"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxPasses is how often a revocation looks again while a thief is still making changes.
const maxPasses = 50

func newRevokeCommand(s *cli.Session) *cobra.Command {
	var yes, dryRun, lockedOut bool
	var since string
	cmd := &cobra.Command{
		Use:   "revoke <user-or-access-key>",
		Short: "Close the access that a stolen key has opened",
		Long: `Disable a user or an access key, list what it has created or opened to others, and close that access.
This takes back its changes of users, access keys, groups, roles, policies and identity providers; of the
ACLs and tags of all versions; and of the bucket settings that share, send or protect data. Changes by
the credentials that it has gained, and by anonymous callers, count too. No object or bucket is deleted.

  ozone admin revoke app --since 10:05 --dry-run
  ozone admin revoke app --since "3h ago"`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			began, err := parseSince(since)
			if err != nil {
				return err
			} else if args[0] == "" {
				return cli.Usagef("the name must not be empty")
			}
			r := &revocation{c: c, out: s.Out, name: args[0], since: began, shown: map[string]bool{}}
			r.lockedOut = lockedOut
			if r.dryRun = dryRun || !yes; r.dryRun {
				if err := r.run(ctx); dryRun {
					return s.Done(cmp.Or(err, r.checkHistory()), "Nothing was changed.\n")
				} else if r.steps == 0 {
					return s.Done(r.finish(ctx, err), "Nothing was changed.\n")
				}
				if !cli.AskYes(s) {
					return ozerr.New(ozerr.Canceled, "nothing was changed: answer 'yes', or use -y")
				}
			}
			r.dryRun = false
			return s.Done(r.finish(ctx, r.run(ctx)), "The access is closed.\n")
		}),
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "a `time` before the theft (required)")
	f.BoolVar(&dryRun, "dry-run", false, "only list the steps")
	f.BoolVar(&lockedOut, "locked-out", false, "confirm that the thief is locked out of this web identity or role")
	f.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// parseSince returns the value of --since, or a usage error unless that is a time in the past.
func parseSince(text string) (time.Time, error) {
	since, ok := sh.ParseTime(text, time.Now())
	if !ok || since.After(time.Now()) || since.Unix() <= 0 {
		return since, cli.Usagef(`--since needs a time before the theft, such as 10:05, "yesterday 22:00" or "3h ago"`)
	}
	return since, nil
}

// revocation closes IAM first, so that the thief can change nothing while the buckets are searched.
type revocation struct {
	c      cli.Cluster
	out    io.Writer
	name   string
	since  time.Time
	dryRun bool
	// lockedOut is the operator's word for a name that the store can neither disable nor check.
	lockedOut bool

	began      time.Time       // the start of the last run
	unfinished bool            // the last run has left something to the operator
	plan       *theft.Plan     // the latest one
	steps      int             // that all passes have found
	shown      map[string]bool // lines of the output
}

func (r *revocation) show(format string, args ...any) {
	if line := cli.OneLine(fmt.Sprintf(format, args...)); !r.shown[line] {
		r.shown[line] = true
		fmt.Fprintln(r.out, line)
	}
}

// leave shows a step that only the operator can take.
func (r *revocation) leave(format string, args ...any) {
	r.unfinished = true
	r.show(format, args...)
}

func (r *revocation) run(ctx context.Context) error {
	r.unfinished, r.began = false, time.Now()
	if err := r.untilClosed(func() error { return r.closeIAM(ctx) }); err != nil {
		return err
	}
	for _, by := range r.plan.Issuers() {
		r.show("%s got a secret from %s at %s; if that was the thief, revoke that name too", r.name, by.User,
			time.Unix(0, by.DateNs).Format(time.DateTime))
	}
	if !r.dryRun {
		select {
		case <-time.After(theft.GatewayLag + time.Second): // the dates of sessions are whole seconds
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	buckets, err := presentAndDeletedBuckets(ctx, r.c)
	for _, b := range buckets {
		if failed := r.untilClosed(func() error { return r.closeBucket(ctx, b) }); failed != nil {
			r.show("bucket %s: may still be open, so repeat the command: %v", b.Name, failed)
			err = cmp.Or(err, failed)
		}
		err = cmp.Or(err, r.nameLocks(ctx, b))
	}
	return cmp.Or(err, r.checkLockedOut(ctx))
}

// checkLockedOut says what to do if the thief may still sign in under a name that the revocation cannot disable.
func (r *revocation) checkLockedOut(ctx context.Context) error {
	gateways, err := r.c.RunningGateways(ctx)
	isRoot := false
	for _, gateway := range gateways {
		if gateway.RootName != r.name {
			continue
		}
		if isRoot = true; gateway.RootPasswordNs < r.since.UnixNano() {
			r.leave("gateway %s: the root password is not new; change it, and restart the gateway", gateway.Title())
		}
	}
	switch unknown := !r.plan.Found && len(r.shown) == 0; {
	case err != nil, isRoot && r.plan.IsRoot, r.plan.LocksOut:
	case isRoot: // the gateway has started after the plan was made
		return r.run(ctx)
	case unknown && (!r.lockedOut || !r.plan.MayExist()):
		return ozerr.New(ozerr.UserNotFound, `IAM has no user, role or permanent access key %q: `+
			`use the name that "ozone undo" shows, such as role/NAME for the session of a role, `+
			`or the value of MINIO_ROOT_USER for root`, r.name)
	case unknown:
		r.show("%s: nothing is open under exactly this name", r.name)
	case r.lockedOut:
	case r.plan.IsRole:
		r.leave("%s: the thief may also have a key that can assume this role, or may have assumed other roles; "+
			"revoke those or rule that out, and add --locked-out", r.name)
	default:
		r.leave("%s: this is no user, access key or root of a running gateway; lock it out, and add --locked-out",
			r.name)
	}
	return err
}

// untilClosed repeats a pass until the pass finds no step.
func (r *revocation) untilClosed(pass func() error) error {
	for range maxPasses {
		before := r.steps
		if err := pass(); err != nil || r.dryRun || r.steps == before {
			return err
		}
	}
	return ozerr.New(ozerr.Unavailable, "the thief is still making changes: "+
		"disable the listed users or change the root password, and repeat the command")
}

func (r *revocation) closeIAM(ctx context.Context) (err error) {
	if r.plan, err = theft.NewPlan(ctx, r.c.Client, r.name, r.since, r.began); err != nil {
		return err
	}
	if r.plan.Exported {
		r.show("The thief has exported the secrets of all users, so they all need new ones.")
	}
	for _, step := range r.plan.Steps {
		r.show("%s", step)
	}
	if r.steps += len(r.plan.Steps); r.dryRun {
		return nil
	}
	if err := r.plan.CarryOut(ctx, r.c.Client); !errors.Is(err, ozerr.PreconditionFailed) {
		return err
	}
	return nil
}

func (r *revocation) closeBucket(ctx context.Context, b client.Bucket) error {
	o, title := client.CloseOptions{Suspects: r.plan.Suspects(), DryRun: r.dryRun}, "bucket "+b.Name
	if o.DeletedID = deletedID(b); o.DeletedID != 0 {
		title = "deleted " + title
	}
	var versions, uploads relabelled
	err := r.c.CloseOpenings(ctx, client.S3Bucket(b.Name), o, func(page *ompb.Openings) {
		if page.Created {
			r.show("%s: the thief has created it; its objects stay", title)
		}
		for _, setting := range page.Settings {
			r.show("%s: take back the %s", title, setting)
		}
		for _, v := range page.Versions {
			if v.UploadId != "" {
				uploads.add(v.Key)
			} else {
				versions.add(v.Key)
			}
		}
		r.steps += len(page.Settings) + len(page.Versions)
	})
	r.showRelabelled(title, "ACLs and tags", "version", versions)
	r.showRelabelled(title, "ACLs, tags and locks", "unfinished upload", uploads)
	return err
}

// relabelled counts the versions or uploads whose ACLs and tags are taken back.
type relabelled struct {
	count   int
	example string
}

func (l *relabelled) add(key string) { l.count, l.example = l.count+1, cmp.Or(l.example, key) }

func (r *revocation) showRelabelled(title, labels, noun string, l relabelled) {
	if l.count > 0 {
		r.show("%s: take back the %s of %s, such as %s", title, labels, english.Plural(l.count, noun, ""), l.example)
	}
}

// nameLocks says how to release the locks that the thief has set with any of the credentials. The revocation itself
// releases none, because a release is final, and the operator may have spared legitimate locks.
func (r *revocation) nameLocks(ctx context.Context, b client.Bucket) error {
	o := client.ReleaseOptions{Since: r.since, DeletedID: deletedID(b)}
	locks, err := r.c.ReleaseLocks(ctx, client.S3Bucket(b.Name), o) // without a name, this only counts
	for _, n := range locks.Counts {
		if !r.plan.HasUsed(n.User, n.AccessKey) {
			continue
		}
		who := cli.ShellQuote(n.AccessKey)
		if n.AccessKey == "" || !r.plan.HasUsed("", n.AccessKey) { // an honest key may have begun a stolen session
			who = "--user " + cli.ShellQuote(n.User)
		}
		r.leave("bucket %s: the thief's changes of locks remain, and are final after a day; "+
			"run: ozone admin locks release %s --since %s", b.Name, who, r.since.Format(time.RFC3339Nano))
	}
	return err
}

// finish records the revocation, also if it had nothing to change. err is the result of the last run.
func (r *revocation) finish(ctx context.Context, err error) error {
	if r.plan == nil || errors.Is(err, ozerr.UserNotFound) {
		return err
	}
	return cmp.Or(err, r.plan.Record(ctx, r.c.Client), r.nameEarlierChanges(ctx), r.checkFinished())
}

// checkFinished returns an error unless nothing of the theft remains.
func (r *revocation) checkFinished() error {
	if r.unfinished {
		return ozerr.New(ozerr.InvalidRequest, "the revocation is not finished: "+
			"do what the lines above say, and repeat the command")
	}
	return r.checkHistory()
}

// checkHistory returns an error if the store has forgotten some of what has happened since the theft.
func (r *revocation) checkHistory() error {
	if r.plan == nil || !r.since.Before(r.plan.KnownFrom) {
		return nil
	}
	return ozerr.New(ozerr.HistoryExpired, "the history of users and settings goes back only to %s: "+
		"search the audit log for the thief's earlier changes", r.plan.KnownFrom.Local().Format(time.DateTime))
}
