package admin

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newRestoreSettingCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "restore-setting <bucket> <setting> <change>",
		Short: "Restore a setting that a revoked key has changed",
		Long: `Give a setting of a bucket exactly the value that it had before a change, even if that value allows more.
"ozone admin revoke" prints this command with the number of the change.

  ozone admin restore-setting photos policy 1207`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			change, err := strconv.ParseUint(args[2], 10, 64)
			if err != nil {
				return cli.Usagef("%q is not the number of a change", args[2])
			}
			err = c.RestoreSetting(ctx, client.S3Bucket(args[0]), args[1], change)
			return s.PrintIfOK(err, "Restored.\n")
		}),
	}
}
