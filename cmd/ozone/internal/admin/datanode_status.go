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
	inService := countInService(all, nil)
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
		if _, err := fmt.Fprintf(out, "\nDatanode: %s (%s/%s/%s/0 pipelines)\nContainers left: %d\n",
			n.ID, rackOf(n), hostOf(n.Address), n.Host, len(containersOn[n.ID])); err != nil {
			return err
		}
		printWaits(out, containersOn[n.ID], inService)
	}
	return nil
}

// printWaits prints why containers still need a datanode, with up to five ids per reason.
func printWaits(out io.Writer, left []*ompb.ContainerInfo, inService int) {
	const maxIDs = 5
	kinds := map[string][]uint64{}
	for _, c := range left {
		kind := waitsFor(c, inService)
		kinds[kind] = append(kinds[kind], c.Id)
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		ids := kinds[kind]
		more := ""
		if len(ids) > maxIDs {
			ids = ids[:maxIDs]
			more = ", ..."
		}
		fmt.Fprintf(out, "  %d %s: %s%s\n", len(kinds[kind]), kind, joinIDs(ids), more)
	}
}

// waitsFor says why a container still needs a decommissioning datanode. inService is the number of other datanodes.
func waitsFor(c *ompb.ContainerInfo, inService int) string {
	// For whole copies, ParseScheme returns the zero scheme, which has no shards.
	present, _ := client.ParseScheme(schemeOf(c))
	wanted, _ := client.ParseScheme(cmp.Or(c.WantedScheme, schemeOf(c)))
	// The container can leave the datanode in either scheme, so the one with fewer shards counts.
	least := wanted
	if present.Shards() < wanted.Shards() {
		least = present
	}
	switch {
	case c.State == dnpb.ContainerState_OPEN || c.State == dnpb.ContainerState_CLOSING:
		return "to be closed"
	case c.Health == "MISSING":
		return "without a replica on a living datanode"
	case c.Health == "UNHEALTHY":
		return "with damaged replicas only"
	case c.Health == "EMPTY" && c.Fenced: // until it is fenced, a slow writer may still use an empty container
		return "without an object, to be cleared"
	case c.Health == "EMPTY":
		return "without a block, to be fenced"
	case least.Shards() > inService:
		return fmt.Sprintf("waiting for more datanodes (%s needs %d, %d are in service)", least, least.Shards(),
			inService)
	case c.Health == "UNDER_REPLICATED":
		return "to be copied"
	}
	return "to be released: the other replicas are being compared"
}
