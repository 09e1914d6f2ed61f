package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// healthy is the health of a datanode that sends heartbeats.
const healthy = "HEALTHY"

func newDatanodeAdminCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("datanode", "List datanodes and change their state",
		`List datanodes and their use, and take them out of service and back.

  ozone admin datanode list
  ozone admin datanode usageinfo
  ozone admin datanode decommission dn3
  ozone admin datanode status decommission`,
		newDatanodeListCommand(s), newUsageInfoCommand(s), newDecommissionCommand(s), newRecommissionCommand(s),
		newMaintenanceCommand(s), newForgetCommand(s), newDatanodeStatusCommand(s))
}

type datanodeListOptions struct {
	state, opState, id, host, ip string
	asJSON                       bool
}

func newDatanodeListCommand(s *cli.Session) *cobra.Command {
	var o datanodeListOptions
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List datanodes",
		Long: `List the datanodes that the metadata server knows, with their state.

  ozone admin datanode list
  ozone admin datanode list --node-state DEAD --json`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			nodes, err := o.list(ctx, c)
			if err != nil {
				return err
			}
			slices.SortFunc(nodes, func(a, b client.NodeInfo) int { return cmp.Compare(a.ID, b.ID) })
			return printNodes(s.Out, o.asJSON, nodes, datanodeText)
		}),
	}
	f := cmd.Flags()
	o.addFlags(f)
	o.addNodeFlags(f)
	return cmd
}

// addNodeFlags defines the flags that name datanodes, which usageinfo uses too.
func (o *datanodeListOptions) addNodeFlags(f *pflag.FlagSet) {
	f.StringVar(&o.id, "node-id", "", "only the node with this `id`")
	f.StringVar(&o.host, "hostname", "", "only nodes of this host `name`")
	f.StringVar(&o.ip, "ip", "", "only nodes with this IP `address`")
}

// addFlags defines the flags that printTopology uses too.
func (o *datanodeListOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.state, "node-state", "", "only nodes in this `state`: HEALTHY, STALE or DEAD")
	f.StringVar(&o.opState, "operational-state", "", "only nodes in this operational `state`, such as IN_SERVICE")
	f.BoolVar(&o.asJSON, "json", false, "print a JSON array")
}

func (o datanodeListOptions) wants(n client.NodeInfo) bool {
	switch {
	case o.state != "" && !strings.EqualFold(o.state, n.Health):
		return false
	case o.opState != "" && !strings.EqualFold(o.opState, n.OpState):
		return false
	case o.id != "" && o.id != n.ID:
		return false
	case o.ip != "" && o.ip != hostOf(n.Address):
		return false
	}
	return o.host == "" || o.host == n.Host
}

// list returns the datanodes that the flags select.
func (o datanodeListOptions) list(ctx context.Context, c cli.Cluster) ([]client.NodeInfo, error) {
	err := cmp.Or(checkState(o.state, healthy, "STALE", "DEAD"),
		checkState(o.opState, opInService, opDecommissioning, opDecommissioned, opEnteringMaintenance, opInMaintenance))
	if err != nil {
		return nil, err
	}
	all, err := c.ListNodes(ctx)
	return slices.DeleteFunc(all, func(n client.NodeInfo) bool { return !o.wants(n) }), err
}

// checkState refuses a mistyped state, because its empty list would look like an answer.
func checkState(state string, known ...string) error {
	if state == "" || slices.Contains(known, strings.ToUpper(state)) {
		return nil
	}
	return cli.Usagef("there is no state %s: use one of %s", state, strings.Join(known, ", "))
}

// printNodes prints datanodes as a JSON array, or their texts.
func printNodes(out io.Writer, asJSON bool, nodes []client.NodeInfo, text func(client.NodeInfo) string) error {
	return cli.PrintList(out, asJSON, nodes, func(n client.NodeInfo) (any, string) {
		return datanodeJSONOf(n), text(n)
	})
}

// datanodeText returns Ozone's format, which scripts parse. There are no pipelines, because
// the client writes to all replicas itself.
func datanodeText(n client.NodeInfo) string {
	return fmt.Sprintf(`Datanode: %s (%s/%s/%s/0 pipelines)
Operational State: %s
Health State: %s
Containers: %d
Related pipelines:
No pipelines in cluster.

`, n.ID, rackOf(n), hostOf(n.Address), n.Host, n.OpState, n.Health, n.Containers)
}

// rackOf returns the rack as a path, as in Ozone.
func rackOf(n client.NodeInfo) string { return "/" + strings.Trim(cmp.Or(n.Rack, "default-rack"), "/") }

func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// datanodeJSON uses Ozone's field names where Ozone has the field.
type datanodeJSON struct {
	ID                   string   `json:"id"`
	HostName             string   `json:"hostName"`
	IPAddress            string   `json:"ipAddress"`
	Address              string   `json:"address"`
	HTTPAddress          string   `json:"httpAddress"`
	NetworkLocation      string   `json:"networkLocation"`
	Version              string   `json:"version"`
	OpState              string   `json:"opState"`
	HealthState          string   `json:"healthState"`
	Capacity             uint64   `json:"capacity"`
	Used                 uint64   `json:"used"`
	Remaining            uint64   `json:"remaining"`
	ContainerCount       uint64   `json:"containerCount"`
	RegistrationTime     cli.Time `json:"registrationTime"`
	LastHeartbeatTime    cli.Time `json:"lastHeartbeatTime"`
	PersistedOpState     string   `json:"persistedOpState"`
	PersistedOpStateEnds int64    `json:"persistedOpStateExpiryEpochSec"`
}

// endOf returns the end of maintenance in seconds since 1970, or 0 if it has no end.
func endOf(n client.NodeInfo) int64 {
	if n.Until.IsZero() {
		return 0
	}
	return n.Until.Unix()
}

func datanodeJSONOf(n client.NodeInfo) datanodeJSON {
	return datanodeJSON{
		ID: n.ID, HostName: n.Host, IPAddress: hostOf(n.Address), Address: n.Address, HTTPAddress: n.HTTPAddress,
		NetworkLocation: rackOf(n), Version: n.Version,
		OpState: n.OpState, PersistedOpState: n.OpState, PersistedOpStateEnds: endOf(n), HealthState: n.Health,
		Capacity: n.Capacity, Used: n.Used, Remaining: n.Remaining, ContainerCount: n.Containers,
		RegistrationTime: cli.Time(n.Registered), LastHeartbeatTime: cli.Time(n.LastHeartbeat),
	}
}
