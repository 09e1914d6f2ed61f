package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newDatanodeStatusCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("status", "Show the progress of decommissioning",
		`Show the progress of datanodes that are being taken out of service.

  ozone admin datanode status decommission`,
		newDecommissionStatusCommand(s))
}

// newDecommissionStatusCommand returns "ozone admin datanode status decommission".
//
// Its help explains why even an empty container can hold up a decommissioning: a slow writer may still commit an object
// to it. The container must first be fenced, which rules out further commits. That can take as long as the setting
// ozone.om.open.key.expire.threshold allows a write to stay open.
func newDecommissionStatusCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use: "decommission", Short: "Show the containers left on decommissioning datanodes",
		Long: `Show the datanodes that are being decommissioned, the number of containers that still need
them, and the reasons.

A container without objects is released when it is fenced, at the latest
ozone.om.open.key.expire.threshold after it closed, because a slow writer may still use it.

  ozone admin datanode status decommission`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return runDecommissionStatus(ctx, c, s.Out)
		}),
	}
}

// runDecommissionStatus prints each decommissioning datanode, and why containers still need it.
func runDecommissionStatus(ctx context.Context, c cli.Cluster, out io.Writer) error {
	all, err := c.ListNodes(ctx)
	if err != nil {
		return err
	}
	var excludeNone []client.NodeInfo
	inService := countInService(all, excludeNone)
	leaving := slices.DeleteFunc(all, func(n client.NodeInfo) bool { return n.OpState != opDecommissioning })
	containersOn := map[string][]*ompb.ContainerInfo{}
	err = containers(ctx, c).Each(func(info *ompb.ContainerInfo) error {
		for _, id := range info.Nodes {
			containersOn[id] = append(containersOn[id], info)
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Decommission Status: %s - %d node(s)\n", opDecommissioning, len(leaving))
	for _, n := range leaving {
		// The format is that of Apache Ozone. This store has no pipelines, so their number is always 0.
		if _, err := fmt.Fprintf(out, "\nDatanode: %s (%s/%s/%s/0 pipelines)\nContainers left: %d\n",
			n.ID, rackOf(n), hostOf(n.Address), n.Host, len(containersOn[n.ID])); err != nil {
			return err
		}
		printWaits(out, containersOn[n.ID], inService)
	}
	return nil
}

// printWaits prints why the containers in left are still on a datanode that is being decommissioned, with up to five
// ids per reason. inService is the number of datanodes that remain.
func printWaits(out io.Writer, left []*ompb.ContainerInfo, inService int) {
	const maxIDs = 5
	idsByReason := map[string][]uint64{}
	for _, c := range left {
		reason := waitsFor(c, inService)
		idsByReason[reason] = append(idsByReason[reason], c.Id)
	}
	for _, reason := range slices.Sorted(maps.Keys(idsByReason)) {
		ids := idsByReason[reason]
		more := ""
		if len(ids) > maxIDs {
			ids = ids[:maxIDs]
			more = ", ..."
		}
		fmt.Fprintf(out, "  %d %s: %s%s\n", len(idsByReason[reason]), reason, joinIDs(ids), more)
	}
}

// waitsFor tells the operator why a container is still on a datanode that is being decommissioned. inService is the
// number of datanodes that remain.
func waitsFor(container *ompb.ContainerInfo, inService int) string {
	scheme := narrowestScheme(container)
	switch {
	case container.State == dnpb.ContainerState_OPEN || container.State == dnpb.ContainerState_CLOSING:
		return "to be closed"
	case container.Health == "MISSING":
		return "without a replica on a living datanode"
	case container.Health == "UNHEALTHY":
		return "with damaged replicas only"
	case container.Health == "EMPTY":
		// om knows of no block here, but a slow writer may still commit an object. So om first fences the container,
		// which rules out further commits, and only then clears it.
		if !container.Fenced {
			return "without a block, to be fenced"
		}
		return "without an object, to be cleared"
	case scheme.Shards() > inService: // each shard needs a datanode of its own
		return fmt.Sprintf("waiting for more datanodes (%s needs %d, %d are in service)", scheme, scheme.Shards(),
			inService)
	case container.Health == "UNDER_REPLICATED":
		return "to be copied"
	}
	return "to be released: the other replicas are being compared"
}

// narrowestScheme returns the erasure coding scheme that needs the fewest datanodes for a container. om can either move
// the container as it is, or convert it to the scheme that it is meant to have, so there are two candidates.
func narrowestScheme(container *ompb.ContainerInfo) ompb.Scheme {
	// For plain replication, ParseScheme returns the zero scheme, which has no shards.
	current, _ := client.ParseScheme(schemeOf(container))
	wanted, _ := client.ParseScheme(cmp.Or(container.WantedScheme, schemeOf(container)))
	if current.Shards() < wanted.Shards() {
		return current
	}
	return wanted
}
