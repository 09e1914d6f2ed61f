package sh

import (
	"context"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newVolumeCommand(s *cli.Session) *cobra.Command {
	cmd := cli.NewGroup("volume", "Create, list, show and delete volumes",
		`Create, list, show and delete volumes.

  ozone sh volume create vol1
  ozone sh volume list`,
		newVolumeCreateCommand(s), newVolumeListCommand(s), newVolumeInfoCommand(s), newVolumeDeleteCommand(s),
		newACLCommand(s, "volume", "vol1", cli.ParseVolume, volumeACL))
	cmd.AddCommand(cli.NewQuotaCommands(s, cli.QuotaTarget{
		Kind: "volume", Argument: "volume-uri", Example: "sh volume %s vol1",
		Parse: func(arg string) (client.UsageScope, string, error) {
			a, err := cli.ParseVolume(arg)
			return client.UsageScope{Volume: a.Volume}, a.Host, err
		},
	})...)
	cmd.Aliases = []string{"vol"}
	return cmd
}

func newVolumeCreateCommand(s *cli.Session) *cobra.Command {
	var owner string
	var quota client.QuotaChange
	cmd := &cobra.Command{
		Use:   "create <volume-uri>",
		Short: "Create a volume",
		Long: `Create a volume. It prints nothing on success.

  ozone sh volume create vol1
  ozone sh volume create o3://om.example.com/vol1 -u alice
  ozone sh volume create vol1 --space-quota 10GB`,
		RunE: s.OnURI(cli.ParseVolume, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			if err := c.CreateVolume(ctx, a.Volume, owner); err != nil {
				return err
			}
			if quota.Bytes == nil && quota.Objects == nil {
				return nil
			}
			if _, err := c.SetQuota(ctx, client.UsageScope{Volume: a.Volume}, quota); err != nil {
				return ozerr.Wrap(ozerr.CodeOf(err), err, "volume %s exists now, but without a quota", a.Volume)
			}
			return nil
		}),
	}
	cmd.Flags().StringVarP(&owner, "user", "u", "", "owner of the volume (default: you)")
	cli.QuotaFlags(cmd.Flags(), &quota)
	return cmd
}

func newVolumeListCommand(s *cli.Session) *cobra.Command {
	var o listOptions
	var owner string
	cmd := &cobra.Command{
		Use:     "list [o3://host:port/]",
		Aliases: []string{"ls"},
		Short:   "List volumes",
		Long: `List volumes as a JSON array, in order of name.

  ozone sh volume list
  ozone sh volume list -p test- -a | jq -r '.[].name'`,
		RunE: s.OnURI(cli.ParseRoot, func(ctx context.Context, _ cli.URI, c cli.Cluster, _ []string) error {
			volumes := cli.Volumes(ctx, c, o.prefix)
			if owner != "" {
				volumes.Keep = func(v client.Volume) bool { return v.Owner == owner }
			}
			return printPages(s, o, volumes, volumeJSONOf)
		}),
	}
	o.addFlags(cmd, "volumes")
	cmd.Flags().StringVarP(&owner, "user", "u", "", "list only volumes of this owner")
	return cmd
}

func newVolumeInfoCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "info <volume-uri>",
		Short: "Show a volume",
		Long: `Show a volume as a JSON object.

  ozone sh volume info vol1`,
		RunE: s.OnURI(cli.ParseVolume, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			v, err := c.GetVolume(ctx, a.Volume)
			if err != nil {
				return err
			}
			return cli.PrintJSON(s.Out, volumeJSONOf(v))
		}),
	}
}

func newVolumeDeleteCommand(s *cli.Session) *cobra.Command {
	var recursive, yes bool
	var threads int
	cmd := &cobra.Command{
		Use:   "delete <volume-uri>",
		Short: "Delete a volume",
		Long: `Delete a volume. It must be empty, unless -r is given: that deletes its contents first.

  ozone sh volume delete vol1
  ozone sh volume delete -r -y vol1`,
		RunE: s.OnURI(cli.ParseVolume, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			if recursive && a.Volume == cli.S3Volume {
				return ozerr.New(ozerr.InvalidArgument,
					"%s shows the buckets of many volumes: delete each bucket", a.Volume)
			}
			if recursive {
				v, err := c.GetVolume(ctx, a.Volume)
				if err != nil {
					return err
				}
				if err := checkNoSnapshotsInVolume(ctx, a.Volume, c); err != nil {
					return err
				}
				if !yes {
					what := "the volume " + a.Volume + " with every bucket and key in it"
					if err := cli.ConfirmBuckets(s, what); err != nil {
						return err
					}
				}
				bar := cli.NewCounter(s.Err, int64(v.Usage.Objects), "delete "+v.Name)
				defer bar.Close()
				if err := deleteBuckets(ctx, a.Volume, threads, c, bar); err != nil {
					return err
				}
			}
			return s.PrintIfOK(c.DeleteVolume(ctx, a.Volume), "Volume %s is deleted\n", a.Volume)
		}),
	}
	f := cmd.Flags()
	f.BoolVarP(&recursive, "recursive", "r", false, "delete its buckets and keys too")
	f.BoolVarP(&yes, "yes", "y", false, "with -r: do not ask for confirmation")
	cli.PositiveFlag(f, &threads, "thread-count", "t", 4, "with -r: number of buckets deleted concurrently")
	return cmd
}

// checkNoSnapshotsInVolume returns an error if a bucket has snapshots, so that the others are not deleted in vain.
func checkNoSnapshotsInVolume(ctx context.Context, volume string, c cli.Cluster) error {
	return cli.Buckets(ctx, c, volume, "").Each(checkNoSnapshots)
}

// deleteBuckets deletes every bucket of the volume, page by page. It fails with BUCKET_NOT_EMPTY if
// keys are written meanwhile.
func deleteBuckets(ctx context.Context, volume string, threads int, c cli.Cluster, bar cli.Progress) error {
	for {
		// Each listing starts at the beginning, because the buckets of the page before are gone.
		page, truncated, err := c.ListBuckets(ctx, client.ListBucketsOptions{Volume: volume, Limit: cli.ListPage})
		if err != nil {
			return err
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(threads)
		for _, b := range page {
			ref := b.Ref()
			g.Go(func() error {
				if err := checkNoSnapshots(b); err != nil {
					return err
				}
				if err := emptyBucket(ctx, ref, c, bar); err != nil {
					return err
				}
				return c.DeleteBucket(ctx, ref, "")
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
		if !truncated {
			return nil
		}
	}
}

// volumeJSON uses Ozone's field names. Volumes have no access control lists.
type volumeJSON struct {
	Metadata         map[string]string `json:"metadata"`
	Name             string            `json:"name"`
	Admin            string            `json:"admin"`
	Owner            string            `json:"owner"`
	UsedBytes        uint64            `json:"usedBytes"` // not in Ozone
	QuotaInBytes     int64             `json:"quotaInBytes"`
	QuotaInNamespace int64             `json:"quotaInNamespace"`
	UsedNamespace    uint64            `json:"usedNamespace"`
	CreationTime     cli.Time          `json:"creationTime"`
	ModificationTime cli.Time          `json:"modificationTime"`
	ACLs             []string          `json:"acls"`
}

func volumeJSONOf(v client.Volume) volumeJSON {
	return volumeJSON{
		Metadata: map[string]string{}, Name: v.Name, Admin: v.Admin, Owner: v.Owner,
		UsedBytes:    v.Usage.Bytes,
		QuotaInBytes: cli.QuotaJSON(v.Usage.QuotaBytes), QuotaInNamespace: cli.QuotaJSON(v.Usage.QuotaObjects),
		UsedNamespace: v.Buckets,
		CreationTime:  cli.Time(v.Created), ModificationTime: cli.Time(v.Modified), ACLs: []string{},
	}
}
