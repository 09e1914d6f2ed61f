package admin

import (
	"context"
	"fmt"
	"io"
	"math"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newBalancerCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("containerbalancer", "Balance the use of datanodes",
		`Balance the use of datanodes by moving containers between them.

  ozone admin containerbalancer start -t 5
  ozone admin containerbalancer status`,
		newBalancerStartCommand(s), newBalancerStopCommand(s), newBalancerStatusCommand(s))
}

func newBalancerStartCommand(s *cli.Session) *cobra.Command {
	var threshold float64
	var gigabytes uint64
	var dryRun bool
	cmd := &cobra.Command{
		Use: "start", Short: "Start the container balancer",
		Long: `Start the container balancer. It moves closed containers from fuller to emptier datanodes. It
ends when all datanodes are near the average, when no container can be moved, or when another
metadata server becomes leader.

  ozone admin containerbalancer start --threshold 5`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			isOutOfRange := threshold < 0 || threshold >= 100
			if isOutOfRange || math.IsNaN(threshold) {
				return cli.Usagef("--threshold must be between 0 and 100, not %g", threshold)
			}
			fraction := threshold / 100
			maxBytes := gigabytes * humanize.GiByte
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				if dryRun {
					b := &ompb.Balancer{Threshold: fraction, MaxBytes: maxBytes}
					return printPlan(ctx, c, &ompb.Plan{Balancer: b}, s.Out)
				}
				err := c.StartBalancer(ctx, fraction, maxBytes)
				return s.PrintIfOK(err, "Container Balancer started successfully.\n")
			})
		},
	}
	f := cmd.Flags()
	f.Float64VarP(&threshold, "threshold", "t", 0,
		"`percent` of its capacity by which a datanode's use may differ from the average; 0: as configured")
	dryRunFlag(f, &dryRun)
	f.Uint64VarP(&gigabytes, "max-size-to-move-per-iteration-in-gb", "s", 0,
		"most `GB` to move in one iteration; 0: as configured")
	return cmd
}

func newBalancerStopCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "stop", Short: "Stop the container balancer",
		Long: `Stop the container balancer. Moves in progress are completed. The balancer may start again by
itself when a disk is added or nearly full, or after a metadata server was elected.

  ozone admin containerbalancer stop`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return s.PrintIfOK(c.StopBalancer(ctx), "Container Balancer stopped.\n")
		}),
	}
}

func newBalancerStatusCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the state of the container balancer",
		Long: `Show whether the container balancer is running, and how much it has moved.

  ozone admin containerbalancer status`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			r, err := c.Replication(ctx)
			if err != nil {
				return err
			}
			b := r.Balancer
			text := "ContainerBalancer is Not Running.\n"
			if b.GetRunning() {
				text = fmt.Sprintf("ContainerBalancer is Running.\nThreshold: %g%%\nIteration: %d\n",
					100*b.Threshold, b.GetIterations())
			}
			if b.GetStopped() != "" {
				text += fmt.Sprintf("It ended: %s.\n", b.GetStopped())
			}
			if b.GetIterations() > 0 {
				text += fmt.Sprintf("Moved: %d container(s), %s\n", b.MovedContainers, humanize.IBytes(b.MovedBytes))
			}
			_, err = io.WriteString(s.Out, text)
			return err
		}),
	}
}
