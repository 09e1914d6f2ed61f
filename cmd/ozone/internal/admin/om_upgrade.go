package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newOMStatusCommand(s *cli.Session) *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use: "status", Aliases: []string{"finalizationstatus"},
		Short: "Show the metadata servers, their roles and the feature level",
		Long: `Show the metadata servers, their roles and the feature level, which says whether an upgrade is
complete.

  ozone admin om status
  ozone admin om status --wait     # before the start of a gateway of this version`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wait {
				oms, err := connectToOMs(s)
				if err != nil {
					return err
				}
				if err := errors.Join(awaitUpgrade(cmd.Context(), oms.OMs()), oms.Close()); err != nil {
					return err
				}
			}
			return s.WithCluster(cmd.Context(), "",
				func(ctx context.Context, c cli.Cluster) error { return runOMStatus(ctx, s, c) })
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false,
		"first wait until the metadata servers support all features of this program")
	return cmd
}

// upgradeCheck is the time between two questions to the oms.
const upgradeCheck = 2 * time.Second

// awaitUpgrade waits until the running oms support all features of this program. At least one om must respond.
func awaitUpgrade[S ombackup.Source](ctx context.Context, oms []S) error {
	for {
		current := 0
		older := 0
		for _, om := range oms {
			asking, cancel := context.WithTimeout(ctx, upgradeCheck)
			resp, err := om.Submit(asking, ompb.New(&ompb.GetGroup{}))
			cancel()
			switch {
			case err != nil: // an om that is down counts as neither
			case resp.GetGroup().GetFeatureLevel() < ompb.FeatureLevel:
				older++
			default:
				current++
			}
		}
		if current > 0 && older == 0 {
			return nil
		}
		if !ticks.Sleep(ctx, upgradeCheck) {
			return ozerr.Ended(ctx, "waiting for the upgrade of the metadata servers")
		}
	}
}

func runOMStatus(ctx context.Context, s *cli.Session, c cli.Cluster) error {
	group, err := c.Roles(ctx)
	if err != nil {
		return err
	}
	const asJSON = false
	if err := printRoles(s, asJSON, group); err != nil {
		return err
	}
	hint := ""
	if group.FeatureLevel < group.SupportedLevel {
		hint = fmt.Sprintf(" (%d is available: once all metadata servers are upgraded, run `ozone admin om finalize`)",
			group.SupportedLevel)
	}
	return s.Printf("Feature level: %d%s\n", group.FeatureLevel, hint)
}

func newFinalizeCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "finalize", Aliases: []string{"finalizeupgrade"},
		Short: "Complete an upgrade and turn on its new features",
		Long: `Complete an upgrade: turn on features that older versions do not support. All metadata servers
must be upgraded and running, and no running datanode or gateway may be older. You cannot go back
to an older version afterwards.

  ozone admin om finalize`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			errOld := ozerr.New(ozerr.InvalidArgument,
				"the leading metadata server runs an older version than this command: upgrade it first")
			group, err := c.Roles(ctx)
			if err != nil {
				return err
			}
			if group.SupportedLevel < ompb.FeatureLevel {
				return errOld
			}
			if err := c.FinalizeOMs(ctx); err != nil {
				return err
			}
			// An old leader reports success, and stays at its own level. The answer about the level may come from
			// a follower, which learns of a change a little later.
			for range 50 {
				if group, err = c.Roles(ctx); err != nil {
					return err
				}
				if group.FeatureLevel >= ompb.FeatureLevel {
					return runOMStatus(ctx, s, c)
				}
				ticks.Sleep(ctx, 100*time.Millisecond)
			}
			return errOld
		}),
	}
}
