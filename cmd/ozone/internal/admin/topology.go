package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

type topologyOptions struct {
	datanodeListOptions
	byRack bool
}

func newTopologyCommand(s *cli.Session) *cobra.Command {
	var o topologyOptions
	cmd := &cobra.Command{
		Use:   "printTopology",
		Short: "Show the racks of the datanodes",
		Long: `Show the datanodes with their racks. The settings mini.datanode.rack of a datanode and
net.topology.table.file.name of the metadata server name them.

  ozone admin printTopology
  ozone admin printTopology --order`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error { return o.run(ctx, c, s.Out) }),
	}
	f := cmd.Flags()
	f.BoolVarP(&o.byRack, "order", "o", false, "order by rack")
	o.addFlags(f)
	return cmd
}

// run prints Ozone's format: a heading for each state or rack, with its datanodes.
func (o topologyOptions) run(ctx context.Context, c cli.Cluster, out io.Writer) error {
	nodes, err := o.list(ctx, c)
	if err != nil {
		return err
	}
	headingOf := func(n client.NodeInfo) string { return "State = " + n.Health }
	if o.byRack {
		headingOf = func(n client.NodeInfo) string { return "Location: " + rackOf(n) }
	}
	slices.SortFunc(nodes, func(a, b client.NodeInfo) int {
		return cmp.Or(cmp.Compare(headingOf(a), headingOf(b)), cmp.Compare(rackOf(a), rackOf(b)),
			cmp.Compare(a.Host, b.Host), cmp.Compare(a.ID, b.ID))
	})
	previousHeading := ""
	return printNodes(out, o.asJSON, nodes, func(n client.NodeInfo) string {
		words := []string{fmt.Sprintf(" %s(%s)", hostOf(n.Address), n.Host), n.OpState}
		if !o.byRack {
			words = append(words, rackOf(n))
		}
		text := strings.Join(words, "    ") + "\n"
		if h := headingOf(n); h != previousHeading {
			text = h + "\n" + text
			previousHeading = h
		}
		return text
	})
}
