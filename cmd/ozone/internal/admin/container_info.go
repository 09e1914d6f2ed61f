package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newContainerInfoCommand(s *cli.Session) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "info <id...>",
		Short: "Show containers and where their replicas are",
		Long: `Show containers and where their replicas are.

  ozone admin container info 1
  ozone admin container info 1 2 3 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := containerIDs(args)
			if err != nil {
				return err
			}
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				return runContainerInfo(ctx, ids, asJSON, c, s.Out)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a JSON array")
	cmd.SetFlagErrorFunc(negativeIDError)
	return cmd
}

// negativeIDError reports a negative number as an invalid id, and not as an unknown flag.
func negativeIDError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		text := "-" + unknown.GetSpecifiedShortnames()
		if _, err := strconv.Atoi(text); err == nil {
			return invalidContainerID(text)
		}
	}
	return cmd.Parent().FlagErrorFunc()(cmd, err)
}

func runContainerInfo(ctx context.Context, ids []uint64, asJSON bool, c cli.Cluster, out io.Writer) error {
	known, err := nodesByID(ctx, c)
	if err != nil {
		return err
	}
	list := cli.NewList(out, asJSON)
	for _, id := range ids {
		info, err := c.GetContainer(ctx, id)
		if err != nil {
			return err
		}
		if err := list.Add(containerJSONOf(info), containerText(info, known)); err != nil {
			return err
		}
	}
	return list.Close()
}

func nodesByID(ctx context.Context, c cli.Cluster) (map[string]client.NodeInfo, error) {
	list, err := c.ListNodes(ctx)
	known := make(map[string]client.NodeInfo, len(list))
	for _, n := range list {
		known[n.ID] = n
	}
	return known, err
}

// containerText returns Ozone's format without pipelines and sequence ids, which do not
// exist here.
func containerText(c *ompb.ContainerInfo, known map[string]client.NodeInfo) string {
	var datanodes []string
	for _, id := range c.Nodes {
		n, ok := known[id]
		if !ok {
			n = client.NodeInfo{Host: "unknown", Health: "UNKNOWN"}
		}
		datanodes = append(datanodes, fmt.Sprintf("%s/%s (%s)", id, n.Host, n.Health))
	}
	var replicas []string
	for _, r := range c.Replicas {
		replicas = append(replicas, replicaLine(r, known))
	}
	return fmt.Sprintf(`Container id: %d
Container State: %s
Container Health: %s
Replication: %s
Used Bytes: %d
Blocks: %d
Datanodes: [%s]
Replicas: [%s]

`, c.Id, c.State, cmp.Or(c.Health, "not judged while it is open"), replicationText(c), c.UsedBytes, c.Blocks,
		strings.Join(datanodes, ",\n"), strings.Join(replicas, ",\n"))
}

// replicationText says how a container is stored, and how it is going to be.
func replicationText(c *ompb.ContainerInfo) string {
	name := func(scheme string) string {
		if _, encoded := client.ParseScheme(scheme); encoded {
			return "EC/" + scheme
		}
		return "RATIS/" + c.Replication
	}
	if c.WaitsFor == "" { // no conversion is pending
		return name(schemeOf(c))
	}
	return fmt.Sprintf("%s, to become %s: waiting %s", name(schemeOf(c)), name(c.WantedScheme),
		describeWait(c.WaitsFor))
}

func replicaLine(r *ompb.ReplicaInfo, known map[string]client.NodeInfo) string {
	line := fmt.Sprintf("State: %s; Blocks: %d; Used Bytes: %d; Location: %s/%s (%s, %s)",
		cmp.Or(replicaState(r), "not there"), r.Blocks, r.UsedBytes,
		r.Node, cmp.Or(known[r.Node].Host, "unknown"), r.NodeHealth, opStateOf(r))
	if r.Shard != nil {
		line += fmt.Sprintf("; ReplicaIndex: %d", *r.Shard+1) // Ozone counts shards from 1
	}
	if !r.Member { // om has not assigned the container to this datanode
		line += "; not wanted there"
	}
	return line
}
