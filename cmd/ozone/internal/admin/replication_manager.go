package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func newReplicationManagerCommand(s *cli.Session) *cobra.Command {
	var dryRun bool
	newStartOrStop := func(name, short, confirmation string, start bool) *cobra.Command {
		return &cobra.Command{
			Use: name, Short: short,
			Long: short + `. It runs on the leading metadata server; a new
leader starts it again.

  ozone admin replicationmanager ` + name,
			RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
				if dryRun {
					return printPlan(ctx, c, nil, s.Out)
				}
				if err := c.RunReplication(ctx, start); err != nil {
					return err
				}
				return s.Printf("%s\n", confirmation)
			}),
		}
	}
	status := &cobra.Command{
		Use: "status", Short: "Show whether the replication manager is running",
		Long: `Show whether the replication manager is running. It restores lost replicas.

  ozone admin replicationmanager status`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			r, err := c.Replication(ctx)
			if err != nil {
				return err
			}
			state := "Not Running"
			if r.Running {
				state = "Running"
			}
			return s.Printf("ReplicationManager is %s.\n", state)
		}),
	}
	start := newStartOrStop("start", "Start the replication manager", "Starting ReplicationManager...", true)
	dryRunFlag(start.Flags(), &dryRun)
	return cli.NewGroup("replicationmanager", "Start and stop the replication manager",
		`Start and stop the replication manager, which restores lost replicas and removes excess
ones.

  ozone admin replicationmanager status`,
		status,
		start,
		newStartOrStop("stop", "Stop the replication manager", "Stopping ReplicationManager...", false))
}
