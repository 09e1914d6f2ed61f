package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// newSafemodeCommand returns the command group "ozone admin safemode".
//
// Its commands print Apache Ozone's messages, such as "SCM is out of safe mode", so that existing scripts keep working.
// This store has no SCM (Ozone's Storage Container Manager), which is why the help text explains the word.
func newSafemodeCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("safemode", "Show whether the cluster accepts writes",
		`Show whether the cluster accepts writes: the metadata server answers and enough datanodes are
healthy. The output is Ozone's, where the SCM manages the datanodes.

  ozone admin safemode status
  ozone admin safemode wait -t 60 --min-datanodes 3`,
		newSafemodeStatusCommand(s), newSafemodeWaitCommand(s))
}

func minimumFlag(cmd *cobra.Command, minimum *int) {
	cmd.Flags().IntVar(minimum, "min-datanodes", 1, "number of healthy datanodes that are needed")
}

func newSafemodeStatusCommand(s *cli.Session) *cobra.Command {
	var minimum int
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether the cluster accepts writes",
		Long: `Show whether the cluster accepts writes, and with --verbose the reason.

  ozone admin safemode status --verbose`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			_, err := printSafemode(ctx, s, minimum, c)
			return err
		}),
	}
	minimumFlag(cmd, &minimum)
	return cmd
}

// printSafemode prints in Ozone's words whether the cluster accepts writes, and returns that answer. The cluster needs
// at least minHealthy healthy datanodes, and must be neither in safe mode nor full.
func printSafemode(ctx context.Context, s *cli.Session, minHealthy int, c cli.Cluster) (ready bool, err error) {
	nodes, err := c.ListNodes(ctx)
	if err != nil {
		return false, err
	}
	healthyCount := 0
	for _, n := range nodes {
		if n.Health == healthy {
			healthyCount++
		}
	}
	status, err := c.Status(ctx)
	if err != nil {
		return false, err
	}
	obstacleIndex := slices.IndexFunc(status.Problems, func(p client.Problem) bool {
		return p.Is(problems.SafeMode) || p.Is(problems.StoreFull)
	})
	hasObstacle := obstacleIndex >= 0
	hasEnoughNodes := healthyCount >= minHealthy
	ready = hasEnoughNodes && !hasObstacle

	state := "in"
	if ready {
		state = "out of"
	}
	fmt.Fprintf(s.Out, "SCM is %s safe mode.\n", state)
	if s.Verbose {
		fmt.Fprintf(s.Out, "validated:%t, DataNodeSafeModeRule, registered datanodes (=%d), "+
			"healthy datanodes (=%d) >= required datanodes (=%d)\n", hasEnoughNodes, len(nodes), healthyCount,
			minHealthy)
		if hasObstacle {
			fmt.Fprintln(s.Out, status.Problems[obstacleIndex].Meaning)
		}
	}
	return ready, nil
}

func newSafemodeWaitCommand(s *cli.Session) *cobra.Command {
	var minimum, seconds int
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until the cluster accepts writes",
		Long: `Wait until the cluster accepts writes. The command fails after the timeout.

  ozone admin safemode wait -t 60 && ./load.sh`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return waitOutOfSafemode(cmd.Context(), s, minimum, time.Duration(seconds)*time.Second)
		},
	}
	cmd.Flags().IntVarP(&seconds, "timeout", "t", 30, "wait at most this many `seconds`")
	minimumFlag(cmd, &minimum)
	return cmd
}

// waitOutOfSafemode polls until the cluster accepts writes and has at least minimum healthy datanodes. Errors are
// retried until the timeout too, because om may not be up yet.
func waitOutOfSafemode(ctx context.Context, s *cli.Session, minimum int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		ready := false
		err := s.WithCluster(ctx, "", func(ctx context.Context, c cli.Cluster) (err error) {
			ready, err = printSafemode(ctx, s, minimum, c)
			return err
		})
		if ready && err == nil {
			return nil
		}
		if !ticks.Sleep(ctx, time.Second) {
			if err != nil {
				return err
			}
			return ozerr.New(ozerr.Timeout, "still in safe mode after %s", timeout)
		}
	}
}
