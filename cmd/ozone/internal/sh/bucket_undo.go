package sh

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
)

const undoHelp = `The scope is a bucket, a folder or one object. The period begins at --at, and ends at --until
or now. Changes after the period stay. For one object without --at, its last content comes back.

New objects stay unless you add --exact, and the bucket's settings stay unless you add --settings.
Tags and ACLs of objects are never reverted. An undo prints the command that reverses it. If an
undo is interrupted, run it again.

` + pointInTimeHelp

// NewUndoCommand returns "ozone undo", which shows what has happened in a bucket and asks what to undo.
func NewUndoCommand(s *cli.Session) *cobra.Command {
	u := &undo{s: s, command: "ozone undo", asks: true}
	cmd := u.addFlagsAndAction(&cobra.Command{
		Use:   "undo <bucket>[/<folder-or-object>]",
		Short: "Show what was deleted or overwritten in a bucket, and bring it back",
		Long: `Restore the objects that were deleted or overwritten in a scope and a period, after a preview.
Without --at, list who has changed what; a line of that list fills in the period and the user.

` + undoHelp + `

  ozone undo photos/hello.txt
  ozone undo photos
  ozone undo s3://photos/holiday/ --at 15m
  ozone undo photos --at monday --exact`,
	})
	cmd.Flags().BoolVarP(&u.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func newBucketUndoCommand(s *cli.Session) *cobra.Command {
	u := &undo{s: s, command: "ozone sh bucket undo"}
	return u.addFlagsAndAction(&cobra.Command{
		Use:   "undo <bucket-uri> --at <time>",
		Short: "Bring back deleted and overwritten keys",
		Long: `Restore the objects that were deleted or overwritten after a point in time. This is "ozone undo"
for scripts: it does not ask for confirmation.

` + undoHelp + `

  ozone sh bucket undo vol1/photos --at 10:05 --dry-run
  ozone sh bucket undo vol1/photos --at "15m ago" --prefix holiday/ --by alice`,
	})
}

// undo is one run of an undo command.
type undo struct {
	s                          *cli.Session
	command                    string // as it is printed in advice; "" for "ozone sh bucket undelete"
	asks                       bool   // the command shows a preview and asks, unless yes is set
	yes, dryRun                bool
	withSettings, keepSettings bool
	options                    client.UndoOptions
	isFromList                 bool // the user has chosen the period from the list of change sets

	store  cli.Cluster
	scope  cli.URI
	bucket client.Bucket
}

// isUndelete reports whether the undo is a part of "ozone sh bucket undelete".
func (u *undo) isUndelete() bool { return u.command == "" }

// mergesDeletedBucket reports whether the undo restores the objects of a deleted bucket into a new bucket with the same
// name.
func (u *undo) mergesDeletedBucket() bool { return u.options.DeletedID != 0 }

// needsConsent reports whether the user sees a preview and a question before anything is changed.
func (u *undo) needsConsent() bool { return u.asks && !u.yes }

// bucketExists reports whether a bucket has the name now. Otherwise only deleted buckets can have it.
func (u *undo) bucketExists() bool { return u.bucket.ID != 0 }

// addFlagsAndAction gives cmd the flags and the action of an undo.
func (u *undo) addFlagsAndAction(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	pointInTimeFlag(f, "at", &u.options.At, "a point in `time` before the changes to undo")
	pointInTimeFlag(f, "until", &u.options.Until, "the end of the period: changes after this `time` stay")
	f.StringVarP(&u.options.Prefix, "prefix", "p", "", "only keys that begin with this `prefix`")
	f.StringVar(&u.options.By, "by", "", "only what this `user` has changed")
	f.BoolVar(&u.options.Exact, "exact", false, "also delete keys created in the period, and cut off appends")
	f.BoolVar(&u.options.LockFiles, "all", false, "also bring back lock files and Hadoop's _temporary/")
	f.BoolVar(&u.withSettings, "settings", false, "also revert the bucket's settings, such as its policy")
	f.BoolVar(&u.keepSettings, "keep-settings", false, "accept the other settings of a bucket that was created again")
	cmd.MarkFlagsMutuallyExclusive("settings", "keep-settings")
	f.BoolVar(&u.dryRun, "dry-run", false, "list what would change, and change nothing")
	cmd.RunE = u.s.OnURI(cli.ParsePrefix, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
		u.store = c
		// The history records who has made the undo. In Docker there may be no login name, and an empty name would
		// stand for anonymous clients.
		ctx = client.WithCaller(ctx, cmp.Or(u.s.User, "command-line"))
		return u.run(ctx, a, f.Arg(0))
	})
	return cmd
}

// run works out which keys and which period the user wants to undo, and carries out the undo. argument names a bucket,
// a folder or an object as the user typed it, and uri is its parsed form.
func (u *undo) run(ctx context.Context, uri cli.URI, argument string) error {
	if u.options.At.IsZero() && !u.options.Until.IsZero() {
		return cli.Usagef("--until needs --at")
	}

	// The history does not record every user under their login name, so --by has to be translated.
	recordedName, err := cli.RecordedName(ctx, u.store.Client, u.options.By)
	if err != nil {
		return err
	}
	u.options.By = recordedName

	err = u.findScopeAndPeriod(ctx, uri, argument)
	if errors.Is(err, ozerr.BucketNotFound) {
		return u.handleMissingBucket(ctx, err)
	}
	if err != nil {
		return err
	}

	if u.options.At.IsZero() { // there is no period yet, so the user picks one from a list
		return u.chooseAndUndo(ctx, nil)
	}
	return u.undoPeriod(ctx)
}

// findScopeAndPeriod resolves the argument to a bucket, a folder or an object. For a single object, it also supplies a
// default for --at: just before the object was last deleted or overwritten.
func (u *undo) findScopeAndPeriod(ctx context.Context, uri cli.URI, argument string) error {
	if err := u.findScope(ctx, uri, argument); err != nil {
		return err
	}
	if u.options.SingleKey && u.options.At.IsZero() {
		return u.beginPeriodBeforeLastLoss(ctx)
	}
	return nil
}

// handleMissingBucket continues an undo whose bucket does not exist, perhaps because it was deleted. Without --at, the
// user chooses from a list that includes deleted buckets. With --at, the result is notFoundErr plus some advice.
func (u *undo) handleMissingBucket(ctx context.Context, notFoundErr error) error {
	if u.options.At.IsZero() {
		return u.chooseAndUndo(ctx, notFoundErr)
	}
	return ozerr.Wrap(ozerr.BucketNotFound, notFoundErr, `use "ozone sh bucket undelete" for a deleted bucket`)
}

// undoPeriod undoes the changes between --at and --until in the present bucket.
func (u *undo) undoPeriod(ctx context.Context) error {
	atErr := u.resolveSnapshot(ctx, "--at", &u.options.At)
	untilErr := u.resolveSnapshot(ctx, "--until", &u.options.Until)
	if err := cmp.Or(atErr, untilErr); err != nil {
		return err
	}

	undoErr := u.confirmAndRestore(ctx)
	if undoErr != nil && !errors.Is(undoErr, ozerr.HistoryExpired) {
		return undoErr
	}

	// If the bucket was deleted and created again after --at, the undo has missed the objects of the earlier bucket.
	// The user needs to hear this, whether the undo has succeeded or has failed with a less helpful HistoryExpired.
	if err := u.checkSameBucket(ctx, u.scope.BucketRef()); err != nil {
		return err
	}
	return undoErr
}

// checkSameBucket returns an error if an earlier bucket with the same name was deleted after --at. An undo covers only
// the present bucket, so the error explains how to get the objects of the earlier one.
func (u *undo) checkSameBucket(ctx context.Context, ref client.BucketRef) error {
	at := u.options.At.Time
	if at.IsZero() { // --at names a snapshot or a log position, so there is no time to compare
		return nil
	}
	if at.After(u.bucket.Created) { // the present bucket covers the whole period
		return nil
	}

	const anyOwner = ""
	deleted, err := u.store.ListDeletedBuckets(ctx, ref, anyOwner)
	if err != nil {
		return err
	}
	wasDeletedSince := func(b client.Bucket) bool { return !b.History.Deleted.Before(at) }
	if !slices.ContainsFunc(deleted, wasDeletedSince) {
		return nil
	}
	return ozerr.New(ozerr.HistoryExpired, `an earlier bucket with this name was deleted after that point in time, `+
		`and this undo does not reach its objects. `+
		`"ozone sh bucket undelete %[1]s --at %[2]s --merge" restores them, but leaves new objects alone. `+
		`Only if you need none of the present objects, run "ozone sh bucket delete -r %[1]s" and `+
		`"ozone sh bucket undelete %[1]s --at %[2]s" instead`, bucketPath(u.bucket), u.options.At)
}

// resolveSnapshot checks the value of --at or --until if it was parsed as the name of a snapshot, as any single word
// is. If the bucket has no such snapshot, but the word is a date or an age such as 5m, *pointInTime becomes that time.
func (u *undo) resolveSnapshot(ctx context.Context, flag string, pointInTime *client.PointInTime) error {
	if pointInTime.Snapshot == "" {
		return nil
	}
	exists, err := hasSnapshot(ctx, u.store, u.bucket.Ref(), pointInTime.Snapshot)
	if err != nil || exists {
		return err
	}
	if err := takeAsTime(pointInTime); err != nil || pointInTime.Snapshot == "" {
		return err
	}
	return ozerr.New(ozerr.SnapshotNotFound,
		`%s needs a time such as 10:05 or "15m ago", or a snapshot: bucket %s has no snapshot %q`,
		flag, u.bucket.Name, pointInTime.Snapshot)
}

// previewLength is the number of keys that are listed before the question.
const previewLength = 10

// confirmAndRestore carries out the undo and reports the result. If the command needs consent, it first shows a preview
// and asks. With --dry-run, it shows only the preview.
func (u *undo) confirmAndRestore(ctx context.Context) error {
	switch {
	case u.dryRun:
		const noLimit = -1
		return u.report(ctx, u.preview(ctx, noLimit))
	case u.needsConsent():
		return u.restoreInteractively(ctx)
	default:
		return u.report(ctx, u.restore(ctx))
	}
}

// restoreInteractively shows a preview of the undo, and carries out the undo if the user agrees.
func (u *undo) restoreInteractively(ctx context.Context) error {
	preview := u.preview(ctx, previewLength)
	if preview.fatalErr != nil || preview.changes() == 0 { // there is nothing to agree to
		return u.report(ctx, preview)
	}

	// report returns an error if some changes cannot be undone. The others are still worth undoing, so we go on. The
	// final report will return the error again.
	_ = u.report(ctx, preview)
	if err := u.confirm(); err != nil {
		return err
	}

	if u.options.Until.IsZero() {
		// Without --until, the undo would also revert writes made since the preview, which the user has not seen.
		return u.restoreUpToPreview(ctx, preview)
	}
	return u.report(ctx, u.restore(ctx))
}

// restoreUpToPreview carries out and reports a confirmed undo that has no --until.
//
// Clients may have written to the bucket while the user was reading the preview. The user has not agreed to revert
// those writes, so the period ends at the time of the preview.
func (u *undo) restoreUpToPreview(ctx context.Context, preview *outcome) error {
	u.options.Until = preview.began
	done := u.restore(ctx)
	if err := u.report(ctx, done); err != nil {
		return err
	}

	// Keys and settings that changed again after the preview were skipped. The user expects them to be reverted, so the
	// command must not succeed.
	skippedKeys := done.warnings.Has(undowarning.ChangedAfterPeriod)
	skippedSettings := done.revertedSettings < preview.revertedSettings
	if skippedKeys || skippedSettings {
		return ozerr.New(ozerr.PreconditionFailed, "clients have made changes since the preview: if you need the "+
			"earlier state, stop those clients and repeat the undo")
	}
	return nil
}

func (u *undo) confirm() error {
	if u.yes || cli.AskYes(u.s) {
		return nil
	}
	_ = u.s.Printf("\n") // the error that follows matters more
	return ozerr.New(ozerr.Canceled, "nothing was changed: answer 'yes', or use -y")
}

// commandLine returns the shell command for an undo of the bucket with the given options. It is meant for advice such
// as "continue it with ...".
//
// An undo from a deleted bucket cannot be written as a command, because no flag selects that bucket. The advice then
// gets the words "the same command".
func (u *undo) commandLine(o client.UndoOptions) string {
	if o.DeletedID != 0 {
		return "the same command"
	}

	scope := bucketPath(u.bucket)
	if o.SingleKey { // Prefix is then the whole key, which belongs in the argument
		scope = cli.ShellQuote(scope + "/" + o.Prefix)
		o.Prefix = ""
	}
	words := []string{cmp.Or(u.command, "ozone sh bucket undo"), scope, "--at", o.At.String()}
	if !o.Until.IsZero() {
		words = append(words, "--until", o.Until.String())
	}
	if o.Prefix != "" {
		words = append(words, "--prefix", cli.ShellQuote(o.Prefix))
	}
	if o.By != "" {
		words = append(words, "--by", cli.ShellQuote(o.By))
	}
	if o.Exact {
		words = append(words, "--exact")
	}
	if o.LockFiles { // an undo leaves out lock files unless it is asked for "all" files
		words = append(words, "--all")
	}
	if u.withSettings {
		words = append(words, "--settings")
	}
	if om := cmp.Or(u.scope.Host, u.s.NamedOM()); om != "" {
		words = append(words, "--om", cli.ShellQuote(om))
	}
	return strings.Join(words, " ")
}
