package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newOMAdoptCommand(s *cli.Session) *cobra.Command {
	op := &ompb.AdoptDatanodes{}
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Make the datanodes accept a metadata server that was recovered or restored",
		Long: `Make the datanodes accept a metadata server that was recovered or restored. Until then, that
server serves no clients, and the datanodes do not obey it. So metadata that is started by
mistake, such as the copy from a test of a backup, does no harm.

The command applies to the datanodes that are running. Repeat it when others are back. From then
on, they no longer obey metadata servers with the metadata from before the recovery.

  ozone admin om adopt`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			result, err := adoptOnceStarted(cmd.Context(), s, op)
			if err != nil {
				return err
			}
			return reportAdoption(s.Out, result)
		},
	}
	cmd.Flags().BoolVar(&op.WithoutDatanodes, "without-datanodes", false,
		"serve clients although no datanode reports, until the metadata server is restarted")
	cmd.Flags().BoolVar(&op.DiscardNewer, "discard-newer", false,
		"adopt although a datanode has a newer backup of the metadata, whose changes are then lost")
	return cmd
}

// startWait is how long "om adopt" waits for an om to lead, because the command usually follows the start of a server.
const startWait = 30 * time.Second

// adoptOnceStarted sends the request to adopt, and repeats it while no om leads. Each attempt looks for the oms anew,
// because a local server announces them during its start.
func adoptOnceStarted(ctx context.Context, s *cli.Session, op *ompb.AdoptDatanodes) (*ompb.Adoption, error) {
	began := time.Now()
	for {
		oms, err := connectToOMs(s)
		if err != nil {
			return nil, err
		}
		result, err := oms.AdoptDatanodes(ctx, op)
		err = errors.Join(err, oms.Close())
		mayBeStarting := errors.Is(err, ozerr.NotLeader) && time.Since(began) <= startWait
		if !mayBeStarting || !ticks.Sleep(ctx, time.Second) {
			return result, err
		}
	}
}

// reportAdoption prints the result of "om adopt". It fails if a running datanode was not adopted. Datanodes that are
// not running get only a note, because they may have been lost long ago.
func reportAdoption(out io.Writer, result *ompb.Adoption) error {
	fmt.Fprintf(out, "Adopted %s.\n", english.Plural(len(result.Adopted), "datanode", ""))
	if len(result.Failed) > 0 {
		return ozerr.New(ozerr.Unavailable, "not adopted: %s. See the log of each, and run this command again",
			english.WordSeries(result.Failed, "and"))
	}
	if len(result.Absent) > 0 {
		fmt.Fprintf(out, "Not running, and so not adopted: %s.\nIf such a datanode returns, run this command again. "+
			"\"ozone admin status\" shows whether objects need it.\n", english.WordSeries(result.Absent, "and"))
	}
	return nil
}
