package debug

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newKeyCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "key <key-uri>",
		Short: "Show the blocks of a key, with the state of their containers",
		Long: `Show the blocks of a key, one on each line, with the datanodes that have them and the state of
their containers.

  ozone debug key vol1/bucket1/notes.txt`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			k, err := c.GetObject(ctx, a.KeyRef(), "")
			if err != nil {
				return err
			}
			locations, err := k.Locations(ctx)
			if err != nil {
				return err
			}
			containers := map[uint64]*ompb.ContainerInfo{}
			encoder := jsonLines(s.Out)
			for _, l := range locations {
				info, known := containers[l.Container]
				if !known {
					if info, err = c.GetContainer(ctx, l.Container); err != nil {
						return err
					}
					containers[l.Container] = info
				}
				err := encoder.Encode(blockJSON{l.Container, l.Local, l.KeyOffset, l.Offset, l.Length, l.Nodes,
					info.State.String(), info.Health})
				if err != nil {
					return err
				}
			}
			return nil
		}),
	}
}

type blockJSON struct {
	ContainerID uint64   `json:"containerID"`
	LocalID     uint64   `json:"localID,string"`
	KeyOffset   int64    `json:"keyOffset"`
	Offset      int64    `json:"offset"`
	Length      int64    `json:"length"`
	Datanodes   []string `json:"datanodes"`
	State       string   `json:"containerState"`
	Health      string   `json:"containerHealth,omitempty"`
}
