package admin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newContainerReportCommand(s *cli.Session) *cobra.Command {
	var asJSON, all bool
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Count containers by state and by health, and list missing objects",
		Long: `Count containers by state and by health, as the replication manager last saw them:
under-replicated with too few replicas, mis-replicated with all replicas in one rack,
unhealthy with damaged replicas only, missing without a replica on a running datanode,
and empty without blocks. An encoded container is under-replicated (degraded) if shards
are lost, and missing if too few are left to read it.

Objects that cannot be read, because no reachable datanode has one of their blocks,
are listed by name: the first 1000, or all of them with -a.

  ozone admin container report`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return runContainerReport(ctx, asJSON, all, c, s.Out, s.Err)
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "list all missing objects")
	return cmd
}

type containerReport struct {
	Time     cli.Time            `json:"reportTimeStamp"`
	Stats    map[string]uint64   `json:"stats"` // by state and by health
	Samples  map[string][]uint64 `json:"samples"`
	Orders   uint64              `json:"ordersUnderWay"`
	Bytes    uint64              `json:"bytesToCopy"`
	Missing  []missingObject     `json:"missingObjects"`
	Encoding *encodingJSON       `json:"encoding,omitempty"`
	Past     []missingObject     `json:"missingPastVersions,omitempty"`
	Parts    []missingObject     `json:"missingParts,omitempty"`
}

// containerHealths are the health states in the order of the report.
var containerHealths = []string{"UNDER_REPLICATED", "MIS_REPLICATED", "OVER_REPLICATED", "MISSING", "UNHEALTHY",
	"EMPTY", "HEALTHY"}

// runContainerReport prints the counts of containers, and the objects that cannot be read: the first ones, or all.
func runContainerReport(ctx context.Context, asJSON, all bool, c cli.Cluster, out, notes io.Writer) error {
	r, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	if !r.Ready {
		fmt.Fprintln(notes, "Not all datanodes have reported to the leader yet.")
	}
	missing, err := missingObjects(ctx, all, c.MissingObjects, notes)
	if err != nil {
		return err
	}
	past, err := missingObjects(ctx, all, c.MissingPastVersions, notes)
	if err != nil {
		return err
	}
	// om lists the parts of unfinished uploads among the past versions, but the report has a section for each.
	parts := slices.DeleteFunc(slices.Clone(past), func(o missingObject) bool { return o.Part == 0 })
	past = slices.DeleteFunc(past, func(o missingObject) bool { return o.Part != 0 })
	if asJSON {
		stats := counts(containerStates, r.ByState)
		for _, health := range containerHealths {
			// States and healths share one map. UNHEALTHY is both, and gets the larger of its two counts.
			stats[health] = max(stats[health], r.ByHealth[health])
		}
		return cli.PrintJSON(out, containerReport{
			Time:     cli.Time(r.Reported),
			Stats:    stats,
			Samples:  r.Samples,
			Orders:   r.Orders,
			Bytes:    r.BytesToCopy,
			Missing:  missing,
			Encoding: encodingJSONOf(r.Encoding),
			Past:     past,
			Parts:    parts,
		})
	}
	text := reportText(r) + missingText("Missing Objects", missing) +
		missingText("Missing Soft-Deleted Versions", past) + missingText("Missing Parts", parts)
	_, err = io.WriteString(out, text)
	return err
}

// counts returns the count of each of the names, also if it is 0.
func counts(names []string, counted map[string]uint64) map[string]uint64 {
	all := map[string]uint64{}
	for _, name := range names {
		all[name] = counted[name]
	}
	return all
}

func reportText(r client.ReplicationReport) string {
	var b strings.Builder
	stamp, _ := cli.Time(r.Reported).MarshalText() // never fails
	fmt.Fprintf(&b, "Container Summary Report generated at %s\n%s\n", stamp, strings.Repeat("=", 58))
	b.WriteString(heading("Container State Summary"))
	for _, state := range containerStates {
		fmt.Fprintf(&b, "%s: %d\n", state, r.ByState[state])
	}
	b.WriteString(heading("Container Health Summary"))
	for _, health := range containerHealths {
		fmt.Fprintf(&b, "%s: %d\n", health, r.ByHealth[health])
	}
	b.WriteString(encodingDetails(r.Encoding))
	fmt.Fprintf(&b, "\nOrders under way: %d\nBytes to copy: %d\n", r.Orders, r.BytesToCopy)
	for _, health := range containerHealths {
		if ids := r.Samples[health]; len(ids) > 0 {
			fmt.Fprintf(&b, "\nFirst %d %s containers: %s\n", len(ids), health, joinIDs(ids))
		}
	}
	return b.String()
}

// heading returns the title of a section of the report, underlined.
func heading(title string) string {
	return "\n" + title + "\n" + strings.Repeat("=", len(title)) + "\n"
}

func joinIDs(ids []uint64) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = "#" + strconv.FormatUint(id, 10)
	}
	return strings.Join(words, ", ")
}
