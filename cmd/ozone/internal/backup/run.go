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

func newRunCommand(s *cli.Session) *cobra.Command {
	var create, withoutKeys bool
	cmd := &cobra.Command{
		Use:   "run <repository>",
		Short: "Add a restore point to a backup",
		Long: `Add a restore point with the current state of the running store to a backup. Only new objects
are sent, with all metadata. Then check the backup, and delete the restore points that are older
than mini.backup.keep (30 days). An interrupted run continues where it was.

  export OZONE_BACKUP_PASSWORD=...
  ozone backup run --new /mnt/usb/store1     # the first time
  ozone backup run /mnt/usb/store1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			// Most of the memory is buffers and lists without pointers, so collecting it often costs little.
			oldPercent := debug.SetGCPercent(15)
			defer debug.SetGCPercent(oldPercent)
			settings, err := s.OutgoingConfig()
			if err != nil {
				return err
			}
			return withStore(cmd.Context(), s, func(store backup.Store, om string) error {
				if err := checkNoCopy(localStore(s, om)); err != nil {
					return err
				}
				if store.EncryptionKeys, err = encryptionKeys(s, settings, om); err != nil {
					return withCode(err)
				}
				if err := compareKeys(cmd.Context(), &store, withoutKeys); err != nil {
					return err
				}
				cfg, err := backup.FromConf(settings)
				if err != nil {
					return err
				}
				cfg.Memory = cfg.Memory.Gateway() // the command often runs in the container of the store
				err = runAsOwner(cmd.Context(), s, store, cfg, args[0], create)
				if err != nil || withoutKeys {
					return withCode(err)
				}
				return store.TryKeys(cmd.Context()) // only now, because a lost key must not prevent the backup
			})
		},
	}
	cmd.Flags().BoolVar(&create, "new", false, "begin a new backup if the repository is empty")
	cmd.Flags().BoolVar(&withoutKeys, "without-keys", false, "do without the keys of server-side encryption")
	return cmd
}

// runAsOwner makes a restore point. The files in a folder go to its owner, whose server may continue the backup.
func runAsOwner(ctx context.Context, s *cli.Session, store backup.Store, cfg backup.Config, repository string,
	create bool) error {
	write := func() error {
		repo, err := backup.OpenForWriting(ctx, cfg.BackendOptions(repository), create)
		if err != nil {
			return err
		}
		return run(ctx, s, store, repo, cfg)
	}
	if _, err := os.Stat(repository); err != nil { // a bucket, or a new folder
		return write()
	}
	return cli.AsOwner(repository, write)
}

// localStore returns the store with an om if that store runs on this machine, and otherwise the zero value.
func localStore(s *cli.Session, om string) discovery.Store {
	for _, r := range discovery.Find(s.Running) {
		if cli.SameOM(r.OM, om) || slices.Contains(slices.Collect(maps.Values(r.Cluster)), om) {
			return r
		}
	}
	return discovery.Store{}
}

// checkNoCopy keeps a copy of a store from adding the newest restore point to the backup of its original.
func checkNoCopy(local discovery.Store) error {
	if local.Data == "" {
		return nil
	}
	if isCopy, err := presence.Exists(filepath.Join(local.Data, disks.CopyFile)); !isCopy {
		return err
	}
	return ozerr.New(ozerr.InvalidRequest, "the store in %s is a copy, which makes no backups. If it replaces its "+
		"original for good, delete the file %s in each of its folders, and restart it", local.Data, disks.CopyFile)
}

// withStore connects to the store, and calls f with it and the address of its first om.
func withStore(ctx context.Context, s *cli.Session, f func(store backup.Store, om string) error) error {
	addresses, key, err := s.OMs("")
	if err != nil {
		return err
	}
	// This connection only serves to fail at once if no store runs. The backup needs a client of each single om.
	_, disconnect, err := s.Connect(ctx, addresses, key)
	if err != nil {
		return err
	}
	network := rpc.ClientOptions{Key: key}
	om, err := omclient.New(addresses, omclient.Options{RPC: network})
	disconnectErr := disconnect()
	if err := errors.Join(err, disconnectErr); err != nil {
		return err
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	c := client.New(om, nodes, client.DefaultConfig())
	err = f(backup.Store{Client: c, OMs: ombackup.AsSources(om.OMs())}, addresses[0])
	closeErr := errors.Join(c.Close(), nodes.Close(), om.Close())
	return cmp.Or(err, closeErr)
}

// encryptionKeys returns the configured keys, or else those in the folder of the store that runs on this machine. It
// refuses damaged keys, because a restore could not read the encrypted objects.
func encryptionKeys(s *cli.Session, settings *conf.Config, om string) ([]byte, error) {
	keys, err := backup.EncryptionKeys(settings)
	source := "the configured keys of server-side encryption"
	noneConfigured := keys == nil && err == nil
	local := localStore(s, om)
	if noneConfigured && local.EncryptionKeys != "" {
		source = local.EncryptionKeysFile()
		keys, err = os.ReadFile(source)
	}
	if keys == nil || err != nil {
		return nil, err
	}
	if _, err := sse.ParseKeyring(keys); err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return keys, nil
}

// compareKeys checks that the backup will get every encryption key that a running gateway uses. On the way, it parses
// store.EncryptionKeys into store.Keyring. optional is --without-keys: it accepts that no keys are known here, or
// that no gateway runs.
func compareKeys(ctx context.Context, store *backup.Store, optional bool) error {
	if store.EncryptionKeys == nil && optional {
		return nil
	} else if store.EncryptionKeys == nil {
		return ozerr.New(ozerr.InvalidArgument, "the keys of server-side encryption are not known here: "+
			"set OZONE_SSE_KEYS or ozone.s3g.sse.key.file, or add --without-keys if there are none")
	}
	ring, err := sse.ParseKeyring(store.EncryptionKeys)
	if err != nil {
		return err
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

// run makes a restore point and checks the backup. It repeats both if another round may succeed.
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
	var total uint64
	for attempt := 1; ; attempt++ {
		acceptLost := attempt == attempts // the last round makes its point even without the unreadable blocks
		err := w.Round(ctx, acceptLost)
		sent, _ := w.Progress()
		total += sent
		c, checkErr := w.Check(ctx) // also after a failure, because it may free space
		lacksData := errors.Is(err, backup.ErrUnreadable) || len(c.Damage) > 0
		mayFitNow := err != nil && c.Pruned > 0
		again := lacksData || mayFitNow
		err = cmp.Or(err, checkErr)
		for _, name := range c.MendedKeys {
			fmt.Fprintf(s.Err, "Warning: %s/%s was damaged, and is written again.\n", repo, name)
		}
		for _, damage := range c.Damage {
			fmt.Fprintf(s.Err, "Warning: %v. It is replaced, but older restore points may be incomplete.\n", damage)
			err = cmp.Or(err, damage)
		}
		switch {
		case err == nil:
			bar.Close()
			if len(cfg.Exclude) > 0 {
				fmt.Fprintf(s.Err, "Note: the backup %s.\n", w.DescribeExcluded(ctx))
			}
			return s.Printf("Backed up the state of %s to %s; %s of objects were sent.\n", timeOf(w.Last()), repo,
				humanize.IBytes(total))
		case !again || attempt == attempts:
			return err
		}
	}
}
