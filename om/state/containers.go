package state

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Container returns a container, or nil if it does not exist.
func Container(tx *table.Txn, id uint64) *ompb.ContainerInfo {
	return table.Containers.Get(tx, table.U64(id))
}

func (c *call) putContainer(m *ompb.ContainerInfo) { table.Containers.Put(c.tx, table.U64(m.Id), m) }

func noContainer(id uint64) *ozerr.Error {
	return ozerr.New(ozerr.ContainerNotFound, "container %d does not exist", id)
}

func (c *call) getContainer(m *ompb.ContainerInfo, _ *ompb.GetContainer) (*ompb.Response, error) {
	return containerResponse(m), nil
}

func containerResponse(m *ompb.ContainerInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Container{Container: m}}
}

// createContainer records a new, open container on the requested datanodes, under the next free id.
func (c *call) createContainer(r *ompb.CreateContainer) (*ompb.Response, error) {
	if err := errors.Join(checkReplication(r.Replication), checkScheme(r.Scheme)); err != nil {
		return nil, err
	}
	if err := c.checkNodes(r.Encoding, r.Nodes); err != nil {
		return nil, err
	}
	m := &ompb.ContainerInfo{
		Id: c.nextIDs("container", 1), State: dnpb.ContainerState_OPEN, Replication: r.Replication,
		Nodes: r.Nodes, CreatedNs: c.now(), ModifiedNs: c.now(), Scheme: r.Scheme, FixedScheme: r.FixedScheme,
		Encoding: r.Encoding,
	}
	c.putContainer(m)
	return containerResponse(m), nil
}

// checkNodes refuses nodes that are not registered, are given twice, or do not suit the encoding.
func (c *call) checkNodes(e *commonpb.Encoding, ids []string) error {
	seen := map[string]bool{}
	for _, id := range ids {
		if seen[id] || !table.Nodes.Has(c.tx, []byte(id)) {
			return ozerr.New(ozerr.InvalidArgument, "node %s is not registered, or given twice", id)
		}
		seen[id] = true
	}
	return checkEncoding(e, len(ids))
}

// setContainerState moves a container to a later state. A request for an earlier or the same
// state changes nothing and succeeds, because several nodes can report the same event.
func (c *call) setContainerState(m *ompb.ContainerInfo, r *ompb.SetContainerState) (*ompb.Response, error) {
	if _, ok := dnpb.ContainerState_name[int32(r.State)]; !ok || r.State == 0 {
		return nil, ozerr.New(ozerr.InvalidArgument, "unknown container state %d", r.State)
	}
	if stage(r.State) > stage(m.State) {
		m.State = r.State
		m.ModifiedNs = c.now()
		c.putContainer(m)
	}
	return containerResponse(m), nil
}

// stage returns the order of container states. A quasi-closed container can still become closed,
// once its replicas agree.
func stage(state dnpb.ContainerState) int {
	return slices.Index([]dnpb.ContainerState{
		dnpb.ContainerState_OPEN, dnpb.ContainerState_CLOSING, dnpb.ContainerState_QUASI_CLOSED,
		dnpb.ContainerState_CLOSED, dnpb.ContainerState_UNHEALTHY,
	}, state)
}

func (c *call) listContainers(r *ompb.ListContainers) (*ompb.Response, error) {
	list := &ompb.ContainerList{}
	from := rowKeyAfter(table.U64(r.After))
	rows := table.Containers.Scan(c.tx, nil, from)
	list.Containers, list.Truncated = firstRows(rows, pageSize(r.Limit))
	return &ompb.Response{Result: &ompb.Response_Containers{Containers: list}}, nil
}

// maxReplicas is the maximum number of nodes of a container. It also allows for replicas
// that are being moved.
const maxReplicas = 64

// setContainerReplicas updates the list of nodes that hold a replica of the container: it removes r.Remove and adds
// r.Add. The state machine cannot see the datanodes, so the sender must wait until a replica is complete before adding
// its node.
func (c *call) setContainerReplicas(container *ompb.ContainerInfo,
	r *ompb.SetContainerReplicas) (*ompb.Response, error) {
	if container.Encoding != nil {
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d is encoded and has no replicas", r.Container)
	}

	isRemoved := func(id string) bool { return slices.Contains(r.Remove, id) }
	nodes := slices.DeleteFunc(slices.Clone(container.Nodes), isRemoved)
	for _, id := range r.Add {
		if !table.Nodes.Has(c.tx, []byte(id)) {
			return nil, ozerr.New(ozerr.InvalidArgument, "node %s is not registered", id)
		}
		if !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	if len(nodes) == 0 || len(nodes) > maxReplicas {
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d would be on %d nodes", r.Container, len(nodes))
	}

	if !slices.Equal(nodes, container.Nodes) {
		container.Nodes = nodes
		c.putContainer(container)
	}
	return containerResponse(container), nil
}

// fenceContainers makes om refuse to commit new blocks in the given containers (see checkBlocks), which must be closed
// or quasi-closed. A block in them that om does not list is then certain to be garbage.
//
// Invariant: a datanode removes a block that om does not list only if its container was fenced before the list was
// read.
//
// A client writes blocks first and commits them afterwards, so an unlisted block may belong to a write that is still in
// progress. The fence and the commit are both entries of the raft log, which decides their order: either the commit
// comes first and the block is listed, or it is refused and the client gets an error. So safety does not depend on any
// clock. The delay before a fence only decides how slow a writer may be.
//
// The rejected alternative is a row for each write in progress, like Ozone's open keys. It would add a second log entry
// to every PUT.
func (c *call) fenceContainers(r *ompb.FenceContainers) (*ompb.Response, error) {
	for _, id := range r.Containers {
		m := Container(c.tx, id)
		switch {
		case m == nil:
			return nil, noContainer(id)
		case stage(m.State) < stage(dnpb.ContainerState_QUASI_CLOSED):
			return nil, ozerr.New(ozerr.InvalidRequest, "container %d is still %s", id, m.State)
		case !m.Fenced:
			m.Fenced = true
			c.putContainer(m)
		}
	}
	return nil, nil
}

// forgetContainers deletes the requested containers from the metadata and retires their ids, which are never reused.
// It skips a container unless it is both empty and fenced. Fenced means that om refuses to commit new blocks in the
// container, so it is certain to stay empty.
func (c *call) forgetContainers(r *ompb.ForgetContainers) (*ompb.Response, error) {
	for _, id := range r.Containers {
		if Container(c.tx, id).GetFenced() && !hasBlockRows(c.tx, id) {
			table.Containers.Delete(c.tx, table.U64(id))
			c.retire(id)
		}
	}
	return nil, nil
}

// setBadBlocks replaces the list of damaged blocks in one datanode's replica or shard of a container.
func (c *call) setBadBlocks(r *ompb.SetBadBlocks) (*ompb.Response, error) {
	row := append(table.U64(r.Container), r.Node...)
	if damagedBlockIDs := r.Locals; len(damagedBlockIDs) == 0 {
		table.BadBlocks.Delete(c.tx, row)
	} else {
		table.BadBlocks.Put(c.tx, row, r)
	}
	return nil, nil
}

// setMissingBlocks replaces the list of a container's blocks of which no copy can be found. r.Locals has the ids of
// these blocks within the container, and is empty if none is missing any more.
func (c *call) setMissingBlocks(r *ompb.SetMissingBlocks) (*ompb.Response, error) {
	if len(r.Locals) == 0 {
		table.Missing.Delete(c.tx, table.U64(r.Container))
	} else {
		table.Missing.Put(c.tx, table.U64(r.Container), r)
	}
	return nil, nil
}
