package state

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// setContainerShards makes shards the content of a container, or replicas if the request has no encoding.
// They replace what the container had on the nodes that the request names, and must be complete. From then
// on the container has three replicas whenever it is not encoded.
func (c *call) setContainerShards(m *ompb.ContainerInfo, r *ompb.SetContainerShards) (*ompb.Response, error) {
	switch {
	case stage(m.State) < stage(dnpb.ContainerState_QUASI_CLOSED) && r.Encoding != nil:
		return nil, ozerr.New(ozerr.InvalidRequest, "container %d may get further blocks", r.Container)
	case !slices.Equal(r.Replaces, m.Nodes):
		return nil, ozerr.New(ozerr.InvalidRequest, "the nodes of container %d have changed", r.Container)
	}
	if err := c.checkNodes(r.Encoding, r.Nodes); err != nil {
		return nil, err
	}
	m.Encoding, m.Nodes, m.Replication = r.Encoding, r.Nodes, ompb.ReplicationThree
	c.putContainer(m)
	return containerResponse(m), nil
}

// checkEncoding refuses encodings that cannot be read, and those with another number of shards than nodes.
// Without an encoding, there must be a node with a replica.
func checkEncoding(e *commonpb.Encoding, nodes int) error {
	shards := uint64(e.GetData()) + uint64(e.GetParity())
	switch {
	case nodes == 0 || nodes > maxReplicas:
		return ozerr.New(ozerr.InvalidArgument, "a container cannot be on %d nodes", nodes)
	case e == nil:
		return nil
	case e.Data == 0 || e.Parity == 0:
		return ozerr.New(ozerr.InvalidArgument, "not an encoding: %v", e)
	case shards != uint64(nodes):
		return ozerr.New(ozerr.InvalidArgument, "%d shards cannot be on %d nodes", shards, nodes)
	}
	return nil
}
