package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

const restoreLong = `Prepare a new store from the newest restore point of a backup. This fetches only the metadata.
When you start the store, it serves all objects at once, from the backup. The number of disks
need not be the same as before.

The restored store is a trial: until "ozone backup resume", it writes no backup, replicates nothing,
sends no events and applies no lifecycle rules. It fills its disks after "resume" or "wait".

  export OZONE_BACKUP_PASSWORD=...
  ozone backup restore /mnt/usb/store1 /disk{1...6}
  ozone backup restore /mnt/usb/store1 /tmp/trial --at "yesterday 18:00"
  ozone backup restore /mnt/usb/store1 --om-dir /data/om --id om1      # for a cluster

With --bucket, the command instead copies one bucket into a running store, for which it takes
the key from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. That store must not have a bucket of
this name. Lifecycle and replication rules are not restored.

  ozone backup restore /mnt/usb/store1 --bucket photos --endpoint http://localhost:9000

With --prefix or --into, the bucket may exist. The command then uploads the objects that were
current in the restore point, with their metadata, tags and encryption. It never replaces an
object, and changes no setting of the bucket. Retention, legal holds, ACLs and objects with
SSE-C are not restored. Without --endpoint, it finds the store as "ozone backup run" does, and
needs no access key.

  ozone backup restore /mnt/usb/store1 --bucket photos --prefix 2026/cat.jpg --at "7 days ago"`

// restoring is a run of "ozone backup restore".
type restoring struct {
	*cli.Session
	restore.Options
	wish    backup.Wish
	folders []string // none for a cluster

	bucket, endpoint string       // to copy only that bucket into the running store at that URL
	running          runningStore // gets the objects if there is no endpoint

	onlyObjects  bool   // --prefix or --into is given, so the bucket's settings and older versions stay behind
	prefix, into string // the beginning of the keys, and the bucket that gets the objects
	dryRun       bool

	configuredKeys    []byte // the encryption keys of the settings, read only once because their file may be a pipe
	configuredKeysErr error  // why they could not be read
}

func newRestoreCommand(s *cli.Session) *cobra.Command {
	r := &restoring{Session: s}
	cmd := &cobra.Command{
		Use:     "restore <repository> [folder...]",
		Short:   "Restore a store, a bucket or single objects from a backup",
		Long:    restoreLong,
		PreRunE: parseRepository,
		RunE: func(cmd *cobra.Command, args []string) error {
			folders, err := datafolder.Parse(args[1:]...)
			if err != nil {
				return cli.Usagef("%v", err)
			}
			r.folders = folders
			r.bucket = cli.BucketName(r.bucket)
			r.onlyObjects = cmd.Flags().Changed("prefix") || cmd.Flags().Changed("into")
			if !cmd.Flags().Changed("into") {
				r.into = r.bucket
			}
			r.into = cli.BucketName(r.into)
			if cmd.Flags().Changed("endpoint") && r.endpoint == "" { // an unset variable must not select another store
				return cli.Usagef("--endpoint needs a URL")
			}
			if err := r.checkOptions(); err != nil {
				return err
			}
			repo, point, err := r.choose(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if r.bucket != "" && r.endpoint == "" {
				return withStore(cmd.Context(), s, func(store runningStore) error {
					r.running = store
					return withErrorCode(r.restoreBucket(cmd.Context(), args[0], repo, point))
				})
			}
			if r.bucket != "" {
				return withErrorCode(r.restoreBucket(cmd.Context(), args[0], repo, point))
			}
			// Under sudo, create the files as the owner of the target folder, so that the server can open them.
			var result restore.Result
			err = cli.AsOwner(r.keysDir(), func() error {
				result, err = r.restore(cmd.Context(), repo, point)
				return err
			})
			if err != nil {
				return withErrorCode(err)
			}
			return r.explain(repo, point, result, args[1:])
		},
	}
	f := cmd.Flags()
	f.Var(cli.Parsed(&r.wish.At, "time", "", parseTime), "at",
		`the last restore point up to this time, such as "2 hours ago"`)
	f.Var(cli.Parsed(&r.Attacked, "time", "", parseTime), "attacked", "ignore what was stored in the bucket after this")
	f.StringVar(&r.wish.Name, "point", "", "the restore point with this `name`, as \"ozone backup list\" shows it")
	f.BoolVar(&r.Incomplete, "incomplete", false, "use a restore point although some of its objects are missing")
	cli.FolderFlag(f, &r.OMDir, "om-dir",
		"for a cluster: the metadata `directory` of its first OM (ozone.om.db.dirs)")
	f.StringVar(&r.OMID, "id", "", "for a cluster: the `id` of that OM (default: ozone.om.node.id)")
	f.StringVar(&r.bucket, "bucket", "", "copy only the bucket with this `name` into a running store")
	f.StringVarP(&r.endpoint, "endpoint", "e", "", "for --bucket: the `URL` of that store's S3 gateway")
	f.StringVar(&r.prefix, "prefix", "", "for --bucket: restore only the objects whose keys begin with this `text`")
	f.StringVar(&r.into, "into", "", "for --bucket: put the objects into this `bucket`, which is created if necessary")
	f.BoolVar(&r.dryRun, "dry-run", false, "for --prefix and --into: only list the objects that would come back")
	return cmd
}

func (r *restoring) checkOptions() error {
	forCluster := r.OMDir != ""
	forMachine := r.folders != nil
	makesNewStore := forCluster || forMachine
	hasBucket := r.bucket != ""
	hasEndpoint := r.endpoint != ""
	switch {
	case r.wish.Name != "" && !r.wish.At.IsZero():
		return cli.Usagef("use either --point or --at")
	case (r.onlyObjects || hasEndpoint) && !hasBucket:
		return cli.Usagef("--prefix, --into and --endpoint need --bucket")
	case hasBucket && !hasEndpoint && !r.onlyObjects:
		return cli.Usagef("--bucket needs --prefix or --into for objects, or --endpoint for the whole bucket")
	case r.onlyObjects && r.into == "":
		return cli.Usagef("--into needs the name of a bucket")
	case r.dryRun && !r.onlyObjects:
		return cli.Usagef("--dry-run needs --prefix or --into")
	case hasBucket && makesNewStore:
		return cli.Usagef("--bucket copies into a running store, so it takes no folders")
	case !hasBucket && forCluster == forMachine: // both or neither
		return cli.Usagef("name either the folders of the new store, or --om-dir for a cluster")
	}
	return nil
}

func parseTime(text string) (time.Time, error) { return typedtime.Parse(text, time.Now()) }

// isForCluster reports whether the new store is a cluster. The user then names only om's directory, with --om-dir. For
// a store on one machine, the user names data folders instead.
func (r *restoring) isForCluster() bool { return r.folders == nil }

// keysDir returns where the keys of server-side encryption go.
func (r *restoring) keysDir() string {
	if r.isForCluster() {
		return r.OMDir
	}
	return r.folders[0]
}

// choose opens the backup at address, and loads the restore point that --point or --at selects. The default is the
// newest point.
func (r *restoring) choose(ctx context.Context, address string) (*backend.Backend, *backup.Loaded, error) {
	repo, points, err := r.openBackup(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	r.Points = points

	point, warnings, err := backup.Choose(ctx, repo, points, r.wish)
	for _, warning := range warnings {
		fmt.Fprintf(r.Err, "Warning: %v.\n", warning)
	}
	if err != nil {
		return nil, nil, r.withAdvice(err)
	}

	// The warning suggests choosing another point by name, so it is for users who have not named a point yet.
	if r.wish.Name == "" {
		r.warnOfRollback(ctx, repo, point.Point)
	}
	return repo, point, nil
}

// openBackup opens the backup at address and lists its restore points.
//
// At some providers, anyone who can write to the bucket can hide files from a listing. If there are signs of that, the
// user must agree with --incomplete to go on with the visible points.
func (r *restoring) openBackup(ctx context.Context, address string) (*backend.Backend, []backup.Point, error) {
	ignoreAfter := r.Attacked // from --attacked
	repo, points, err := open(ctx, r.Session, address, ignoreAfter)
	if err == nil {
		return repo, points, nil
	}
	isPartlyVisible := errors.Is(err, backend.ErrHidden) && len(points) > 0
	if !isPartlyVisible {
		return nil, nil, err
	}

	cause := errors.Unwrap(err) // the bare message, without the error code that open has put in front
	if !r.Incomplete {
		return nil, nil, withErrorCode(fmt.Errorf("%w. --incomplete uses the restore points that are left", cause))
	}
	fmt.Fprintf(r.Err, "Warning: %v.\n", cause)
	return repo, points, nil
}

func (r *restoring) warnOfRollback(ctx context.Context, repo *backend.Backend, chosen backup.Point) {
	if before, found := backup.BeforeRollback(ctx, repo, r.Points, chosen); found {
		fmt.Fprintf(r.Err, "Warning: after %s, the store went back to an older state, so this restore lacks some "+
			"changes. If an old disk or a clone was started by mistake, restore again with --point %s.\n",
			timeOf(before), before.ShortName())
	}
}

// withAdvice turns an error from backup.Choose into a message that tells the user how to select a restore point.
func (r *restoring) withAdvice(err error) error {
	ambiguous, isAmbiguous := errors.AsType[*backup.AmbiguousError](err)
	switch {
	case isAmbiguous:
		var choices []string
		for _, p := range ambiguous.Candidates {
			choices = append(choices, "--point "+p.ShortName()+" for "+timeOf(p)+remarksOn(p, r.Points[0]))
		}
		return ozerr.New(ozerr.InvalidArgument, "%v. Choose %s", err, strings.Join(choices, ", or "))
	case !errors.Is(err, backup.ErrNoSuchPoint):
		return withErrorCode(err)
	case r.wish.Name != "":
		return ozerr.New(ozerr.InvalidArgument, `%v: "ozone backup list --all" shows the names`, err)
	}
	// No point fits, and none was named, so the time of --at is too early.
	return ozerr.New(ozerr.InvalidArgument, "the oldest restore point is from %s", timeOf(r.Points[0]))
}

// restore creates a new store from a restore point. It writes the keys before the metadata, so that the store never
// starts without its keys. If it fails, it removes what it has written.
func (r *restoring) restore(ctx context.Context, repo *backend.Backend,
	point *backup.Loaded) (_ restore.Result, err error) {
	settings, err := r.Config()
	if err != nil {
		return restore.Result{}, err
	}
	// Complete the id and the directory of the new om. For a cluster, --om-dir has set the directory.
	r.OMID = cmp.Or(r.OMID, settings.String("ozone.om.node.id"))
	if !r.isForCluster() {
		r.OMDir = filepath.Join(r.folders[0], "om")
	}
	if err := r.prepareFolders(); err != nil {
		return restore.Result{}, err
	}

	keyFiles := r.keyFiles(point)
	defer func() {
		if err != nil {
			r.cleanUp(keyFiles)
		}
	}()
	// This directory marks the restore as unfinished: no store starts here until the metadata are complete.
	if err := atomicfile.MkdirAll(filepath.Join(r.OMDir, raftnode.BuildingDir), 0o750); err != nil {
		return restore.Result{}, err
	}
	if err := writeKeyFiles(keyFiles); err != nil {
		return restore.Result{}, err
	}
	if err := (securemode.Mode{Secure: baseOf(point).Secure}).Record(r.OMDir); err != nil {
		return restore.Result{}, err
	}
	return r.restoreMetadata(ctx, repo, point, settings)
}

// prepareFolders creates the data folders, if any, and om's directory, and checks that they are empty. It records the
// free space of each data folder in r.Free.
func (r *restoring) prepareFolders() error {
	tolerated := []string{"lost+found"}
	if mayHaveInterruptedRestore(r.OMDir) { // its leftovers must not block this attempt
		tolerated = append(tolerated, "om", raftnode.BuildingDir, "in_use.lock", "secret.key", disks.SSEKey,
			adminkey.FileName, securemode.Marker)
	}

	freeBytes, err := makeEmptyFolders(r.folders, tolerated)
	if err != nil {
		return err
	}
	r.Free = freeBytes

	_, err = makeEmptyFolders([]string{r.OMDir}, tolerated)
	return err
}

// mayHaveInterruptedRestore reports whether a restore into omDir has begun but not finished. It is also true if the
// directory cannot be examined.
func mayHaveInterruptedRestore(omDir string) bool { return raftnode.CheckNotRestoring(omDir) != nil }

// keyFiles returns the contents of the new store's key files, by path.
func (r *restoring) keyFiles(point *backup.Loaded) map[string][]byte {
	base := baseOf(point)
	return map[string][]byte{
		filepath.Join(r.OMDir, "secret.key"):     secretKeyFile(base.SecretKey),
		filepath.Join(r.keysDir(), disks.SSEKey): base.EncryptionKeys,
	}
}

// writeKeyFiles durably writes the key files of a restored store.
func writeKeyFiles(contentByPath map[string][]byte) error {
	for path, content := range contentByPath {
		if len(content) == 0 { // the backup has no such key
			continue
		}
		if err := atomicfile.ReplaceFile(path, content, atomicfile.Sync); err != nil {
			return err
		}
	}
	return nil
}

// restoreMetadata builds om's database from a restore point, and shows a progress bar meanwhile.
func (r *restoring) restoreMetadata(ctx context.Context, repo *backend.Backend, point *backup.Loaded,
	settings *conf.Config) (restore.Result, error) {
	const unknownSize = -1
	bar := cli.NewProgress(r.Err, unknownSize, "metadata")
	defer bar.Close()

	r.Options.Progress = bar.Add
	r.Options.Keyrings = r.loadKeyrings(point, settings)
	return restore.Restore(ctx, repo, point, r.Options)
}

// loadKeyrings returns the encryption keys that are available for restored objects: those stored in the restore point,
// and those in the user's settings. It also saves the latter in r.configuredKeys.
func (r *restoring) loadKeyrings(point *backup.Loaded, settings *conf.Config) []backup.Keyring {
	// The configured key file often does not exist yet, so an error is only kept for a later warning. If an object
	// needs a key from that file, the restore reports the key as missing.
	r.configuredKeys, r.configuredKeysErr = backup.EncryptionKeys(settings)

	// The restored store's key file will hold only the keys from the restore point. If the settings have further keys,
	// the user must configure the restored store with them by hand.
	if hasExtraKeys(r.configuredKeys, point) {
		warnOfExtraKeys(r.Session, point)
	}
	return keyrings(point, r.configuredKeys)
}

// keyrings parses the encryption keys that are stored in a restore point, and those from the user's settings.
func keyrings(point *backup.Loaded, configuredKeys []byte) (rings []backup.Keyring) {
	storedKeys := baseOf(point).EncryptionKeys
	for _, text := range [][]byte{storedKeys, configuredKeys} {
		ring, err := sse.ParseKeyring(text)
		if err != nil {
			continue // absent or invalid; if an object needs one of these keys, the restore will report that
		}
		rings = append(rings, ring)
	}
	return rings
}

// hasExtraKeys reports whether configuredKeys has valid encryption keys that are not stored in a restore point.
func hasExtraKeys(configuredKeys []byte, point *backup.Loaded) bool {
	configured, err := sse.ParseKeyring(configuredKeys)
	if err != nil {
		return false
	}
	stored, err := sse.ParseKeyring(baseOf(point).EncryptionKeys)
	if err != nil {
		return true // the point has no usable keys at all
	}
	return !stored.Includes(configured)
}

// warnOfExtraKeys tells the user to keep the configured encryption keys, because a restore point lacks some of them.
func warnOfExtraKeys(s *cli.Session, point *backup.Loaded) {
	fmt.Fprintf(s.Err, "Note: your settings have encryption keys that the restore point of %s lacks. "+
		"Objects may need these keys, so keep them, and give them to a restored store.\n", timeOf(point.Point))
}

// baseOf returns the full backup on which a restore point builds. It has the store's keys and security mode.
func baseOf(point *backup.Loaded) *backuppb.Point { return point.Files[0] }

// secretKeyFile formats concatenated binary keys as the content of the file secret.key: one key per line, in hex.
func secretKeyFile(keys []byte) (text []byte) {
	for key := range slices.Chunk(keys, keyfile.Size) {
		text = fmt.Appendf(text, "%x\n", key)
	}
	return text
}

// cleanUp removes what a failed restore has created, so that the folders are empty again. Errors are ignored, because
// the next attempt reports any file that is in its way.
func (r *restoring) cleanUp(keyFilesByPath map[string][]byte) {
	for path := range keyFilesByPath {
		_ = os.Remove(path)
	}
	_ = os.Remove(filepath.Join(r.OMDir, securemode.Marker))
	_ = os.Remove(filepath.Join(r.OMDir, raftnode.BuildingDir))
	_ = os.Remove(filepath.Join(r.OMDir, "in_use.lock"))

	// For a cluster, om's directory is the user's own. On a single machine, we have created it in a data folder.
	if !r.isForCluster() {
		_ = os.Remove(r.OMDir)
	}
}

// makeEmptyFolders prepares the folders that a store is restored into, and returns the free bytes of each. It creates
// missing folders. An existing folder may contain only the ignored names.
func makeEmptyFolders(folders, ignored []string) (free []uint64, err error) {
	var devices []uint64
	foldersOnDevice := map[uint64]uint64{}
	for _, dir := range folders {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return !slices.Contains(ignored, e.Name()) })
		if i >= 0 {
			return nil, fmt.Errorf("%s has %q: a store is restored only into empty folders", dir, entries[i].Name())
		}

		// If the folder's disk is not mounted, the restore would fill the file system beneath the mount point.
		const systemFstab = ""
		if err := disks.CheckMounted(dir, systemFstab); err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		if err := atomicfile.MkdirAll(dir, 0o750); err != nil {
			return nil, err
		}

		var stat syscall.Stat_t
		if err := syscall.Stat(dir, &stat); err != nil {
			return nil, err
		}
		usage, err := vfs.Disk{}.Usage(dir)
		if err != nil {
			return nil, err
		}
		device := uint64(stat.Dev) //nolint:unconvert // the type of Dev depends on the platform
		free = append(free, usage.Free)
		devices = append(devices, device)
		foldersOnDevice[device]++
	}

	// Folders on the same file system have all reported the same free space. Give each an equal share.
	for i, device := range devices {
		free[i] /= foldersOnDevice[device]
	}
	return free, nil
}
