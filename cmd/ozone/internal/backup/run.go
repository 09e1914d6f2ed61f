package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/server"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// attempts is how many rounds the command makes at most. Each has less to send than the one before.
const attempts = 3

// runOptions are the flags of "ozone backup run".
type runOptions struct{ create, withoutKeys bool }

func newRunCommand(s *cli.Session) *cobra.Command {
	var o runOptions
	cmd := &cobra.Command{
		Use:   "run <repository>",
		Short: "Add a restore point to a backup",
		Long: `Add a restore point with the current state of the running store to a backup. Only new objects
are sent, with all metadata. Then check the backup, and delete the restore points that are older
than mini.backup.keep (30 days). An interrupted run continues where it was.

  export OZONE_BACKUP_PASSWORD=...
  ozone backup run --new /mnt/usb/store1     # the first time
  ozone backup run /mnt/usb/store1`,
		PreRunE: parseRepository,
		RunE: func(cmd *cobra.Command, args []string) error {
			// Save memory with frequent garbage collections. They are cheap, because most of the heap has no pointers.
			oldPercent := debug.SetGCPercent(15)
			defer debug.SetGCPercent(oldPercent)
			settings, err := s.OutgoingConfig()
			if err != nil {
				return err
			}
			return withStore(cmd.Context(), s, func(store runningStore) error {
				return o.backUp(cmd.Context(), s, settings, store.Store, store.om, args[0])
			})
		},
	}
	cmd.Flags().BoolVar(&o.create, "new", false, "begin a new backup if the repository is empty")
	cmd.Flags().BoolVar(&o.withoutKeys, "without-keys", false, "do without the keys of server-side encryption")
	return cmd
}

// backUp adds a restore point of store, including its encryption keys, to the backup in repository.
func (o runOptions) backUp(ctx context.Context, s *cli.Session, settings *conf.Config, store backup.Store,
	omAddress, repository string) error {
	// A clone of a store must not write to the backup of its original.
	if err := checkStoreIsOriginal(localStore(s, omAddress)); err != nil {
		return err
	}
	if err := o.loadEncryptionKeys(ctx, s, settings, &store, omAddress); err != nil {
		return err
	}
	if err := o.writeRestorePoint(ctx, s, settings, store, repository); err != nil {
		return err
	}

	if o.withoutKeys { // the user accepts that keys may be missing
		return nil
	}
	// Test the keys against the objects last, because a lost key must not prevent the backup.
	return store.TryKeys(ctx)
}

// loadEncryptionKeys puts the keys of server-side encryption into store, so that they become part of the backup. It
// then checks that they include every key that the running gateways use.
func (o runOptions) loadEncryptionKeys(ctx context.Context, s *cli.Session, settings *conf.Config, store *backup.Store,
	omAddress string) error {
	keys, err := encryptionKeys(s, settings, omAddress)
	if err != nil {
		return withErrorCode(err)
	}
	store.EncryptionKeys = keys
	// With --without-keys, the check passes even if no keys were found or no gateway runs. Keys that were found are
	// still backed up.
	return checkKeysMatchGateways(ctx, store, o.withoutKeys)
}

// writeRestorePoint opens the backup in repository, and adds the current state of store to it.
func (o runOptions) writeRestorePoint(ctx context.Context, s *cli.Session, settings *conf.Config, store backup.Store,
	repository string) error {
	cfg, err := backup.FromConf(settings)
	if err != nil {
		return err
	}
	// The command often shares a container with the store, so it takes only part of the memory: as much as a gateway.
	cfg.Memory = cfg.Memory.Gateway()

	// Write as the Unix user who owns the repository. A server that runs as this user may continue the backup later,
	// and must be able to open the new files.
	err = asRepositoryOwner(repository, func() error {
		repo, err := backup.OpenForWriting(ctx, cfg.BackendOptions(repository), o.create)
		if err != nil {
			return err
		}
		return run(ctx, s, store, repo, cfg) // makes the actual backup
	})
	return withErrorCode(err) // a failed command must print "CODE message"
}

// asRepositoryOwner calls write as the Unix user who owns the folder of a backup repository.
//
// This matters when the command runs as root. A server that runs as the folder's owner may continue the backup later,
// and must be able to open the new files.
func asRepositoryOwner(repository string, write func() error) error {
	if _, err := os.Stat(repository); err != nil {
		return write() // there is no owner: the repository is a bucket, or a folder that does not exist yet
	}
	return cli.AsOwner(repository, write)
}

// localStore looks among the stores that run on this machine for the one that has an om at omAddress. It returns the
// zero value if there is no such store.
func localStore(s *cli.Session, omAddress string) discovery.Store {
	runningStores := discovery.Find(s.Running)
	for _, store := range runningStores {
		clusterSettings := slices.Collect(maps.Values(store.Cluster)) // include the addresses of all oms of a cluster
		if cli.SameOM(store.OM, omAddress) || slices.Contains(clusterSettings, omAddress) {
			return store
		}
	}
	return discovery.Store{}
}

// checkStoreIsOriginal keeps a copy of a store from adding the newest restore point to the backup of its original.
func checkStoreIsOriginal(local discovery.Store) error {
	if local.Data == "" {
		return nil // the store does not run on this machine, so we cannot look at its folders
	}
	if isCopy, err := presence.Exists(filepath.Join(local.Data, disks.CopyFile)); !isCopy {
		return err
	}
	return ozerr.New(ozerr.InvalidRequest, "the store in %s is a copy, which makes no backups. If it replaces its "+
		"original for good, delete the file %s in each of its folders, and restart it", local.Data, disks.CopyFile)
}

// runningStore is the store that a command has found.
type runningStore struct {
	backup.Store
	om       string // the address of its first om
	isSecure bool
}

// withStore connects to the store, calls use, and disconnects.
func withStore(ctx context.Context, s *cli.Session, use func(runningStore) error) error {
	addresses, key, err := s.OMs("")
	if err != nil {
		return err
	}

	// Probe the store with an ordinary connection, which fails at once if no store runs.
	_, closeProbe, err := s.Connect(ctx, addresses, key)
	if err != nil {
		return err
	}
	if err := closeProbe(); err != nil {
		return err
	}

	// A backup must talk to each om individually, which an ordinary connection cannot do. So build our own client.
	network := rpc.ClientOptions{Key: key}
	om, err := omclient.New(addresses, omclient.Options{RPC: network})
	if err != nil {
		return err
	}
	datanodes := dnclient.NewPool(dnclient.Options{RPC: network})
	c := client.New(om, datanodes, client.DefaultConfig())

	err = use(runningStore{
		Store: backup.Store{Client: c, OMs: ombackup.AsSources(om.OMs())}, om: addresses[0], isSecure: len(key) > 0,
	})
	closeErr := errors.Join(c.Close(), datanodes.Close(), om.Close())
	return cmp.Or(err, closeErr)
}

// encryptionKeys returns the configured keys, or else those in the folder of the store that runs on this machine, or
// else MinIO's. It refuses damaged keys, because a restore could not read the encrypted objects.
func encryptionKeys(s *cli.Session, settings *conf.Config, om string) ([]byte, error) {
	keys, err := backup.EncryptionKeys(settings)
	source := "the configured keys of server-side encryption"
	noneConfigured := keys == nil && err == nil
	local := localStore(s, om)
	if noneConfigured && local.EncryptionKeys != "" {
		source = local.EncryptionKeysFile()
		keys, err = backup.ReadKeyFile(source)
	} else if noneConfigured {
		source = "MINIO_KMS_SECRET_KEY"
		keys, err = minIOKeys(s.Vars, settings.Clone())
	}
	if keys == nil || err != nil {
		return nil, err
	}
	if _, err := sse.ParseKeyring(keys); err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return keys, nil
}

// minIOKeys returns the keys that "ozone server" would take from vars, or nil. It adds them to settings.
func minIOKeys(vars []string, settings *conf.Config) ([]byte, error) {
	values, err := server.KeySettings(vars)
	if err != nil {
		return nil, err
	}
	if err := settings.SetDefaults(values); err != nil {
		return nil, err
	}
	return backup.EncryptionKeys(settings)
}

// checkKeysMatchGateways checks that the backup will get every encryption key that a running gateway uses. On the way,
// it parses store.EncryptionKeys into store.Keyring. optional is --without-keys: it accepts that no keys are known
// here, or that no gateway runs.
func checkKeysMatchGateways(ctx context.Context, store *backup.Store, optional bool) error {
	if store.EncryptionKeys == nil && optional {
		return nil
	}
	var ring *sse.Keyring // nil has no keys, which is enough for a store that has none either
	if store.EncryptionKeys != nil {
		var err error
		if ring, err = sse.ParseKeyring(store.EncryptionKeys); err != nil {
			return err
		}
	}
	store.Keyring = ring
	gateways, err := store.CompareKeys(ctx)
	if err != nil {
		return err
	}
	if gateways == 0 && !optional {
		return ozerr.New(ozerr.Unavailable, "no gateway runs, so it is unknown which keys of server-side encryption "+
			"the store uses: start a gateway, or add --without-keys")
	}
	return nil
}

// run makes a restore point and checks the backup. After a failure it tries again, if another attempt may succeed.
func run(ctx context.Context, s *cli.Session, store backup.Store, repo *backend.Backend, cfg backup.Config) error {
	w, err := backup.NewWriter(ctx, store, repo, cfg)
	if err != nil {
		return err
	}
	bar := cli.NewProgress(s.Err, -1, "backing up")
	defer bar.Close()
	stopUpdates := ticks.Start(200*time.Millisecond, func(time.Time) {
		sent, _ := w.Progress()
		bar.Set(int64(sent))
	})
	defer stopUpdates()

	var totalSent uint64
	for attempt := 1; ; attempt++ {
		isLast := attempt == attempts
		sent, worthRetrying, err := writeAndCheck(ctx, s, w, repo, isLast)
		totalSent += sent
		if err == nil {
			break
		}
		if isLast || !worthRetrying {
			return err
		}
	}

	bar.Close() // before the summary is printed
	if len(cfg.Exclude) > 0 {
		fmt.Fprintf(s.Err, "Note: the backup %s.\n", w.DescribeExcluded(ctx))
	}
	return s.Printf("Backed up the state of %s to %s; %s of objects were sent.\n", timeOf(w.Last()), repo,
		humanize.IBytes(totalSent))
}

// writeAndCheck makes one attempt to write a restore point, and then checks the backup for damage. It returns the first
// problem of either step, and whether another attempt may go better.
func writeAndCheck(ctx context.Context, s *cli.Session, w *backup.Writer, repo *backend.Backend,
	isLastAttempt bool) (sentBytes uint64, worthRetrying bool, _ error) {
	acceptLost := isLastAttempt // a point without the unreadable blocks is better than no point
	writeErr := w.Round(ctx, acceptLost)
	sentBytes, _ = w.Progress()

	// Check even after a failure: the check also prunes expired files, which frees space.
	checked, checkErr := w.Check(ctx)
	for _, name := range checked.MendedKeys {
		fmt.Fprintf(s.Err, "Warning: %s/%s was damaged, and is written again.\n", repo, name)
	}
	for _, damage := range checked.Damage {
		fmt.Fprintf(s.Err, "Warning: %v. It is replaced, but older restore points may be incomplete.\n", damage)
	}

	needsResending := errors.Is(writeErr, backup.ErrUnreadable) || len(checked.Damage) > 0
	mayFitNow := writeErr != nil && checked.Pruned > 0
	firstDamage := cmp.Or(checked.Damage...)
	return sentBytes, needsResending || mayFitNow, cmp.Or(writeErr, checkErr, firstDamage)
}
