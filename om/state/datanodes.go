package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// registerNode stores the description of a datanode. A known node keeps its date of registration and its operational
// state, such as a maintenance with its deadline.
func (c *call) registerNode(r *ompb.RegisterNode) (*ompb.Response, error) {
	const maxDescription = 16 << 10 // bytes, so that the node fits into a row
	id := r.Node.GetId()
	if id == "" || proto.Size(r.Node) > maxDescription {
		return nil, ozerr.New(ozerr.InvalidArgument, "a node needs an id and a short description")
	}
	n := &ompb.NodeInfo{Node: r.Node, RegisteredNs: c.now()}
	if old := table.Nodes.Get(c.tx, []byte(id)); old != nil {
		n.RegisteredNs = old.RegisteredNs
		n.OpState = old.OpState
		n.UntilNs = old.UntilNs
	}
	table.Nodes.Put(c.tx, []byte(id), n)
	return nil, nil
}

func (c *call) listNodes(*ompb.ListNodes) (*ompb.Response, error) {
	list := &ompb.NodeList{Nodes: allRows(table.Nodes.Scan(c.tx, nil, nil))}
	return &ompb.Response{Result: &ompb.Response_Nodes{Nodes: list}}, nil
}

// registered looks up datanodes by id, and skips unregistered ids. The caller must not modify the nodes.
func (c *call) registered(ids []string) (list []*commonpb.Node) {
	for _, id := range ids {
		if n := table.Nodes.Shared(c.tx, []byte(id)).GetNode(); n != nil {
			list = append(list, n)
		}
	}
	return list
}

// setNodeState stores whether a datanode is in service, in maintenance or decommissioned. Only maintenance has an end
// time.
func (c *call) setNodeState(r *ompb.SetNodeState) (*ompb.Response, error) {
	n := table.Nodes.Get(c.tx, []byte(r.Node))
	if n == nil {
		return nil, ozerr.New(ozerr.InvalidArgument, "node %s is not registered", r.Node)
	}
	n.OpState = r.OpState
	n.UntilNs = 0
	switch n.State() {
	case ompb.InService:
		n.OpState = "" // "in service" is stored as the empty default
	case ompb.Decommissioning, ompb.Decommissioned: // these states have no deadline
	case ompb.EnteringMaintenance, ompb.InMaintenance:
		n.UntilNs = r.UntilNs
	default:
		return nil, ozerr.New(ozerr.InvalidArgument, "unknown node state %q", r.OpState)
	}
	table.Nodes.Put(c.tx, []byte(r.Node), n)
	return nil, nil
}

// forgetNode removes a node that has no replicas. If it is still running, it registers again.
func (c *call) forgetNode(r *ompb.ForgetNode) (*ompb.Response, error) {
	for _, m := range table.Containers.Scan(c.tx, nil, nil) {
		if slices.Contains(m.Nodes, r.Node) {
			return nil, ozerr.New(ozerr.InvalidRequest, "node %s still has a replica of container %d", r.Node, m.Id)
		}
	}
	// The request may have a name that is too long for a row key, and deleting such a row would be a storage error.
	if table.Nodes.Has(c.tx, []byte(r.Node)) {
		table.Nodes.Delete(c.tx, []byte(r.Node))
	}
	return nil, nil
}
