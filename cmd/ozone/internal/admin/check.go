package admin

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkSteps is the resolution of the progress bar.
const checkSteps = 1000

func newCheckCommand(s *cli.Session) *cobra.Command {
	var o client.CheckOptions
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check that the metadata agrees with itself and with the datanodes",
		Long: `Check that the metadata agrees with itself, and that the datanodes have every block in its full
redundancy. The store keeps serving. The check lists the affected objects, repairs what follows from
other records, and deletes nothing. It also runs automatically once a week.

The command fails if there is an ERROR or a WARNING. After an ERROR other than lost-blocks, the
store deletes no bytes until a check finds none.

  ozone admin check
  ozone admin check --read-data --json`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			bar := cli.NewPercentage(s.Err, checkSteps, "Checking")
			o.Progress = func(done float64) { bar.Set(int64(done * checkSteps)) }
			report, err := c.Check(ctx, o)
			bar.Close()
			if err != nil {
				return err
			}
			shown := checkJSONOf(report)
			if asJSON {
				err = cli.PrintJSON(s.Out, shown)
			} else {
				err = printCheck(s.Out, shown)
			}
			if err != nil {
				return err
			}
			if !report.Passed {
				return ozerr.New("CHECK_FAILED", "the check has failed; docs/guides/check.md says what to do")
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&o.ReadData, "read-data", false, "also read every byte of every replica and shard")
	f.BoolVar(&o.ResumeDeletions, "resume-deletions", false, "let the store delete bytes again, in spite of an ERROR")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printCheck(out io.Writer, r checkJSON) error {
	var b strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "%s %s: %s\n", f.Severity, f.Kind, f.Text)
		for _, object := range f.Objects {
			fmt.Fprintf(&b, "    %s\n", object)
		}
		if f.MoreObjects {
			b.WriteString("    and more objects than a report can list\n")
		}
	}
	if r.OmittedFindings > 0 {
		fmt.Fprintf(&b, "There are %d more findings.\n", r.OmittedFindings)
	}
	fmt.Fprintf(&b, "Checked %s (including history and parts of uploads), %s and %s in %v.\n",
		english.Plural(int(r.Versions), "version", ""),
		english.Plural(int(r.Blocks), "block", ""), english.Plural(int(r.Containers), "container", ""),
		r.Finished.Sub(r.Started).Round(time.Millisecond))
	if r.ReadData || r.BytesRead > 0 {
		fmt.Fprintf(&b, "Read %s of replicas and shards.\n", humanize.IBytes(r.BytesRead))
	}
	if r.UncommittedCopies > 0 {
		fmt.Fprintf(&b, "Datanodes have %s of blocks from unfinished or failed writes.\n",
			english.Plural(int(r.UncommittedCopies), "copy", "copies"))
	}
	if r.DeletionsStopped {
		b.WriteString("The store deletes no bytes until a check finds no ERROR.\n")
	}
	if r.Passed {
		b.WriteString("The check has passed.\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

type checkJSON struct {
	Passed            bool          `json:"passed"`
	DeletionsStopped  bool          `json:"deletionsStopped"`
	Started           time.Time     `json:"started"`
	Finished          time.Time     `json:"finished"`
	ReadData          bool          `json:"readData"`
	Rows              uint64        `json:"rows"`
	Versions          uint64        `json:"versions"`
	Blocks            uint64        `json:"blocks"`
	Containers        uint64        `json:"containers"`
	BytesRead         uint64        `json:"bytesRead"`
	UncommittedCopies uint64        `json:"uncommittedCopies"`
	Findings          []findingJSON `json:"findings"`
	OmittedFindings   uint64        `json:"omittedFindings,omitempty"`
}

type findingJSON struct {
	Severity    string   `json:"severity"`
	Kind        string   `json:"kind"`
	Text        string   `json:"text"`
	Objects     []string `json:"objects,omitempty"`
	MoreObjects bool     `json:"moreObjects,omitempty"`
}

func checkJSONOf(r *ompb.CheckReport) checkJSON {
	out := checkJSON{
		Passed: r.Passed, DeletionsStopped: r.DeletionsStopped, ReadData: r.ReadData,
		Started: time.Unix(0, r.StartedNs).UTC(), Finished: time.Unix(0, r.FinishedNs).UTC(),
		Rows: r.Rows, Versions: r.Versions, Blocks: r.Blocks, Containers: r.Containers, BytesRead: r.BytesRead,
		UncommittedCopies: r.UncommittedCopies, Findings: []findingJSON{}, OmittedFindings: r.OmittedFindings,
	}
	for _, f := range r.Findings {
		out.Findings = append(out.Findings, findingJSON{f.Severity.String(), f.Kind, f.Text, f.Objects, f.MoreObjects})
	}
	return out
}
