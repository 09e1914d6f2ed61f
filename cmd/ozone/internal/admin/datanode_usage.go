package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

type usageInfoOptions struct {
	datanodeListOptions
	most, least bool
	count       int
}

func newUsageInfoCommand(s *cli.Session) *cobra.Command {
	var o usageInfoOptions
	cmd := &cobra.Command{
		Use:   "usageinfo",
		Short: "Show how full the datanodes are",
		Long: `Show capacity, use and free space of the datanodes, the fullest first.

  ozone admin datanode usageinfo
  ozone admin datanode usageinfo --least-used --count 3`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.most && o.least {
				return cli.Usagef("--most-used and --least-used cannot be combined")
			}
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				return runUsageInfo(ctx, o, c, s.Out)
			})
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&o.most, "most-used", "m", false, "the fullest first (the default)")
	f.BoolVarP(&o.least, "least-used", "l", false, "the emptiest first")
	cli.PositiveFlag(f, &o.count, "count", "c", 1000, "show at most `N` datanodes")
	o.addNodeFlags(f)
	f.BoolVar(&o.asJSON, "json", false, "print a JSON array")
	return cmd
}

func runUsageInfo(ctx context.Context, o usageInfoOptions, c cli.Cluster, out io.Writer) error {
	all, err := o.list(ctx, c)
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b client.NodeInfo) int {
		byUse := cmp.Compare(usedShare(b), usedShare(a))
		if o.least {
			byUse = -byUse
		}
		return cmp.Or(byUse, cmp.Compare(a.ID, b.ID))
	})
	all = all[:min(len(all), o.count)]
	if !o.asJSON {
		fmt.Fprintf(out, "Usage Information (%d Datanodes)\n\n", len(all))
	}
	return cli.PrintList(out, o.asJSON, all, func(n client.NodeInfo) (any, string) {
		return usageJSONOf(n), usageText(n)
	})
}

// usageJSON has those of Ozone's fields that datanodes report here.
type usageJSON struct {
	Datanode         datanodeJSON `json:"datanodeDetails"`
	Capacity         uint64       `json:"ozoneCapacity"`
	Used             uint64       `json:"ozoneUsed"`
	UsedPercent      float64      `json:"ozoneUsedPercent"`
	Available        uint64       `json:"ozoneAvailable"`
	AvailablePercent float64      `json:"ozoneAvailablePercent"`
	Containers       uint64       `json:"containerCount"`
}

func usageJSONOf(n client.NodeInfo) usageJSON {
	return usageJSON{
		Datanode: datanodeJSONOf(n), Capacity: n.Capacity, Containers: n.Containers,
		Used: n.Used, UsedPercent: 100 * usedShare(n),
		Available: n.Remaining, AvailablePercent: 100 * shareOf(n.Remaining, n.Capacity),
	}
}

func usedShare(n client.NodeInfo) float64 { return shareOf(n.Used, n.Capacity) }

func shareOf(bytes, capacity uint64) float64 {
	if capacity == 0 {
		return 0
	}
	return float64(bytes) / float64(capacity)
}

func usageText(n client.NodeInfo) string {
	size := func(bytes uint64) string { return fmt.Sprintf("%d B (%s)", bytes, humanize.IBytes(bytes)) }
	line := func(label string, value any) string { return fmt.Sprintf("%-16s : %v\n", label, value) }
	return line("UUID", n.ID) +
		line("Host", n.Host+" ("+n.Address+")") +
		line("Capacity", size(n.Capacity)) +
		line("Ozone Used", size(n.Used)) +
		line("Remaining", size(n.Remaining)) +
		line("Ozone Used %", fmt.Sprintf("%.2f%%", 100*usedShare(n))) +
		line("Container(s)", n.Containers) + "\n"
}
