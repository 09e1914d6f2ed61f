package admin

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
)

func newStatusCommand(s *cli.Session) *cobra.Command {
	var asJSON, check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether everything is fine, and what to do if not",
		Long: `Show how many disks may fail, whether everything is fine, and how full the cluster is. If
something is wrong, the command says what it means and what to do. An ERROR affects objects now;
a WARNING should be repaired soon.

  ozone admin status
  ozone admin status --check || notify-operator`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			status, err := c.Status(ctx)
			if err != nil {
				return err
			}
			j := statusJSONOf(status)
			switch {
			case !asJSON:
				err = printStatus(s.Out, status)
			case status.CheckFigures() != nil: // the metadata is not available, so the counts are unknown
				err = cli.PrintJSON(s.Out, withoutFiguresJSON{j.Safety, j.Healthy, j.Problems, j.Notes, j.Disks})
			default:
				err = cli.PrintJSON(s.Out, j)
			}
			if err != nil {
				return err
			}
			faults := causedBy("", status.Problems) // the root causes, without their consequences
			if check && len(faults) > 0 {
				return ozerr.New(ozerr.Unavailable, "%s", english.Plural(len(faults), "problem", ""))
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&check, "check", false, "fail if there is a problem")
	return cmd
}

func printStatus(out io.Writer, status client.ClusterStatus) error {
	var b strings.Builder
	s := statusJSONOf(status)
	verdict := s.Safety.Summary
	if s.Healthy {
		verdict = strings.TrimSpace("Healthy. " + verdict)
	}
	if verdict != "" {
		b.WriteString(verdict + "\n\n")
	}
	// Each root cause, which is a problem without a cause of its own, gets one paragraph with its consequences.
	for _, cause := range causedBy("", status.Problems) {
		b.WriteString(describeFault(cause, causedBy(cause.Kind, status.Problems)))
	}
	b.WriteString(describeWork(status.Work))
	// CheckFigures fails while the metadata is unavailable. Of the figures, only the disks are known then.
	if status.CheckFigures() == nil {
		b.WriteString(describeFigures(s, status))
		if !status.HasBackup() && !status.OmitsReminders {
			b.WriteString("Backup     no continuous backup; \"ozone backup --help\" says how to set one up\n")
		}
	} else {
		fmt.Fprintf(&b, "Disks      %s\n", countDisks(s.Disks))
	}
	for _, n := range s.Notes {
		fmt.Fprintf(&b, "Note       %s\n", n.Text)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// causedBy returns the problems that follow from a kind. With "", it returns those that follow from no other.
func causedBy(kind string, all []client.Problem) []client.Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p client.Problem) bool { return p.Cause != kind })
}

// describeFault returns the paragraph about a problem and its consequences. It is as severe as the worst of them.
func describeFault(cause client.Problem, consequences []client.Problem) string {
	var b strings.Builder
	isError := cause.Error || slices.ContainsFunc(consequences, func(p client.Problem) bool { return p.Error })
	fmt.Fprintf(&b, "%s: %s\n", severity(isError), cause.Title)
	for _, item := range cause.Items {
		fmt.Fprintf(&b, "    %s\n", item)
	}
	fmt.Fprintf(&b, "  %s\n", cause.Meaning)
	if len(consequences) > 0 {
		b.WriteString("  As a result:\n")
	}
	for _, p := range consequences {
		fmt.Fprintf(&b, "  - %s\n", p.Title)
		for _, item := range p.Items {
			fmt.Fprintf(&b, "      %s\n", item)
		}
	}
	fmt.Fprintf(&b, "  What to do: %s\n  More: %s\n\n", cause.Action, problems.Kind(cause.Kind).Reference())
	return b.String()
}

// describeWork returns a paragraph for each piece of long work.
func describeWork(all []client.Work) string {
	var b strings.Builder
	for _, w := range all {
		fmt.Fprintf(&b, "%s\n  %s\n\n", w.Title, w.Summary)
	}
	return b.String()
}

func severity(isError bool) string {
	if isError {
		return "ERROR"
	}
	return "WARNING"
}

// describeFigures returns the lines with the counts, sizes and jobs of the store.
func describeFigures(s statusJSON, status client.ClusterStatus) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Objects    %s, %s\n",
		english.Plural(int(s.Objects), "version", ""), humanize.IBytes(s.ObjectBytes))
	if s.HistoryBytes > 0 {
		fmt.Fprintf(&b, "History    %s of deleted and overwritten objects, for undo and snapshots\n",
			humanize.IBytes(s.HistoryBytes))
	}
	b.WriteString(encodingSummary(status.Encoding))
	if len(s.Disks) > 0 {
		fmt.Fprintf(&b, "Disks      %s\n", countDisks(s.Disks))
	}
	// The total is the used plus the free space, and not the capacity, which includes the data of other programs.
	fmt.Fprintf(&b, "Space      room for %s of objects; %s of %s used\n", humanize.IBytes(s.RoomBytes),
		humanize.IBytes(s.UsedBytes), humanize.IBytes(s.UsedBytes+s.FreeBytes))
	if !s.Full.IsZero() {
		fmt.Fprintf(&b, "           full on %s at the present rate\n", s.Full.Format(time.DateOnly))
	}
	b.WriteString(describeUse(s.Use))
	if len(s.Disks) == 0 { // a store on several disks has the line "Disks" instead
		fmt.Fprintf(&b, "Servers    %s, %s\n", english.Plural(s.OMs, "metadata server", ""),
			english.Plural(s.Datanodes, "datanode", ""))
	}
	if !s.CheckPassed.IsZero() || !status.OmitsReminders {
		fmt.Fprintf(&b, "Check      %s\n", describeChecks(s))
	}
	for _, j := range s.Jobs {
		fmt.Fprintf(&b, "%-10s %s\n", j.Title, j.Summary)
	}
	return b.String()
}

// describeUse returns the lines that say what takes the space.
func describeUse(u *client.SpaceUse) string {
	if u == nil {
		return ""
	}
	size := humanize.IBytes
	lines := fmt.Sprintf("On disk    %s objects, %s history, %s unfinished uploads, %s dead bytes, %s metadata\n",
		size(u.Objects), size(u.History), size(u.Uploads), size(u.Dead), size(u.Metadata))
	title := "Largest"
	for _, b := range u.Largest {
		lines += fmt.Sprintf("%-10s %s: %s objects", title, b.Path, size(b.Objects))
		if b.History > 0 {
			lines += ", " + size(b.History) + " history"
		}
		if b.Uploads > 0 {
			lines += ", " + size(b.Uploads) + " unfinished uploads"
		}
		lines += "\n"
		title = "" // only the first bucket has it
	}
	return lines
}

// describeChecks says when a check has last passed.
func describeChecks(s statusJSON) string {
	ago := func(t time.Time) string {
		if time.Since(t) < time.Minute { // also if om's clock is ahead
			return "just now"
		}
		return humanize.Time(t)
	}
	switch {
	case s.CheckPassed.IsZero():
		return "none has passed yet"
	case s.DataCheckPassed.IsZero():
		return "passed " + ago(s.CheckPassed)
	case s.DataCheckPassed.Equal(s.CheckPassed):
		return "passed " + ago(s.CheckPassed) + ", and read all data"
	}
	return fmt.Sprintf("passed %s; all data were last read %s", ago(s.CheckPassed), ago(s.DataCheckPassed))
}

// countDisks says how many disks of a store work.
func countDisks(all []diskJSON) string {
	count := map[string]int{}
	for _, d := range all {
		if d.ID != "" { // an entry without an id is only a folder, and no disk of the store
			count[d.State]++
		}
	}
	working := count[client.DiskOK] + count[client.DiskLeaving]
	return fmt.Sprintf("%d of %d working", working, working+count[client.DiskLost])
}

type statusJSON struct {
	Safety        client.Safety    `json:"safety"`
	Healthy       bool             `json:"healthy"`
	Problems      []problemJSON    `json:"problems"`
	Notes         []client.Note    `json:"notes,omitempty"`
	Work          []client.Work    `json:"work,omitempty"`
	Objects       uint64           `json:"objects"`
	ObjectBytes   uint64           `json:"objectBytes"`
	HistoryBytes  uint64           `json:"historyBytes,omitempty"`
	UsedBytes     uint64           `json:"usedBytes"`
	FreeBytes     uint64           `json:"freeBytes"`
	CapacityBytes uint64           `json:"capacityBytes"`
	Full          time.Time        `json:"full,omitzero"`
	OMs           int              `json:"oms"`
	Datanodes     int              `json:"datanodes"`
	Encoding      *encodingJSON    `json:"encoding,omitempty"`
	Disks         []diskJSON       `json:"disks,omitempty"`
	RoomBytes     uint64           `json:"roomBytes"`
	Use           *client.SpaceUse `json:"bytesOnDisks,omitempty"`
	Jobs          []jobJSON        `json:"jobs,omitempty"`

	CheckPassed     time.Time `json:"checkPassed,omitzero"`
	DataCheckPassed time.Time `json:"dataCheckPassed,omitzero"`
}

// withoutFiguresJSON is the part of statusJSON that is known while the metadata is not available.
type withoutFiguresJSON struct {
	Safety   client.Safety `json:"safety"`
	Healthy  bool          `json:"healthy"`
	Problems []problemJSON `json:"problems"`
	Notes    []client.Note `json:"notes,omitempty"`
	Disks    []diskJSON    `json:"disks"`
}

type jobJSON struct {
	Job      string    `json:"job"`
	Title    string    `json:"title"`
	Summary  string    `json:"summary"`
	Complete time.Time `json:"complete,omitzero"`
	Waiting  uint64    `json:"waiting"`
	Failed   uint64    `json:"failed"`
}

type problemJSON struct {
	Kind     string   `json:"kind"`
	Cause    string   `json:"cause,omitempty"`
	Count    uint64   `json:"count,omitempty"`
	Severity string   `json:"severity"`
	Title    string   `json:"title"`
	Meaning  string   `json:"meaning"`
	Action   string   `json:"action"`
	Items    []string `json:"items,omitempty"`
}

func statusJSONOf(s client.ClusterStatus) statusJSON {
	out := statusJSON{
		Safety:        s.Safety,
		Healthy:       len(s.Problems) == 0,
		Problems:      []problemJSON{},
		Work:          s.Work,
		Objects:       s.Objects,
		ObjectBytes:   s.ObjectBytes,
		HistoryBytes:  s.PastBytes,
		UsedBytes:     s.UsedBytes,
		FreeBytes:     s.FreeBytes,
		CapacityBytes: s.CapacityBytes,
		Full:          s.Full,
		OMs:           s.OMs,
		Datanodes:     s.Datanodes,
		Encoding:      encodingJSONOf(s.Encoding),
		Disks:         disksJSONOf(s.Disks),
		RoomBytes:     s.RoomBytes,
		Use:           s.Use,

		CheckPassed:     s.CheckPassed,
		DataCheckPassed: s.DataCheckPassed,
	}
	for _, j := range s.Jobs {
		out.Jobs = append(out.Jobs, jobJSON{j.Job, j.Title, j.Summary(), j.Complete, j.Waiting, j.Failed})
	}
	for _, n := range s.Notes {
		out.Notes = append(out.Notes, client.Note{Kind: n.Kind, Text: n.Text}) // the commands are for the console
	}
	for _, p := range s.Problems {
		out.Problems = append(out.Problems,
			problemJSON{p.Kind, p.Cause, p.Count, severity(p.Error), p.Title, p.Meaning, p.Action, p.Items})
	}
	return out
}
