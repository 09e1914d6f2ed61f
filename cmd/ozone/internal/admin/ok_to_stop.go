package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const okToStopHelp = `Say whether servers, disks or machines may be stopped together now. The command succeeds only
if all objects could still be read and new ones stored, even if what you name never came back.

A name is one of these:
  a metadata server   its id or address
  a datanode          its id or address
  a gateway           its host name and port
  a machine           its host name or mini.machine.name, for all servers on it
  a disk              /PATH, or HOST:/PATH in a cluster

The answer lists the servers that it is about. It reserves nothing, so stop them at once, and
ask again before you stop anything else. On one server, pull half of the disks only while the
server runs: otherwise its next start needs "ozone admin disk recover".

  ozone admin ok-to-stop om2
  ozone admin ok-to-stop /mnt/disk3 /mnt/disk4
  ozone admin ok-to-stop --wait node7 && ssh node7 reboot`

func newOKToStopCommand(s *cli.Session) *cobra.Command {
	var asJSON, wait bool
	cmd := &cobra.Command{
		Use:   "ok-to-stop <name...>",
		Short: "Say whether servers, disks or machines may be stopped",
		Long:  okToStopHelp,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, names []string) (err error) {
			var answer client.StopAnswer
			if wait {
				bar := cli.ShowWork(ctx, s.Err, c.Client, cli.WorkOfKinds(ompb.WorkRebuild, ompb.WorkRemoval))
				answer, err = awaitOKToStop(ctx, c, names, bar)
				bar.Close()
			} else {
				answer, err = c.OKToStop(ctx, names...)
			}
			if err != nil {
				return err
			}
			if asJSON {
				err = cli.PrintJSON(s.Out, answer)
			} else {
				err = printStopAnswer(s.Out, answer)
			}
			if err == nil && !answer.OK {
				err = ozerr.New(ozerr.Unavailable, "do not stop %s now", strings.Join(names, " and "))
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the answer is yes")
	return cmd
}

// awaitOKToStop asks until the answer is yes, also while no om leads. It prints the reasons when they change.
func awaitOKToStop(ctx context.Context, c cli.Cluster, names []string, progress io.Writer) (client.StopAnswer, error) {
	var shown []string
	for {
		answer, err := c.OKToStop(ctx, names...)
		switch {
		case errors.Is(err, ozerr.Unavailable), errors.Is(err, ozerr.Timeout), errors.Is(err, ozerr.NotLeader):
			answer.Reasons = []string{err.Error()}
		case err != nil:
			return answer, err
		case answer.OK:
			return answer, nil
		}
		if !slices.Equal(shown, answer.Reasons) {
			shown = answer.Reasons
			fmt.Fprintln(progress, "Waiting:", strings.Join(shown, " "))
		}
		if !ticks.Sleep(ctx, time.Second) {
			return answer, ozerr.Ended(ctx, "waiting")
		}
	}
}

func printStopAnswer(out io.Writer, a client.StopAnswer) error {
	list := func(heading string, lines []string) string {
		if len(lines) == 0 {
			return ""
		}
		return heading + "\n  " + strings.Join(lines, "\n  ") + "\n"
	}
	if !a.OK {
		_, err := io.WriteString(out, list("No, do not stop:", a.Servers)+list("Why:", a.Reasons))
		return err
	}
	text := list("Yes, you may stop:", a.Servers) +
		list("These are on the same machine, and are not included:", a.Neighbours)
	if a.UsableBytes != nil {
		text += "Meanwhile, the other disks have space for " + humanize.IBytes(*a.UsableBytes) + " of objects.\n"
	}
	_, err := io.WriteString(out, text)
	return err
}
