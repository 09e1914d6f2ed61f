package admin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Operational states, by Ozone's names.
const (
	opInService           = "IN_SERVICE"
	opDecommissioning     = "DECOMMISSIONING"
	opDecommissioned      = "DECOMMISSIONED"
	opInMaintenance       = "IN_MAINTENANCE"
	opEnteringMaintenance = "ENTERING_MAINTENANCE"
)

// nodeChange is a change of state of some datanodes.
type nodeChange struct {
	state   string
	heading string // printed, before the names
	end     int    // hours
	force   bool

	dryRun bool
}

func newDecommissionCommand(s *cli.Session) *cobra.Command {
	o := nodeChange{state: opDecommissioning, heading: "Started decommissioning datanode(s):"}
	cmd := nodeCommand(s, &o, "decommission", "Take datanodes out of service permanently",
		`Take datanodes out of service permanently. They receive no new data, and their containers
are copied to other datanodes. When that is done they are DECOMMISSIONED and can be shut
down. The command fails if too few datanodes would remain.

  ozone admin datanode decommission dn3
  ozone admin datanode status decommission`)
	cmd.Flags().BoolVar(&o.force, "force", false, "even if too few datanodes remain for all replicas")
	dryRunFlag(cmd.Flags(), &o.dryRun)
	return cmd
}

func newRecommissionCommand(s *cli.Session) *cobra.Command {
	return nodeCommand(s, &nodeChange{state: opInService, heading: "Started recommissioning datanode(s):"},
		"recommission", "Take datanodes back into service",
		`Take datanodes back into service, from decommissioning or maintenance.

  ozone admin datanode recommission dn3`)
}

func newMaintenanceCommand(s *cli.Session) *cobra.Command {
	o := nodeChange{state: opEnteringMaintenance, heading: "Entering maintenance mode on datanode(s):"}
	cmd := nodeCommand(s, &o, "maintenance", "Prepare datanodes for a temporary shutdown",
		`Prepare datanodes for a temporary shutdown. They receive no new data. As soon as enough
replicas are elsewhere (hdds.scm.replication.maintenance.replica.minimum) they are
IN_MAINTENANCE and can be shut down; their containers are not copied meanwhile.

  ozone admin datanode maintenance dn3 --end 4`)
	cmd.Flags().IntVar(&o.end, "end", 0, "end maintenance after this many `hours`; 0: not before recommission")
	cmd.Flags().BoolVar(&o.force, "force", false, "even if too few datanodes remain for all replicas")
	dryRunFlag(cmd.Flags(), &o.dryRun)
	return cmd
}

// nodeCommand returns a command that applies the change o to the datanodes in its arguments.
func nodeCommand(s *cli.Session, o *nodeChange, name, short, long string) *cobra.Command {
	return &cobra.Command{
		Use: name + " <datanode...>", Short: short,
		Long: long + "\n\nA datanode is named by its host, its address or its id.",
		PreRunE: func(*cobra.Command, []string) error {
			if o.end < 0 {
				return cli.Usagef("--end must not be negative")
			}
			return nil
		},
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			return runNodeChange(ctx, *o, args, time.Now(), c, s.Out)
		}),
	}
}

// runNodeChange gives the named datanodes a new operational state, or with --dry-run prints what om would then do.
func runNodeChange(ctx context.Context, o nodeChange, names []string, now time.Time, c cli.Cluster,
	out io.Writer) error {
	all, err := c.ListNodes(ctx)
	if err != nil {
		return err
	}
	const wholeHosts = true
	chosen, err := findNodes(all, names, wholeHosts)
	if err != nil {
		return err
	}
	// The end of a maintenance would put decommissioned datanodes back into service.
	if o.state == opEnteringMaintenance {
		if chosen, err = withoutDecommissioned(chosen); err != nil {
			return err
		}
	}
	if o.state != opInService && !o.force {
		if err := checkEnoughRemain(ctx, all, chosen, c); err != nil {
			return err
		}
	}
	if o.dryRun {
		states := map[string]string{}
		for _, n := range chosen {
			states[n.ID] = o.state
		}
		return printPlan(ctx, c, &ompb.Plan{NodeStates: states}, out)
	}
	var until time.Time
	if o.end > 0 { // --end: the hours that a maintenance lasts
		until = now.Add(time.Duration(o.end) * time.Hour)
	}
	fmt.Fprintln(out, o.heading)
	for _, n := range chosen {
		if err := c.SetNodeState(ctx, n.ID, o.state, until); err != nil {
			return err
		}
		fmt.Fprintln(out, n.Host)
	}
	return nil
}

// withoutDecommissioned returns those of the chosen datanodes that may enter maintenance.
//
// A datanode returns to service when its maintenance ends, which would undo a decommissioning. So datanodes that are
// already decommissioned are skipped, and a datanode that is still being decommissioned is an error.
func withoutDecommissioned(chosen []client.NodeInfo) (eligible []client.NodeInfo, _ error) {
	wouldCancel := func(node client.NodeInfo) error {
		return ozerr.New(ozerr.InvalidArgument, "a maintenance would cancel the decommissioning of %s (%s): "+
			`name only other datanodes, or run "ozone admin datanode recommission" first`, node.Host, node.ID)
	}
	for _, node := range chosen {
		if node.OpState == opDecommissioning {
			return nil, wouldCancel(node)
		}
		if node.OpState != opDecommissioned {
			eligible = append(eligible, node)
		}
	}

	// If all were skipped, say why instead of silently doing nothing. Any of them serves as the example.
	if len(eligible) == 0 && len(chosen) > 0 {
		return nil, wouldCancel(chosen[len(chosen)-1])
	}
	return eligible, nil
}

// findNodes finds datanodes by id, host or address. Each name must match exactly one datanode. With wholeHosts, a name
// may match several, such as those of one host, but not every datanode of the store.
func findNodes(all []client.NodeInfo, names []string, wholeHosts bool) ([]client.NodeInfo, error) {
	var out []client.NodeInfo
	for _, name := range names {
		var match []client.NodeInfo
		for _, n := range all {
			if slices.Contains([]string{n.ID, n.Host, n.Address, hostOf(n.Address)}, name) {
				match = append(match, n)
			}
		}
		mayBeSeveral := wholeHosts && len(match) < len(all)
		switch {
		case len(match) == 0:
			return nil, ozerr.New(ozerr.InvalidArgument, "there is no datanode %s", name)
		case len(match) == 1 || mayBeSeveral:
			out = append(out, match...)
		default:
			return nil, ozerr.New(ozerr.InvalidArgument,
				"%d datanodes match %s: use the address with its port, or the id", len(match), name)
		}
	}
	return out, nil
}

// countInService returns the number of living datanodes in service, without the chosen ones.
func countInService(all, chosen []client.NodeInfo) (remain int) {
	for _, n := range all {
		leaves := slices.ContainsFunc(chosen, func(x client.NodeInfo) bool { return x.ID == n.ID })
		serves := n.OpState == opInService && n.Health != "DEAD"
		if serves && !leaves {
			remain++
		}
	}
	return remain
}

// checkEnoughRemain returns an error if too few datanodes would remain in service for the
// replicas of a container.
func checkEnoughRemain(ctx context.Context, all, chosen []client.NodeInfo, c cli.Cluster) error {
	remain := countInService(all, chosen)
	need := 1
	err := containers(ctx, c).Each(func(info *ompb.ContainerInfo) error {
		if info.Replication != client.Three {
			return nil
		}
		need = 3
		return cli.ErrEnough // no container has more replicas, so the search can end
	})
	if err != nil {
		return err
	}
	if remain < need {
		return ozerr.New(ozerr.InvalidRequest,
			"only %d datanodes would remain in service, %d are needed; add some first, or use --force", remain, need)
	}
	return nil
}

func newForgetCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "forget <datanode>", Short: "Remove a dead datanode without containers from the list",
		Long: `Remove a datanode that is dead and has no containers from the list of datanodes. The metadata
server does so by itself after mini.om.datanode.forget.after.

  ozone admin datanode forget dn3`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, args []string) error {
			all, err := c.ListNodes(ctx)
			if err != nil {
				return err
			}
			const wholeHosts = false
			chosen, err := findNodes(all, args, wholeHosts)
			if err != nil {
				return err
			}
			return c.ForgetNode(ctx, chosen[0].ID)
		}),
	}
}
