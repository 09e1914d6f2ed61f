package admin

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func newReplicationManagerCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("replicationmanager", "Start and stop the replication manager",
		`Start and stop the replication manager, which restores lost replicas and removes excess
ones.

  ozone admin replicationmanager status`,
		newReplicationManagerStatusCommand(s),
		newReplicationManagerStartCommand(s),
		newReplicationManagerStopCommand(s))
}

func newReplicationManagerStatusCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show whether the replication manager is running",
		Long: `Show whether the replication manager is running. It restores lost replicas.

  ozone admin replicationmanager status`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			manager, err := c.Replication(ctx)
			if err != nil {
				return err
			}
			state := "Not Running"
			if manager.Running {
				state = "Running"
			}
			return s.Printf("ReplicationManager is %s.\n", state)
		}),
	}
}

func newReplicationManagerStartCommand(s *cli.Session) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "start", Short: "Start the replication manager",
		Long: `Start the replication manager. It runs on the leading metadata server; a new
leader starts it again.

  ozone admin replicationmanager start`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			if dryRun { // show what the manager would do in the cluster as it is
				return printPlan(ctx, c, nil /* no assumed changes */, s.Out)
			}
			const enabled = true
			err := c.RunReplication(ctx, enabled)
			return s.PrintIfOK(err, "Starting ReplicationManager...\n")
		}),
	}
	dryRunFlag(cmd.Flags(), &dryRun)
	return cmd
}

func newReplicationManagerStopCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "stop", Short: "Stop the replication manager",
		Long: `Stop the replication manager. It runs on the leading metadata server; a new
leader starts it again.

  ozone admin replicationmanager stop`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			const enabled = false
			err := c.RunReplication(ctx, enabled)
			return s.PrintIfOK(err, "Stopping ReplicationManager...\n")
		}),
	}
}
