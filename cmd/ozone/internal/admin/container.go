package admin

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// containerStates are the states of a container in the order of its life cycle.
var containerStates = []string{"OPEN", "CLOSING", "QUASI_CLOSED", "CLOSED", "UNHEALTHY"}

func newContainerCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("container", "List, show and close containers",
		`List, show and close containers. Objects are split into blocks, blocks are stored in
containers, and each container is replicated or encoded as a whole.

  ozone admin container list
  ozone admin container info 1
  ozone admin container report
  ozone admin container close 1`,
		newContainerListCommand(s), newContainerInfoCommand(s), newContainerReportCommand(s),
		newContainerCloseCommand(s))
}

type containerListOptions struct {
	start  uint64
	limit  cli.Limit
	state  string
	config client.ReplicationConfig
}

func newContainerListCommand(s *cli.Session) *cobra.Command {
	var o containerListOptions
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List containers",
		Long: `List containers as a JSON array, in order of id.

  ozone admin container list
  ozone admin container list --state OPEN --all | jq '.[].containerID'`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			pages := containers(ctx, c)
			pages.After = o.start
			pages.Keep = o.wants
			return cli.PrintPages(s, pages, o.limit, containerJSONOf)
		}),
	}
	f := cmd.Flags()
	f.Uint64VarP(&o.start, "start", "s", 0, "list only containers with a higher `id`")
	o.limit.AddFlags(f, "count", "c", 20, "containers")
	f.StringVar(&o.state, "state", "", "only containers in this `state`: "+strings.Join(containerStates, ", "))
	cli.ReplicationFlags(f, &o.config, "containers to list")
	f.Bool("json", true, "print a JSON array (always on)")
	return cmd
}

// wants reports whether a container matches --state, --type and --replication.
func (o *containerListOptions) wants(c *ompb.ContainerInfo) bool {
	_, encoded := client.ParseScheme(schemeOf(c))
	switch {
	case o.state != "" && !strings.EqualFold(o.state, c.State.String()):
		return false
	case o.config.Scheme == client.SchemeAuto: // --type EC, with any scheme
		return encoded
	case o.config.Scheme == client.SchemeNone: // --type RATIS, or a number of copies
		hasWantedCopies := o.config.Replication == "" || o.config.Replication == c.Replication
		return !encoded && hasWantedCopies
	}
	return o.config.Scheme == "" || o.config.Scheme == schemeOf(c)
}

// schemeOf returns the scheme with which a container is encoded, or client.SchemeNone.
func schemeOf(c *ompb.ContainerInfo) string { return ompb.SchemeOf(c.Encoding).String() }

// replicaState returns the state of a replica, or "" if its datanode does not report the replica.
func replicaState(r *ompb.ReplicaInfo) string {
	if r.State == 0 {
		return ""
	}
	return r.State.String()
}

func opStateOf(r *ompb.ReplicaInfo) string { return cmp.Or(r.NodeState, string(ompb.InService)) }

// containers lists all containers.
func containers(ctx context.Context, c cli.Cluster) cli.Pages[*ompb.ContainerInfo, uint64] {
	return cli.Pages[*ompb.ContainerInfo, uint64]{
		ID: func(c *ompb.ContainerInfo) uint64 { return c.Id },
		Fetch: func(after uint64, limit int) ([]*ompb.ContainerInfo, bool, error) {
			return c.ListContainers(ctx, after, limit)
		},
	}
}

func containerIDs(args []string) ([]uint64, error) {
	ids := make([]uint64, 0, len(args))
	for _, arg := range args {
		id, err := strconv.ParseUint(arg, 10, 64)
		if err != nil || id == 0 {
			return nil, invalidContainerID(arg)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func invalidContainerID(arg string) error {
	return ozerr.New(ozerr.InvalidArgument, "Container IDs must be positive integers. Invalid container ID: %s", arg)
}

// containerJSON uses Ozone's field names where Ozone has the field.
type containerJSON struct {
	State             string               `json:"state"`
	StateEnterTime    cli.Time             `json:"stateEnterTime"`
	CreationTime      cli.Time             `json:"creationTime"`
	ReplicationConfig *cli.ReplicationJSON `json:"replicationConfig,omitempty"`
	UsedBytes         uint64               `json:"usedBytes"`
	NumberOfBlocks    uint64               `json:"numberOfBlocks"`
	ContainerID       uint64               `json:"containerID"`
	Datanodes         []string             `json:"datanodes"`
	Open              bool                 `json:"open"`
	Health            string               `json:"health,omitempty"`
	Fenced            bool                 `json:"fenced"`
	WantedScheme      string               `json:"wantedScheme,omitempty"`
	WaitsFor          string               `json:"waitsFor,omitempty"`
	Replicas          []replicaJSON        `json:"replicas,omitempty"`
}

type replicaJSON struct {
	State     string `json:"state"`
	Datanode  string `json:"datanode"`
	Member    bool   `json:"member"`
	UsedBytes uint64 `json:"usedBytes"`
	Blocks    uint64 `json:"blocks"`
	Health    string `json:"healthState"`
	OpState   string `json:"opState"`
	Index     uint32 `json:"replicaIndex,omitempty"` // of a shard, from 1
}

func containerJSONOf(c *ompb.ContainerInfo) containerJSON {
	var replicas []replicaJSON
	for _, r := range c.Replicas {
		j := replicaJSON{State: replicaState(r), Datanode: r.Node, Member: r.Member, UsedBytes: r.UsedBytes,
			Blocks: r.Blocks, Health: r.NodeHealth, OpState: opStateOf(r)}
		if r.Shard != nil {
			j.Index = *r.Shard + 1 // Ozone counts from 1
		}
		replicas = append(replicas, j)
	}
	return containerJSON{
		State:          c.State.String(),
		StateEnterTime: cli.Time(time.Unix(0, c.ModifiedNs)), CreationTime: cli.Time(time.Unix(0, c.CreatedNs)),
		ReplicationConfig: cli.NewReplicationJSON(c.Replication, schemeOf(c)), UsedBytes: c.UsedBytes,
		NumberOfBlocks: c.Blocks, ContainerID: c.Id, Datanodes: c.Nodes, Open: c.State == dnpb.ContainerState_OPEN,
		Health: c.Health, Fenced: c.Fenced, Replicas: replicas, WantedScheme: c.WantedScheme, WaitsFor: c.WaitsFor,
	}
}

// newContainerCloseCommand returns "ozone admin container close". Package cli checks the number of arguments against
// Use, so RunE gets exactly one id.
func newContainerCloseCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "close <id>",
		Short: "Close an open container",
		Long: `Close an open container. It accepts no new blocks, and closes when the blocks that are being
written are complete. Writers continue in another container.

  ozone admin container close 1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := containerIDs(args)
			if err != nil {
				return err
			}
			const defaultHost = "" // the om from --om or from the configuration
			return s.WithCluster(cmd.Context(), defaultHost, func(ctx context.Context, c cli.Cluster) error {
				return c.CloseContainer(ctx, ids[0])
			})
		},
	}
}
