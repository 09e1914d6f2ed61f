package admin

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newOMBackupCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "backup <directory>",
		Short: "Copy the metadata of the running cluster to a file",
		Long: `Copy the metadata of the running cluster to a new file in a directory. The copy has every
change that was acknowledged before the command. It is verified before it gets its name. The
objects' bytes are not in it: they are on the datanodes.

  ozone admin om backup /backups`,
		RunE: func(cmd *cobra.Command, args []string) error {
			oms, err := connectToOMs(s)
			if err != nil {
				return err
			}
			err = backupOM(cmd.Context(), s, oms, args[0])
			return errors.Join(err, oms.Close())
		},
	}
}

// connectToOMs connects to the configured oms, for requests that each of them answers.
func connectToOMs(s *cli.Session) (*omclient.Client, error) {
	addresses, key, err := s.OMs("")
	if err != nil {
		return nil, err
	}
	return omclient.New(addresses, omclient.Options{RPC: rpc.ClientOptions{Key: key}})
}

// backupOM copies the metadata into dir, from the first om that can deliver it.
func backupOM(ctx context.Context, s *cli.Session, oms *omclient.Client, dir string) error {
	// A restore refuses a folder that has backups in an older format, so a new backup there would be useless.
	if _, err := ombackup.List(dir); errors.Is(err, dataformat.ErrOlder) {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "back up the metadata")
	}
	// A backup that reaches the raft index minIndex has every change that was acknowledged before this call.
	sources, minIndex, hasLeader := ombackup.Sources(ctx, oms.OMs())
	if len(sources) == 0 {
		return ozerr.New(ozerr.Unavailable,
			"no metadata server answers: is one running, and is its address configured? (--om host:port names one)")
	}
	if !hasLeader {
		fmt.Fprintln(s.Err, "Warning: no metadata server leads at the moment. The backup may lack the newest changes.")
	}
	var lastErr error
	for _, om := range sources {
		path, h, err := ombackup.Fetch(ctx, om, &ompb.GetBackup{AtLeast: minIndex}, dir, nil)
		if err == nil {
			return describeBackup(s, path, h)
		}
		lastErr = err
	}
	return ozerr.Wrap(ozerr.CodeOf(lastErr), lastErr, "back up the metadata")
}

func describeBackup(s *cli.Session, path string, h ombackup.Header) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "%s\n%s of cluster %s, from %s at entry %d, verified.\n",
		path, humanize.IBytes(uint64(info.Size())), h.Cluster, h.OM, h.Index)
	if h.Secure {
		fmt.Fprintln(s.Out, "Keep copies of secret.key and admin.key elsewhere. "+
			"They are not in the backup, and S3 secrets cannot be read without secret.key.")
	}
	return nil
}
