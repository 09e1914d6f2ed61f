// Package backup has the commands of "ozone backup": the backup of the whole store, and its restore.
package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// NewCommand returns "ozone backup".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("backup", "Back up the whole store, and restore it",
		`A backup has everything: objects, versions, soft-deleted objects, users, policies and keys. It
is encrypted with the password in OZONE_BACKUP_PASSWORD. Its repository is a folder, or a bucket
of another S3 store: https://KEY:SECRET@HOST/BUCKET/PREFIX. Cloud providers are untested.

A store that is started with OZONE_BACKUP_TO=REPOSITORY adds a restore point to its backup every
minute. "ozone backup run" adds one now.

  ozone backup run --new /mnt/usb/store1
  ozone backup list /mnt/usb/store1
  ozone backup restore /mnt/usb/store1 /disk{1...6}`,
		newRunCommand(s), newListCommand(s), newVerifyCommand(s), newRestoreCommand(s), newWaitCommand(s),
		newResumeCommand(s), newPasswordCommand(s), newForgetCommand(s))
}

// parseRepository replaces the first argument by the address that it stands for.
func parseRepository(_ *cobra.Command, args []string) (err error) {
	if args[0], err = backup.ParseAddress(args[0]); err != nil {
		return cli.Usagef("%v", err)
	}
	return nil
}

// withErrorCode makes sure that the message of err begins with an error code, because a failed command must print
// "CODE message". Errors that lack a code get ozerr.Unavailable.
func withErrorCode(err error) error {
	if err == nil || strings.HasPrefix(err.Error(), string(ozerr.CodeOf(err))+" ") {
		return err
	}
	return &ozerr.Error{Code: ozerr.Unavailable, Message: err.Error(), Err: err}
}

// open opens the backup at address and lists its restore points. It fails if there are none. Unless attacked is zero,
// everything that was stored after that time is ignored.
//
// In a bucket at MinIO, an attacker with write access can hide files from listings. If there are signs of that, the
// error is backend.ErrHidden. The repository and the visible points are still returned, so that the caller can go on.
func open(ctx context.Context, s *cli.Session, address string,
	attacked time.Time) (*backend.Backend, []backup.Point, error) {
	settings, err := s.OutgoingConfig()
	if err != nil {
		return nil, nil, err
	}
	cfg, err := backup.FromConf(settings)
	if err != nil {
		return nil, nil, err
	}

	opts := cfg.BackendOptions(address)
	opts.Attacked = attacked
	const create = false
	repo, err := backend.Open(ctx, opts, create)
	if err != nil {
		return nil, nil, withErrorCode(err)
	}
	if repo.AtMinIO() { // we cannot detect every way of hiding files
		fmt.Fprintln(s.Err, "Note: at MinIO, a thief of the bucket's key can hide restore points. "+
			"Check that the newest one has the date that you expect.")
	}

	points, err := backup.Points(ctx, repo)
	if err == nil && len(points) == 0 {
		err = fmt.Errorf("the backup in %s has no complete restore point yet", repo)
	}
	return repo, points, withErrorCode(err)
}

// timeOf returns the time of a point, rounded up so that --at finds the point with it.
func timeOf(p backup.Point) string {
	return p.Time.Add(time.Second - 1).Local().Format("2006-01-02 15:04:05 -07:00")
}

// remarksOn returns the notes that follow a restore point in a listing. oldest is the first point of the backup.
func remarksOn(point, oldest backup.Point) (remarks string) {
	// A restored store can continue the backup of its original, so one backup may hold the points of several stores.
	// They are told apart by the time at which each store was restored.
	storeRestoredAt := point.StoreRestoredAt()
	if isFromLaterStore := !storeRestoredAt.Equal(oldest.StoreRestoredAt()); isFromLaterStore {
		remarks += "  (of the store that was restored on " + storeRestoredAt.Format(time.DateTime) + ")"
	}
	if point.InFuture() {
		remarks += "  (in the future: a clock is or was wrong)"
	}
	return remarks
}

func newListCommand(s *cli.Session) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "list <repository>",
		Short: "List the restore points of a backup",
		Long: `List the restore points of a backup, one line for each day, with the names that
"restore --point" accepts. It needs no running store.

  ozone backup list /mnt/usb/store1`,
		PreRunE: parseRepository,
		RunE:    func(cmd *cobra.Command, args []string) error { return runList(cmd.Context(), s, args[0], all) },
	}
	cmd.Flags().BoolVar(&all, "all", false, "one line for each restore point")
	return cmd
}

// runList prints the restore points of the backup at address: one line per day, or per point if all is set.
func runList(ctx context.Context, s *cli.Session, address string, all bool) error {
	var noCutoff time.Time
	repo, points, err := open(ctx, s, address, noCutoff)
	if errors.Is(err, backend.ErrHidden) && len(points) > 0 {
		// An attacker may have hidden some points. Show the visible ones if we can, but fail with that warning.
		_ = printReadablePoints(ctx, s, repo, points, all)
		return err
	}
	if err != nil {
		return err
	}
	return withErrorCode(printReadablePoints(ctx, s, repo, points, all))
}

// printReadablePoints lists the restore points whose files can be read, and warns of the others. It prints one line per
// day, or per point if all is set.
func printReadablePoints(ctx context.Context, s *cli.Session, repo *backend.Backend, points []backup.Point,
	all bool) error {
	readable, unreadable, err := backup.SeparateUnreadable(ctx, repo, points)
	for _, why := range unreadable {
		fmt.Fprintf(s.Err, "Warning: %v, and is left out.\n", why)
	}
	if err != nil {
		return err
	}
	if len(readable) == 0 {
		return fmt.Errorf("the backup in %s has no restore point that can be read", repo)
	}
	return printPoints(s, readable, all)
}

// printPoints lists restore points, which must be sorted oldest first. The points of one day share a line that names
// the last of them. If all is set, every point gets its own line.
func printPoints(s *cli.Session, points []backup.Point, all bool) error {
	groups := groupByDay(points)
	if all {
		groups = slices.Collect(slices.Chunk(points, 1))
	}
	for _, group := range groups {
		last := group[len(group)-1]
		line := timeOf(last) + "  " + last.ShortName()
		if earlier := len(group) - 1; earlier > 0 {
			_, since := dayAndClock(group[0])
			line += fmt.Sprintf("  and %s since %s", english.Plural(earlier, "earlier restore point", ""), since)
		}
		oldest := points[0]
		if err := s.Printf("%s%s\n", line, remarksOn(last, oldest)); err != nil {
			return err
		}
	}
	return nil
}

// groupByDay splits sorted restore points into runs that the same store has made on the same day.
func groupByDay(points []backup.Point) (groups [][]backup.Point) {
	for len(points) > 0 {
		length := 1
		for length < len(points) && sameDayAndStore(points[0], points[length]) {
			length++
		}
		groups = append(groups, points[:length])
		points = points[length:]
	}
	return groups
}

// sameDayAndStore reports whether two restore points were made on the same day by the same store. A restored store can
// continue the backup of its original. Their points differ in the time at which the store was restored.
func sameDayAndStore(a, b backup.Point) bool {
	dayA, _ := dayAndClock(a)
	dayB, _ := dayAndClock(b)
	return dayA == dayB && a.StoreRestoredAt().Equal(b.StoreRestoredAt())
}

// dayAndClock returns the local date and time of a restore point, such as "2026-12-24" and "18:00:00".
func dayAndClock(point backup.Point) (day, clock string) {
	fields := strings.Fields(timeOf(point))
	return fields[0], fields[1]
}

func newForgetCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "forget",
		Short: "Stop the warning about a backup that you have turned off",
		Long: `A store that has once run with OZONE_BACKUP_TO warns when it runs without it. This command says
that you have removed the setting on purpose. It deletes nothing.

  ozone backup forget`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withStore(cmd.Context(), s, func(store runningStore) error {
				status, err := store.Client.Status(cmd.Context())
				if err != nil {
					return err
				}
				running := func(j client.JobStatus) bool { return j.Job == client.BackupJob && j.Running }
				if slices.ContainsFunc(status.Jobs, running) {
					return ozerr.New(ozerr.InvalidRequest,
						"the backup still runs: first restart the store, or its gateways, without OZONE_BACKUP_TO")
				}
				err = store.Client.ForgetBackup(cmd.Context())
				return s.PrintIfOK(err, "The store does not expect a continuous backup any more.\n")
			})
		},
	}
}

func newVerifyCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "verify <repository>",
		Short: "Read a whole backup, and report damage",
		Long: `Read and decrypt every file that the restore points of a backup need. It needs no running store.
To try the encryption keys of the objects, the command unpacks the metadata in TMPDIR.

  ozone backup verify /mnt/usb/store1`,
		PreRunE: parseRepository,
		RunE:    func(cmd *cobra.Command, args []string) error { return runVerify(cmd.Context(), s, args[0]) },
	}
}

// runVerify reads the whole backup at address, and fails unless all its restore points can be restored.
func runVerify(ctx context.Context, s *cli.Session, address string) error {
	var noCutoff time.Time
	repo, points, err := open(ctx, s, address, noCutoff)
	if err != nil {
		return err
	}

	const unknownSize = -1
	bar := cli.NewProgress(s.Err, unknownSize, "verifying")
	verdict, err := backup.Verify(ctx, repo, points, bar.Add)
	bar.Close()
	if err != nil {
		return withErrorCode(err)
	}
	for _, junk := range verdict.Junk {
		fmt.Fprintf(s.Err, "Warning: %v, but was never a restore point of this backup. Who else writes there?\n", junk)
	}
	if len(verdict.Broken) > 0 {
		for _, damage := range verdict.Damage {
			fmt.Fprintln(s.Err, damage)
		}
		return brokenPointsError(verdict)
	}

	// The data are intact. A restore also needs the keys of encrypted objects, and the key of the backup itself.
	if err := cmp.Or(verifyKeys(ctx, s, repo, verdict), repo.VerifyKeyFiles(ctx)); err != nil {
		return withErrorCode(err)
	}
	return s.Printf("%s can be restored; %s were read.\n",
		english.Plural(len(verdict.Intact), "restore point", ""), humanize.IBytes(verdict.Bytes))
}

// verifyKeys checks that the encryption keys for the objects of all intact restore points are available.
func verifyKeys(ctx context.Context, s *cli.Session, repo *backend.Backend, verdict backup.Verdict) error {
	settings, err := s.Config()
	if err != nil {
		return err
	}
	// Unreadable keys matter only if an object needs them, and then they are reported as missing below.
	configuredKeys, _ := backup.EncryptionKeys(settings)

	// A chain is a full restore point and the incremental points that build on it. Checking the last point replays the
	// whole chain, and so covers the earlier points too.
	for _, chain := range verdict.Chains() {
		lastName := chain[len(chain)-1].ShortName()
		lastPoint, _, err := backup.Choose(ctx, repo, verdict.Intact, backup.Wish{Name: lastName}) // loads the point
		if err != nil {
			return err
		}

		err = tryKeys(ctx, s, repo, lastPoint, configuredKeys)
		if missing, ok := errors.AsType[*restore.MissingKeysError](err); ok {
			return ozerr.New(ozerr.InvalidArgument, "all files are intact, but at least the restore point of %s lacks "+
				"encryption keys that its objects need: %s. Name all keys with OZONE_SSE_KEYS or "+
				"ozone.s3g.sse.key.file, here and for a restore",
				timeOf(chain[missing.Number]), strings.Join(missing.IDs, ", "))
		}
		if err != nil {
			return fmt.Errorf("all files are intact, but the metadata could not be unpacked in TMPDIR: %w", err)
		}
	}
	return nil
}

// tryKeys checks that the objects of a restore point can be decrypted. It first tries the keys in the backup alone, so
// that the user learns whether a restore would also depend on the keys in the settings.
func tryKeys(ctx context.Context, s *cli.Session, repo *backend.Backend, point *backup.Loaded,
	configuredKeys []byte) error {
	err := restore.TryKeys(ctx, repo, point, keyrings(point, nil))
	_, lacksKeys := errors.AsType[*restore.MissingKeysError](err)
	if lacksKeys && hasExtraKeys(configuredKeys, point) {
		warnOfExtraKeys(s, point)
		return restore.TryKeys(ctx, repo, point, keyrings(point, configuredKeys))
	}
	return err
}

// brokenPointsError returns the error for a backup in which some restore points cannot be fully restored.
func brokenPointsError(verdict backup.Verdict) error {
	newestIntact := "none"
	if len(verdict.Intact) > 0 {
		newestIntact = timeOf(verdict.Intact[len(verdict.Intact)-1])
	}

	var advice string
	if hasDamagedFiles := len(verdict.Damage) > 0; hasDamagedFiles {
		// A damaged file may hold the only copy of many intact objects. Removing it makes the store send them again,
		// which is safe only if the store still has them.
		advice = "Keep the damaged files, because a restore still reads their intact parts. " +
			"Only if the original store still runs and has all its objects, " +
			`move them aside and restart it, or repeat "ozone backup run": new restore points are then complete`
	} else {
		// All files are as they were written, so the points were incomplete from the start.
		advice = `They lack objects that the store could not read: see "ozone admin container report"`
	}
	return ozerr.New(ozerr.ChecksumMismatch, "%d of %d restore points are damaged; the newest intact one: %s. %s",
		len(verdict.Broken), len(verdict.Broken)+len(verdict.Intact), newestIntact, advice)
}
