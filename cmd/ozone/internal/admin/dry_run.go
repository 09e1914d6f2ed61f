package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// dryRunFlag defines --dry-run.
func dryRunFlag(f *pflag.FlagSet, dryRun *bool) {
	f.BoolVar(dryRun, "dry-run", false, "only show which containers would be copied, moved and removed")
}

// printPlan prints the steps that om would take under an assumption, such as a running balancer or new states of
// datanodes. With nil, it prints those for the cluster as it is.
func printPlan(ctx context.Context, c cli.Cluster, assumption *ompb.Plan, out io.Writer) error {
	nodes, err := c.ListNodes(ctx)
	if err != nil {
		return err
	}
	steps, err := c.Plan(ctx, assumption)
	if err != nil {
		return err
	}
	names := map[string]string{}
	nodesOnHost := map[string]int{}
	for _, n := range nodes {
		nodesOnHost[n.Host]++
	}
	for _, n := range nodes {
		names[n.ID] = n.Host
		if nodesOnHost[n.Host] > 1 { // only the port tells the datanodes of one host apart
			names[n.ID] = n.Address
		}
	}
	name := func(id string) string { return cmp.Or(names[id], id) }
	bytes := uint64(0)
	for _, s := range steps {
		bytes += s.Bytes
		line := fmt.Sprintf("%-6s container %d", s.What, s.Container)
		if s.Scheme != "" {
			line += " to " + s.Scheme
		}
		if s.Node != "" {
			line += " on " + name(s.Node)
		}
		if s.Source != "" {
			line += " from " + name(s.Source)
		}
		if s.Replaces != "" {
			line += ", which replaces " + name(s.Replaces)
		}
		if s.Bytes > 0 {
			line += ", " + humanize.IBytes(s.Bytes)
		}
		fmt.Fprintln(out, line)
	}
	_, err = fmt.Fprintf(out, "%d step(s), %s to copy. Nothing was changed.\n", len(steps), humanize.IBytes(bytes))
	return err
}
